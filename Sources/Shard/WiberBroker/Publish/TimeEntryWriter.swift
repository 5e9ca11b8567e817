package import WiberBase
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberTime
import WiberTopic

/// Advances the log time of quiet topics, so that event-time subscribers make progress.
package final class TimeEntryWriter: TopicComponent {
    private let shard: ShardContext
    private let groups: GroupTable
    private let clocks: TopicClocks
    private let consensus: RaftDriver
    private let commits: CommitQueue

    init(_ lower: BrokerDependencies, _ commits: CommitQueue) {
        shard = lower.shard
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        consensus = lower.replicas.consensus
        self.commits = commits
    }

    /// Raises the alarm for timestamps in the future, and proposes a time entry if one is due.
    package func sweep(_ slot: GroupSlot) {
        guard groups[slot].hasReplica, slot != .meta else { return }
        let lead = shard.clock.lead(of: clocks.updatedClock(slot))
        if lead != nil { groups.requestSweep(of: slot) }
        if clocks.setAlarm(lead != nil, slot), let lead {
            let seconds = lead.nanoseconds / 1_000_000_000
            shard.trace(
                .error,
                "topic timestamps are ahead of cluster time; check the clocks with `wiber time`",
                [("topic", groups[slot].qualifiedName), ("ahead_seconds", "\(seconds)")]
            )
        }
        guard isTimeEntryDue(slot) else { return }
        commits.finishChunk(slot)  // The open chunk may have a newer event time.
        guard isTimeEntryDue(slot), let raft = groups[slot].raft else { return }
        let entry = EntryID(index: raft.lastIndex.next, term: raft.currentTerm)
        let (id, now) = (groups[slot].id, clocks.logTime(slot))
        consensus.propose(
            slot,
            groups[slot].topic.control(.time, [], group: id, entry: entry, wall: now)
        )
    }

    private func isTimeEntryDue(_ slot: GroupSlot) -> Bool {
        guard groups[slot].acceptsProposals,
            let since = groups.withTopic(slot, { $0.awaitsTimeEntrySince }),
            !groups[slot].configuration.isInert, !shard.isStopping
        else { return false }
        return clocks.logTime(slot).rawValue >= since.rawValue
            &+ ReorderWindow.quietTime.nanoseconds
    }

    /// Does nothing, because this component has no state of its own for a slot.
    package func reset(_ slot: GroupSlot) {}
}
