import WiberBase
import WiberLog
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberSubject
import WiberTopic

/// Deletes the messages that exceed the limit of one message's subject, before that message goes.
///
/// A publish replaces nothing while the subject index loads. If the new message were deleted first,
/// the old one would be within the limit again, and would stay for good
/// (docs/design/subject-index.md#replaced-values).
final class ReplacedMessages {
    private enum Stage {
        case unread
        /// A disk read is determining the subject.
        case reading
        case purging(SubjectPurge, SubjectPurge.Progress)
        case done
    }

    private let sequence: Sequence
    private let shard: ShardContext
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let topics: TopicWriter
    private var stage = Stage.unread

    init(
        by sequence: Sequence,
        _ shard: ShardContext,
        _ diskReads: DiskReads,
        _ groups: GroupTable,
        _ topics: TopicWriter
    ) {
        self.sequence = sequence
        self.shard = shard
        self.diskReads = diskReads
        self.groups = groups
        self.topics = topics
    }

    /// Takes the next step as the topic's leader, and returns whether the message may go now.
    ///
    /// The removals keep their order in the log, so they need not be committed first.
    func remove(_ slot: GroupSlot) -> Bool {
        if case .done = stage { return true }
        if groups.withTopic(slot, { $0.enforcesFormerLimit }) { return false }
        let mayHaveExcess = groups.withTopic(slot) {
            $0.isLive(sequence) && LimitSweep.mayHaveExcess(in: $0)
        }
        guard mayHaveExcess else { return true }
        if case .unread = stage { findSubject(slot) }
        guard case .purging(let purge, var progress) = stage, progress.pendingRead == nil else {
            return false
        }
        topics[slot].purge(purge, &progress)
        shard.work.charge(steps: groups.subjectBudget.takeSteps())
        progress.pendingRead?.onEnd = { [shard] in shard.requestTopicSweep() }
        stage = progress.isDecided ? .done : .purging(purge, progress)
        return progress.isDecided
    }

    private func findSubject(_ slot: GroupSlot) {
        switch groups.locate(of: sequence, slot, byteBudget: 1) {
        case .chunk(let chunk): begin(with: [chunk], groups[slot])
        case .plan(let plan):
            stage = .reading
            diskReads.read(plan) { [self, group = groups[slot]] chunks in
                stage = .unread
                begin(with: chunks ?? [], group)
                if case .purging = stage { shard.requestTopicSweep() }
            }
        case .gap, .end: break  // It is not committed yet.
        }
    }

    private func begin(with chunks: [Chunk], _ group: Group) {
        guard let limit = group.configuration.retention.maxPerSubject else { return }
        for chunk in chunks {
            chunk.forEachMessage(from: sequence) { message in
                guard message.sequence == sequence else { return false }
                let subject = message.body.subject.map { Array($0) } ?? group.ownSubject
                let start = SubjectPurge.excess(of: subject, over: limit, before: Sequence(.max))
                stage = .purging(start.purge, start.progress)
                return false
            }
        }
    }
}
