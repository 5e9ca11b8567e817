import WiberBase
import WiberJetStream
import WiberMQTT
import WiberShardContext

/// Reads the retained messages for the new subscriptions of one connection, a page at a time.
final class RetainedReader {
    private static let supersededMax = 4_096

    private let store: MQTTStore
    /// The newest lookup of each subscription, unless it is cancelled.
    private var current: [ObjectIdentifier: RetainedLookup] = [:]
    /// The lookups of ``current`` that have pages to read, which may be one for every filter.
    private var unread = LookupQueue()
    /// The other lookups whose messages may be unacknowledged, which the send window limits.
    private var sending: [RetainedLookup] = []
    /// The newest retained sequence of each topic on which a live message has come meanwhile.
    private var superseded: [[UInt8]: UInt64] = [:]
    private(set) var isReading = false

    init(_ store: MQTTStore) { self.store = store }

    private var isEmpty: Bool { unread.first == nil && sending.isEmpty }

    func add(_ subscription: Subscription, isResumed: Bool) {
        cancel(subscription)
        let lookup = RetainedLookup(subscription, isResumed: isResumed)
        unread.append(lookup)
        current[ObjectIdentifier(subscription)] = lookup
    }

    func cancel(_ subscription: Subscription) {
        guard let lookup = current.removeValue(forKey: ObjectIdentifier(subscription)) else {
            return
        }
        lookup.cancel()
        if unread.remove(lookup), lookup.heldCount > 0 { sending.append(lookup) }
    }

    /// Notes a live message, which an older retained message must not follow.
    func noteLive(on topic: [UInt8], retainedAt sequence: UInt64?) {
        guard let sequence, !isEmpty, superseded.count < Self.supersededMax else { return }
        superseded[topic] = max(sequence, superseded[topic] ?? 0)
    }

    func isSuperseded(_ topic: [UInt8], at sequence: UInt64) -> Bool {
        sequence < superseded[topic] ?? 0
    }

    /// Starts to read a page, unless one is being read or none is left.
    func readMore(
        _ completion: @escaping (RetainedLookup, Result<[JetStreamReply], MQTTError>) -> Void
    ) {
        guard !isReading, let lookup = unread.first else { return }
        isReading = true
        lookup.read(from: store) { [self] result in
            isReading = false
            if lookup.isRead, unread.remove(lookup) { sending.append(lookup) }
            completion(lookup, result)
        }
    }

    /// Forgets the lookups that are complete, and returns whether there were any.
    func removeComplete() -> Bool {
        defer { if isEmpty { superseded = [:] } }
        guard !sending.isEmpty else { return false }
        store.context.shard.work.charge(steps: 2 * sending.count)
        let complete = sending.filter { $0.heldCount == 0 }
        sending.removeAll { $0.heldCount == 0 }
        for lookup in complete where current[ObjectIdentifier(lookup.subscription)] === lookup {
            current[ObjectIdentifier(lookup.subscription)] = nil
            lookup.subscription.owesRetained = false
        }
        return !complete.isEmpty
    }
}
