import WiberMQTT
import WiberSubject

/// Finds the subscriptions of one session that match a stored message.
struct SubscriptionIndex {
    /// The number of subscriptions up to which a search of all is faster, and needs no memory.
    private static let fewMax = 16

    private let all: [Subscription]
    /// The positions in ``all`` by their subjects, if there are many.
    private var table: SubjectTable?

    init(_ subscriptions: [Subscription] = [], seed: UInt64 = 0) {
        all = subscriptions
        guard all.count > Self.fewMax else { return }
        table = SubjectTable(seed: seed)
        for (position, subscription) in all.enumerated() {
            let id = SubscriptionID(rawValue: UInt64(position))
            for subject in subscription.filter.subjects {
                subject.withUnsafeBytes { _ = table?.insert(id, $0, queue: nil) }
            }
        }
    }

    /// Returns the subscriptions that match a subject, and the steps that this has taken.
    mutating func matching(_ subject: UnsafeRawBufferPointer) -> ([Subscription], steps: Int) {
        guard let ids = table?.match(subject).plain else {
            return (all.filter { $0.matches(subject) }, 2 * all.count)
        }
        let found = ids.map { all[Int($0.rawValue)] }.filter { !$0.filter.hides(subject) }
        return (found, ids.count + (table?.takeSteps() ?? 0))
    }
}
