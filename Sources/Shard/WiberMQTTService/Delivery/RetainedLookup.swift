import WiberBase
import WiberJetStream
import WiberMQTT

/// The progress of one subscription through the retained messages that match it.
final class RetainedLookup {
    let subscription: Subscription
    /// Whether an earlier connection has begun with these messages.
    let isResumed: Bool
    /// The messages that wait for their turn or for their acknowledgement.
    var heldCount = 0
    /// The neighbors in the ``LookupQueue``.
    unowned var earlier: RetainedLookup?
    unowned var later: RetainedLookup?

    /// The patterns that are not read completely, and the next sequence for the first of them.
    private var patterns: ArraySlice<[UInt8]>
    private var next: UInt64 = 1

    init(_ subscription: Subscription, isResumed: Bool) {
        self.subscription = subscription
        self.isResumed = isResumed
        patterns = subscription.filter.subjects[...]
    }

    var isRead: Bool { patterns.isEmpty }

    func cancel() { patterns = [] }

    /// Reads the next page.
    func read(from store: MQTTStore, _ completion: @escaping MQTTStore.Completion<[JetStreamReply]>)
    {
        let pattern = MQTTTopic.retained.prefix + (patterns.first ?? [])
        store.page(of: .retained, matching: pattern, from: next, until: store.deadline) {
            [self] result in
            guard !isRead else { return completion(.success([])) }
            if case .success(let (messages, hasMore)) = result {
                next = hasMore ? messages.last?.number(.sequence).map { $0 + 1 } ?? next : 1
                if !hasMore { patterns.removeFirst() }
            }
            completion(result.map(\.messages))
        }
    }
}
