import WiberBase
import WiberLog
import WiberRaft
import WiberReplica
import WiberStorage
import WiberTopic
import WiberTransport

/// Closes a topic's newest segment early, if it is mostly dead and a replica lacks disk space.
///
/// Only closed segments are deleted or compacted, and a full disk takes no messages that would fill
/// the newest one (decision 53).
final class SegmentCloser {
    private let log: LogScheduler
    private let disk: DiskHealth
    private let peers: PeerTable
    private let groups: GroupTable
    private let consumerLog: ConsumerLog

    /// The fraction of a full segment that is worth closing.
    private static let sizeDivisor = 64

    /// The state of the groups that have closed a segment early, by slot.
    private var states: [GroupSlot: State] = [:]

    private struct State {
        /// The last applied entry that started a segment.
        var start = LogIndex.zero
        /// The number of messages that had been deleted before that entry.
        var deletedCount: UInt64 = 0
        /// The last such entry that this node has proposed.
        var proposed = EntryID.zero
    }

    init(_ lower: BrokerDependencies, _ consumerLog: ConsumerLog) {
        log = lower.storage.log
        disk = lower.storage.disk
        peers = lower.transport.peers
        groups = lower.replicas.groups
        self.consumerLog = consumerLog
    }

    /// Returns the last applied entry that closed a segment early, or zero.
    func lastStart(_ slot: GroupSlot) -> LogIndex { states[slot]?.start ?? .zero }

    /// Returns whether the leader should close the newest segment with its next announcement.
    func isDue(_ slot: GroupSlot, stateFrom: LogIndex) -> Bool {
        guard lacksSpace(slot) else { return false }
        let (group, state) = (groups[slot], states[slot] ?? State())
        let isPending =
            state.proposed.term == group.raft?.currentTerm && state.proposed.index > group.applied
        guard !isPending, let open = log.groups.openSegment(group.id),
            open.start >= state.start,
            group.topic.appliedNextSequence.previous.rawValue &- group.topic.liveMessages
                > state.deletedCount
        else { return false }
        // Consumer state keeps all segments since its last checkpoint.
        let kept = max(UInt64(open.bytes), stateFrom > .zero ? consumerLog.growth(slot) : 0)
        return kept >= log.groups.segmentSize / Self.sizeDivisor
            && RelocationPass.cost(group.topic) <= kept / 2
    }

    func didPropose(_ entry: EntryID, _ slot: GroupSlot) {
        states[slot, default: State()].proposed = entry
    }

    /// Records a committed entry that starts a segment.
    func didApply(_ header: ChunkHeader, _ slot: GroupSlot) {
        states[slot, default: State()].start = header.index
        states[slot]?.deletedCount = header.baseSequence.previous.rawValue &- header.liveMessages
    }

    /// Syncs the entries after a closed segment, which cannot be deleted or compacted before that.
    ///
    /// Without messages, no WAL file fills up and causes the sync.
    func syncSuccessor(_ slot: GroupSlot) {
        let id = groups[slot].id
        var needed = lastStart(slot)
        if disk.lacksSpace, let closed = log.groups.closedSpan(id, from: .zero) {
            needed = max(needed, closed.through.next)
        }
        guard needed > .zero, log.groups.syncedIndex(id) < needed else { return }
        log.segments.flush(id)
        groups.markActive(slot)
    }

    func reset(_ slot: GroupSlot) {
        if !states.isEmpty { states[slot] = nil }
    }

    private func lacksSpace(_ slot: GroupSlot) -> Bool {
        disk.lacksSpace
            || peers.isAnyShortOfSpace && groups[slot].members.contains(where: peers.lacksSpace)
    }
}
