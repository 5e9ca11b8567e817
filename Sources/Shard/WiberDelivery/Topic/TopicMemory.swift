import WiberBase
import WiberShardContext

/// The part of `consumer_memory` that the consumers of one topic use.
///
/// A full budget restricts only the topics that have filled it
/// (docs/design/consumers.md#shrinking-backlogs).
final class TopicMemory {
    /// The memory of one consumer.
    struct Use: Equatable {
        var bytes = 0
        /// The part of the bitmap that the ``BacklogCache`` may take away, in words.
        var spareWords = 0
        /// Whether some matches are only counted.
        var isShrunk = false
    }

    private let context: DeliveryContext
    private let account: AccountName

    /// The memory that a topic may use whatever the others do, in bytes.
    private static let guaranteedBytes = 32 << 10

    private(set) var used = 0
    /// The number of consumers with matches that are only counted.
    private(set) var shrunkCount = 0

    init(_ context: DeliveryContext, _ account: AccountName) {
        self.context = context
        self.account = account
    }

    /// Whether the topic's consumers may take more memory.
    var hasSpace: Bool {
        if context.memory.hasSpace(for: 1, in: account) { return true }
        let limit = context.memory.limit
        if used < min(Self.guaranteedBytes, limit / 2) { return true }
        // Modest topics share a reserve, which one tenant must not drain with many topics.
        return used < limit / 8 && context.memory.used - limit < limit / 4
            && (!context.shard.tenancy.hasTenants || context.memory.use(of: account) < limit)
    }

    /// Whether they may take more for work that can wait, and still leave some for all deliveries.
    var hasSpare: Bool { context.memory.hasSpace(for: context.memory.limit / 4, in: account) }

    /// Adds to the topic's use without a check, or releases some if `bytes` is negative.
    func charge(_ bytes: Int) {
        used += bytes
        context.memory.charge(bytes, to: account)
        context.backlogs.check(used: context.memory.used)
    }

    /// Records a change of a consumer's memory.
    func update(_ consumer: ConsumerRunner, from old: Use, to new: Use) {
        guard new != old else { return }
        if new.isShrunk != old.isShrunk { shrunkCount += new.isShrunk ? 1 : -1 }
        context.backlogs.update(consumer, from: old.spareWords, to: new.spareWords)
        charge(new.bytes - old.bytes)
    }
}
