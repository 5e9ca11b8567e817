import WiberBase
import WiberMQTT

/// Reads the retained messages for the new subscriptions of one connection, a page at a time.
final class RetainedReader {
    private static let supersededMax = 4_096

    private let store: MQTTStore
    /// The lookups whose messages are not all acknowledged, oldest first.
    private var lookups: [RetainedLookup] = []
    /// The newest retained sequence of each topic on which a live message has come meanwhile.
    private var superseded: [[UInt8]: UInt64] = [:]
    private(set) var isReading = false

    init(_ store: MQTTStore) { self.store = store }

    var isEmpty: Bool { lookups.isEmpty }

    func add(_ subscription: Subscription, isResumed: Bool) {
        cancel(subscription)
        lookups.append(RetainedLookup(subscription, isResumed: isResumed))
    }

    func cancel(_ subscription: Subscription) {
        for lookup in lookups where lookup.subscription === subscription { lookup.cancel() }
    }

    /// Notes a live message, which an older retained message must not follow.
    func noteLive(on topic: [UInt8], retainedAt sequence: UInt64?) {
        guard !lookups.isEmpty, let sequence, superseded.count < Self.supersededMax else { return }
        superseded[topic] = max(sequence, superseded[topic] ?? 0)
    }

    func isSuperseded(_ topic: [UInt8], at sequence: UInt64) -> Bool {
        sequence < superseded[topic] ?? 0
    }

    /// Starts to read a page, unless one is being read or none is left.
    func readMore(_ completion: @escaping (RetainedLookup, Result<[Reply], MQTTError>) -> Void) {
        guard !isReading, let lookup = lookups.first(where: { !$0.isRead }) else { return }
        isReading = true
        lookup.read(from: store) { [self] result in
            isReading = false
            completion(lookup, result)
        }
    }

    /// Forgets the lookups that are complete, and returns whether there were any.
    func removeComplete() -> Bool {
        guard let first = lookups.first, first.isRead else { return false }
        let complete = lookups.filter { $0.isRead && $0.heldCount == 0 }
        lookups.removeAll { $0.isRead && $0.heldCount == 0 }
        for lookup in complete {
            lookup.subscription.owesRetained = lookups.contains {
                $0.subscription === lookup.subscription
            }
        }
        if lookups.isEmpty { superseded = [:] }
        return !complete.isEmpty
    }
}
