package import WiberBase
import WiberBroker
import WiberLog
import WiberReplica
import WiberShardContext

/// Lets routines take messages from the `MessageCache`, and wakes them after their disk reads.
///
/// A routine waits for one read at a time. If too many are in progress, accounts take turns.
package final class ChunkCache: Routine {
    private let shard: ShardContext
    private let messages: MessageCache
    private let scheduler: Scheduler

    /// The share of a key below which its pages are cut, in bytes.
    private static let wholePageBytes = 64 << 10
    /// The time before a failed read is repeated.
    private static let patience = Instant.Span.seconds(1)

    /// The routines that wait until fewer reads are in progress.
    private let blocked = FairQueue<Routine>()
    /// The routines that are in `blocked` or wait for a read.
    private var waiting: Set<ObjectIdentifier> = []
    /// The number of routines that wait for a read.
    private var readingCount: Int = 0

    var byteCount: Int { messages.byteCount }

    init(_ lower: DeliveryDependencies, _ scheduler: Scheduler) {
        shard = lower.shard
        messages = lower.broker.messages.cache
        self.scheduler = scheduler
        super.init()
        messages.onFreeRead = { [unowned self] in
            if !blocked.isEmpty { self.scheduler.wake(self) }
        }
    }

    /// Returns the chunk with a message that exists, or `nil` if it must be read first.
    ///
    /// In that case `routine` is woken later, and must ask again.
    package func chunk(
        containing sequence: Sequence,
        _ slot: GroupSlot,
        readsAhead: Bool,
        for routine: Routine
    ) -> Chunk? {
        switch messages.chunk(containing: sequence, slot, readsAhead: readsAhead) {
        case .found(let chunk): return chunk
        case .stored(let plan): wait(routine, for: plan, sequence, keptBytes: nil)
        case .unavailable: retryLater(routine)
        }
        return nil
    }

    /// Returns a cursor that can reach a message that exists, or `nil` if it must be read first.
    ///
    /// In that case `routine` is woken later, and must ask again. If `keyCount` keys take turns, each
    /// keeps only its share of the cache. Whole pages would evict each other in every round.
    func cursor(
        at sequence: Sequence,
        _ slot: GroupSlot,
        readsAhead: Bool,
        keyCount: Int = 0,
        for routine: Routine
    ) -> MessageCursor? {
        switch messages.cursor(at: sequence, slot, readsAhead: readsAhead) {
        case .found(let cursor): return cursor
        case .stored(let plan):
            let share: Int = messages.bytesMax / 2 / max(1, keyCount)
            let isCut: Bool = keyCount > 1 && share < Self.wholePageBytes
            wait(routine, for: plan, sequence, keptBytes: isCut ? share : nil)
        case .unavailable: retryLater(routine)
        }
        return nil
    }

    /// Starts reads for the messages that a waiting routine needs next.
    ///
    /// `list` returns them in order, and gets the number that it should not exceed.
    func prefetch(_ slot: GroupSlot, _ list: (_ most: Int) -> [Sequence]) {
        if messages.mayPrefetch { messages.prefetch(list(MessageCache.prefetchCountMax), slot) }
    }

    /// Wakes a routine after a pause, because its message cannot be read now.
    func retryLater(_ routine: Routine) { scheduler.wake(routine, by: shard.now + Self.patience) }

    /// Drops the chunks of a group, which may contain erased messages or belong to an old replica.
    func drop(_ group: GroupID) { messages.drop(group) }

    /// Lets blocked routines try again.
    package override func run() {
        guard messages.hasFreeRead else { return }
        for _ in 0..<16 { if let routine = blocked.popFirst() { resume(routine) } }
        if !blocked.isEmpty { scheduler.yield(self) }
    }

    private func wait(_ routine: Routine, for plan: ReadPlan, _ sequence: Sequence, keptBytes: Int?)
    {
        guard waiting.insert(ObjectIdentifier(routine)).inserted else { return }
        let isReading = messages.load(plan, for: sequence, isLimited: true, keptBytes: keptBytes) {
            [unowned self] outcome in
            readingCount -= 1
            guard case .failed = outcome else { return resume(routine) }
            waiting.remove(ObjectIdentifier(routine))
            retryLater(routine)
        }
        guard !isReading else {
            readingCount += 1
            return
        }
        guard plan.archived != nil else { return blocked.append(routine, for: routine.owner) }
        waiting.remove(ObjectIdentifier(routine))
        scheduler.wake(routine, by: shard.now + .milliseconds(50))
    }

    private func resume(_ routine: Routine) {
        waiting.remove(ObjectIdentifier(routine))
        scheduler.wake(routine)
    }

    // MARK: Invariants

    var checkSize: Int { messages.checkSize }

    /// Checks the extents, and that a routine waits in exactly one place.
    func checkConsistency() {
        messages.checkConsistency()
        checkCount("waiting routines", kept: waiting.count, found: readingCount + blocked.count)
    }
}
