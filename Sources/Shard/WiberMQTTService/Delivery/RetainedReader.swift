import WiberBase
import WiberMQTT
import WiberShardContext

/// Reads the retained messages for the new subscriptions of one connection, a page at a time.
final class RetainedReader {
    private static let supersededMax = 4_096

    private let store: MQTTStore
    /// The lookups whose messages are not all acknowledged, oldest first.
    private var lookups: [RetainedLookup] = []
    /// The newest lookup of each subscription, unless it is cancelled.
    private var current: [ObjectIdentifier: RetainedLookup] = [:]
    /// The number of lookups at which the cancelled ones are removed.
    private var pruneAt = 64
    /// The newest retained sequence of each topic on which a live message has come meanwhile.
    private var superseded: [[UInt8]: UInt64] = [:]
    private(set) var isReading = false

    init(_ store: MQTTStore) { self.store = store }

    var isEmpty: Bool { lookups.isEmpty }

    func add(_ subscription: Subscription, isResumed: Bool) {
        cancel(subscription)
        // A client that acknowledges nothing can still subscribe again and again.
        if lookups.count >= pruneAt {
            lookups.removeAll {
                $0.heldCount == 0 && current[ObjectIdentifier($0.subscription)] !== $0
            }
            pruneAt = 2 * lookups.count + 64
        }
        let lookup = RetainedLookup(subscription, isResumed: isResumed)
        lookups.append(lookup)
        current[ObjectIdentifier(subscription)] = lookup
    }

    func cancel(_ subscription: Subscription) {
        current.removeValue(forKey: ObjectIdentifier(subscription))?.cancel()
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
        store.context.shard.work.charge(steps: 2 * lookups.count)
        let complete = lookups.filter { $0.isRead && $0.heldCount == 0 }
        lookups.removeAll { $0.isRead && $0.heldCount == 0 }
        for lookup in complete where current[ObjectIdentifier(lookup.subscription)] === lookup {
            current[ObjectIdentifier(lookup.subscription)] = nil
            lookup.subscription.owesRetained = false
        }
        if lookups.isEmpty { superseded = [:] }
        return !complete.isEmpty
    }
}
