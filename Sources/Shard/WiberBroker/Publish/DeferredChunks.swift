import WiberBase
import WiberReplica
import WiberShardContext
import WiberTopic

/// Keeps a chunk open while nobody waits for any of its messages, so that they share one write.
///
/// The senders of such messages get their reply at admission. A linearizable read must therefore
/// wait for the chunk too (docs/design/publishing.md#deferred-commits).
final class DeferredChunks {
    /// The longest deferral, which leaves time for a sweep and a sync within two seconds.
    private static let delay = Instant.Span.milliseconds(1_500)

    private final class State {
        /// The entry with the last message that was answered early, or ``CommitWaiter/open``.
        var fence = LogIndex.zero
        /// The number of such messages in the open chunk.
        var count: UInt64 = 0
        /// The time at which the open chunk must be finished.
        var deadline = Instant.zero
        /// The reads that a majority has confirmed, and the entry that each must include.
        var reads: [(context: UInt64, fence: LogIndex)] = []
    }

    private let shard: ShardContext
    private let groups: GroupTable
    private let readIndex: ReadIndex
    /// The groups with messages that are answered, but not committed.
    private var states: [GroupSlot: State] = [:]

    init(_ lower: BrokerDependencies) {
        shard = lower.shard
        groups = lower.replicas.groups
        readIndex = lower.replicas.readIndex
    }

    private func state(of slot: GroupSlot) -> State? { states.isEmpty ? nil : states[slot] }

    private func openCount(_ slot: GroupSlot) -> UInt64 {
        groups.withTopic(slot) { $0.admittedNextSequence.rawValue &- $0.tail.nextSequence.rawValue }
    }

    /// Whether the group has messages that are answered, but not committed.
    func hasMessages(_ slot: GroupSlot) -> Bool { state(of: slot) != nil }

    /// Whether the open chunk may stay open, provided that no reply waits for it.
    func mayStayOpen(_ slot: GroupSlot) -> Bool {
        guard let state = state(of: slot) else { return false }
        return shard.now < state.deadline && state.count == openCount(slot)
    }

    /// Notes that the last `count` messages were answered at their admission.
    func add(_ count: Int, _ slot: GroupSlot) {
        let state: State = states[slot] ?? State()
        states[slot] = state
        if state.fence != CommitWaiter.open { state.deadline = shard.now + Self.delay }
        state.fence = CommitWaiter.open
        // Some of them may have filled the previous chunk.
        state.count = min(state.count + UInt64(count), openCount(slot))
    }

    /// Notes that the open chunk has become the entry at `index`.
    func didFinishChunk(at index: LogIndex, _ slot: GroupSlot) {
        guard let state = state(of: slot), state.fence == CommitWaiter.open else { return }
        (state.fence, state.count) = (index, 0)
        state.reads = state.reads.map { ($0.context, min($0.fence, index)) }
    }

    /// Passes on a confirmed read, once all messages that were answered before it are committed.
    func confirmRead(_ context: UInt64, at index: LogIndex, _ slot: GroupSlot) {
        var missing: State? = state(of: slot)
        if Mutant.deferredChunkNotRead.isOn { missing = nil }
        guard let missing else { return readIndex.confirmed(slot, context, index) }
        missing.reads.append((context, max(index, missing.fence)))
        missing.deadline = shard.now
        groups.markDirty(slot)
    }

    /// Releases the reads whose entries are applied.
    func answerReads(_ slot: GroupSlot) {
        guard let state = state(of: slot) else { return }
        let applied: LogIndex = groups[slot].applied
        let ready = state.reads.filter { $0.fence <= applied }
        state.reads.removeAll { $0.fence <= applied }
        if state.fence <= applied, state.reads.isEmpty { states[slot] = nil }
        for read in ready { readIndex.confirmed(slot, read.context, applied) }
    }

    /// Forgets a group, whose reads must ask the next leader.
    func stopLeading(_ slot: GroupSlot) {
        guard let state = states.removeValue(forKey: slot) else { return }
        for read in state.reads { readIndex.failed(slot, read.context) }
    }

    /// Forgets a slot that now holds another group, or none.
    func reset(_ slot: GroupSlot) { states[slot] = nil }
}
