import WiberBase
import WiberReplica
import WiberShardContext
import WiberTopic

/// Sets the chunk flags `isIndexed` and `isSwept` as a topic's leader
/// (docs/design/write-ahead-log.md#short-starts).
final class IndexFlagWriter: TopicComponent {
    private let groups: GroupTable
    private let topics: TopicWriter
    private let consensus: RaftDriver
    private let commits: CommitQueue
    private let consumerLog: ConsumerLog

    init(_ lower: BrokerDependencies, _ commits: CommitQueue, _ consumerLog: ConsumerLog) {
        groups = lower.replicas.groups
        topics = lower.topics
        consensus = lower.replicas.consensus
        self.commits = commits
        self.consumerLog = consumerLog
    }

    func reset(_ slot: GroupSlot) {}

    func sweep(_ slot: GroupSlot) {
        let (lacksFlag, hasSweep, isFenced) = groups.withTopic(slot) {
            ($0.lacksIndexFlag, LimitSweep.hasWork(in: $0), $0.tail.isFenced)
        }
        guard lacksFlag || hasSweep, !isFenced, groups[slot].isLeader,
            !groups[slot].configuration.isRestoring
        else { return }
        groups.requestSweep(of: slot)
        guard consumerLog.mayAppend(slot) else { return }
        groups.markActive(slot)
        let id = groups[slot].id
        if lacksFlag {
            append(slot) { $0.tail.indexChunk(group: id, entry: $1) }
        } else if !groups.work.isExhausted {
            let isEnforced = LimitSweep.advance(in: &topics[slot])
            groups.work.charge(steps: groups.subjectBudget.takeSteps())
            if isEnforced { append(slot) { LimitSweep.record(for: $0, group: id, entry: $1) } }
        }
    }

    private func append(_ slot: GroupSlot, _ build: (TopicState, EntryID) -> Chunk?) {
        commits.finishChunk(slot)
        guard groups[slot].acceptsProposals, let entry = groups[slot].nextEntry,
            let chunk = groups.withTopic(slot, { build($0, entry) })
        else { return }
        consensus.propose(slot, chunk)
        groups.markDirty(slot)
    }
}
