import WiberBase
import WiberPeerProtocol
import WiberShardContext

/// The node's own messages that have many subscribers, and did not fit into their turn.
///
/// A client can make the node send thousands of acknowledgements or statuses at once, each to
/// thousands of subscriptions. Their sources cannot all pause, so the messages wait here. Like any
/// core message they are delivered at most once: they are dropped if too many wait, or for too long.
final class PostponedMessages {
    private static let waitMax = Instant.Span.seconds(10)
    /// The memory that a message uses besides its encoded bytes.
    private static let overhead = 128

    private let shard: ShardContext
    private let memory: ClientMemory
    private let waiting = FairQueue<
        (encoded: [UInt8], account: AccountName, storedHops: UInt8?, deadline: Instant)
    >()
    /// The number of waiting messages for each subject, whose later messages must not overtake them.
    private var counts: [Interest: Int] = [:]
    private var budget: SharedBudget
    private(set) var droppedCount: UInt64 = 0

    init(_ shard: ShardContext, _ memory: ClientMemory) {
        self.shard = shard
        self.memory = memory
        budget = SharedBudget(limit: memory.limit / 8, shard.tenancy)
    }

    var isEmpty: Bool { waiting.isEmpty }

    /// Whether a message that is routed by `target` waits.
    func contains(_ target: UnsafeRawBufferPointer, in account: AccountName) -> Bool {
        !isEmpty && counts[Interest(subject: Array(target), queue: nil, account: account)] != nil
    }

    /// Keeps a copy of a message, within an eighth of `client_memory`.
    func append(
        _ message: NATSPublish,
        by target: UnsafeRawBufferPointer,
        in account: AccountName,
        storedHops: UInt8?
    ) {
        var routed = RoutedMessage(message: message, in: account, isPlain: true, queues: [])
        routed.target = target
        budget.limit = memory.limit / 8
        guard isEmpty || budget.admits(routed.encodedLength, in: account) else { return drop() }
        var encoded: [UInt8] = []
        routed.encode(into: &encoded)
        shard.work.charge(bytes: encoded.count + 4 * WorkMeter.step)
        waiting.append((encoded, account, storedHops, shard.now + Self.waitMax), for: account)
        counts[Interest(subject: Array(target), queue: nil, account: account), default: 0] += 1
        charge(encoded.count + Self.overhead, to: account)
    }

    /// Passes the oldest message of the next account to `send`, unless it has waited too long.
    func popFirst(
        _ send: (NATSPublish, _ target: UnsafeRawBufferPointer, AccountName, _ storedHops: UInt8?)
            -> Void
    ) {
        guard let (encoded, account, storedHops, deadline) = waiting.popFirst() else { return }
        charge(-encoded.count - Self.overhead, to: account)
        shard.work.charge(steps: 4)
        encoded.withUnsafeBytes { bytes in
            var reader = ByteReader(bytes)
            guard let routed = try? RoutedMessage.decode(&reader), let target = routed.target
            else { return }
            let key = Interest(subject: Array(target), queue: nil, account: routed.account)
            counts[key] = counts[key].flatMap { $0 > 1 ? $0 - 1 : nil }
            if shard.now < deadline {
                send(routed.message, target, routed.account, storedHops)
            } else {
                drop()
            }
        }
    }

    private func charge(_ bytes: Int, to account: AccountName) {
        budget.charge(bytes, to: account)
        memory.chargeShared(bytes)
    }

    private func drop() {
        droppedCount += 1
        // Log only at powers of two, so that a flood cannot flood the log.
        guard droppedCount.nonzeroBitCount == 1 else { return }
        shard.trace(
            .warning,
            "reply dropped: its subject has more subscribers than the node can serve at this rate",
            [("dropped_so_far", "\(droppedCount)")]
        )
    }
}
