import WiberBase
import WiberCluster
import WiberLog
import WiberRaft
import WiberReplica
import WiberShard
import WiberStorage
import WiberSubject
import WiberTopic
import WiberWire

/// Deletes messages on request.
///
/// Messages that go because somebody asked for it: decided by the leader, as retention is.
package final class Purger {
    private let shard: ShardContext
    private let disk: DiskHealth
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let readIndex: ReadIndex
    private let topicSync: TopicSync
    private let commands: CommandRouter
    private let commits: CommitQueue
    private let archive: ArchiveReader

    /// The state of each group, by slot.
    private var states: ContiguousArray<State> = []

    private final class State {
        /// Who waits until what is before a sequence is gone.
        var purges: [PurgeTask] = []
    }
    private var counters = Counters()

    private struct Counters {
        var purges: UInt64 = 0
    }

    init(_ lower: BrokerDependencies, _ commits: CommitQueue, _ archive: ArchiveReader) {
        shard = lower.shard
        disk = lower.storage.disk
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        readIndex = lower.replicas.readIndex
        topicSync = lower.cluster.topicSync
        commands = lower.cluster.commands
        self.commits = commits
        self.archive = archive
    }

    /// The most people that wait for a topic's messages to go.
    private static let purgesMax = 64

    /// Takes a command for a topic's messages, as its leader.
    func begin(_ command: TopicCommand, _ slot: Int, _ origin: CommandOrigin) {
        guard !shard.isStopping, disk.fullDisk?.isLogOpen ?? true,
            groups[slot].raft?.refusal == nil,
            topicSync.areTopicsKnown,  // Else there may be a floor of which this node has not heard.
            states[slot].purges.count < Self.purgesMax
        else { return commands.answer(origin, .notNow) }
        commits.seal(slot)
        if let text = refusal(of: command, slot) { return refuseAsLeader(origin, text, slot) }
        counters.purges += 1
        enqueue(work(for: command, slot), slot, origin)
        advance(slot)
        shard.requestTopicSweep()
    }

    /// Refuses a command for what the log holds, once it is confirmed that no other leader has gone on.
    func refuseAsLeader(_ origin: CommandOrigin, _ text: String, _ slot: Int) {
        guard states[slot].purges.count < Self.purgesMax else {
            return commands.answer(origin, .notNow)
        }
        enqueue(.refused(text), slot, origin)
    }

    private func enqueue(_ work: PurgeTask.Work, _ slot: Int, _ origin: CommandOrigin) {
        let id = shard.token()
        states[slot].purges.append(PurgeTask(origin: origin, work: work, confirmation: id))
        readIndex.request(slot) { [unowned self] result in
            switch result {
            case .applied: finishConfirmation(id, slot, isConfirmed: true)
            case .timedOut: finishConfirmation(id, slot, isConfirmed: false)
            }
        }
    }

    private func refusal(of command: TopicCommand, _ slot: Int) -> String? {
        guard !groups[slot].configuration.isRestoring else {
            return
                "Topic \(groups[slot].configuration.name) is being restored. Wait for `wiber"
                + " restore` to finish, or delete the topic."
        }
        let isKept = groups[slot].topic.reachesFloor(command)
        switch command {
        case .purge, .keep: return isKept ? keptText(slot) : nil
        case .importBlock: return nil
        case .remove(let sequence):
            guard !groups[slot].topic.isLive(sequence) else {
                return isKept ? keptText(slot) : nil
            }
            if archive.mayBeArchived(sequence, slot) {
                return
                    "Message \(sequence) is not in topic \(groups[slot].configuration.name)."
                    + " Expired messages are in the archive, which commands do not modify. To"
                    + " remove one, delete its file from the archive."
            }
            return
                "Message \(sequence) is not in topic \(groups[slot].configuration.name). It"
                + " may already have been removed."
        case .erase(let sequence):
            guard sequence == .zero || sequence >= groups[slot].topic.tail.nextSequence else {
                return isKept ? keptText(slot) : nil
            }
            return
                "Message \(sequence) never existed in topic \(groups[slot].configuration.name)."
        case .purgeSubject(let purge):
            let isValid = purge.pattern.withUnsafeBytes { Subject.isValid($0) }
            guard isValid else {
                return "Invalid subject: use tokens separated by dots, such as orders.*.paid."
            }
            return isKept ? keptText(slot) : nil
        }
    }

    private func keptText(_ slot: Int) -> String {
        let topic = groups[slot].configuration
        let floor = topic.keepFrom ?? 0
        return
            "Nothing was removed: topic \(topic.name) has a retention hold from sequence"
            + " \(floor). Purge with --before \(floor) or lower, or first run `wiber topic"
            + " edit \(topic.name) --keep-from none`."
    }

    private func work(for command: TopicCommand, _ slot: Int) -> PurgeTask.Work {
        switch command {
        case .purge, .keep, .importBlock: return .head(groups[slot].topic.purge(command))
        case .remove(let sequence): return .message(sequence, isRead: false)
        case .erase(let sequence): return .erasure(sequence, .waiting)
        case .purgeSubject(var purge):
            // What is published from now on is not meant.
            purge.before = min(purge.before, groups[slot].topic.tail.nextSequence)
            groups[slot].topic.askForIndex()
            return .subject(purge, SubjectPurge.Progress())
        }
    }

    /// Goes on with what somebody asked for, as the leader.
    package func advance(_ slot: Int) {
        guard groups[slot].isLeader, !states[slot].purges.isEmpty else { return }
        if groups[slot].topic.isIndexTooLarge { refuseSubjectPurges(slot) }
        refuseKeptPurges(slot)
        for place in states[slot].purges.indices {
            switch states[slot].purges[place].work {
            case .head, .refused: break
            case .message(let sequence, let isRead):
                guard !isRead, groups[slot].topic.isLive(sequence) else { continue }
                switch groups.locate(of: sequence, slot) {
                case .chunk(let chunk): remove(sequence, slot, from: [chunk])
                case .plan(let plan):
                    states[slot].purges[place].work = .message(sequence, isRead: true)
                    readForRemoval(plan, sequence, slot)
                case .gap, .end: break  // It is not committed yet.
                }
            case .erasure(let sequence, let stage):
                guard stage == .waiting else { continue }
                states[slot].purges[place].work = .erasure(sequence, advance(sequence, slot))
            case .subject(let purge, var progress):
                guard !progress.isDecided else { continue }
                groups[slot].topic.purge(purge, &progress)
                states[slot].purges[place].work = .subject(purge, progress)
            }
        }
        // One that finds nothing more puts nothing into the log whose commit would end it.
        answerPurges(slot)
    }

    /// Goes on with a message that shall be erased, whether it is there or gone.
    private func advance(_ sequence: Sequence, _ slot: Int) -> PurgeTask.Erasing {
        var length: UInt32 = 0
        if groups[slot].topic.isLive(sequence) {
            switch groups.locate(of: sequence, slot) {
            case .chunk(let chunk):
                guard let found = TopicState.length(of: sequence, in: chunk) else {
                    return .waiting
                }
                length = found
            case .plan(let plan):
                readForRemoval(plan, sequence, slot)
                return .reading
            case .gap, .end: return .waiting  // It is not committed yet.
            }
        }
        groups[slot].topic.erase(sequence, length: length)
        return .decided
    }

    /// The index that was asked for has no room.
    private func refuseSubjectPurges(_ slot: Int) {
        let tasks = states[slot].purges
        states[slot].purges = tasks.filter { !$0.isBySubject }
        let text =
            "The topic's subject index exceeds the node's limit of \(groups.subjectBudget.limit)"
            + " bytes (subject_memory). Purge by sequence instead, with --before or --keep."
        for task in tasks where task.isBySubject {
            commands.answer(task.origin, .refused, text: text)
        }
    }

    /// A floor that came after a purge had begun keeps what that has not taken yet.
    private func refuseKeptPurges(_ slot: Int) {
        let tasks = states[slot].purges
        func isKept(_ task: PurgeTask) -> Bool {
            let topic = groups[slot].topic
            switch task.work {
            case .head(let target): return topic.reachesFloor(.purge(before: target))
            case .message(let sequence, _):
                return topic.isLive(sequence) && topic.reachesFloor(.remove(sequence))
            case .erasure(let sequence, let stage):
                return stage != .decided && topic.reachesFloor(.erase(sequence))
            case .subject: return false  // It takes nothing above the floor.
            case .refused: return false
            }
        }
        let kept = tasks.filter(isKept)
        guard !kept.isEmpty else { return }
        states[slot].purges = tasks.filter { !isKept($0) }
        groups[slot].topic.endPurge()
        for task in states[slot].purges {
            guard case .head(let target) = task.work else { continue }
            _ = groups[slot].topic.purge(.purge(before: target))
        }
        for task in kept { commands.answer(task.origin, .refused, text: keptText(slot)) }
    }

    private func remove(_ sequence: Sequence, _ slot: Int, from chunks: [Chunk]) {
        for chunk in chunks {
            guard let length = TopicState.length(of: sequence, in: chunk),
                !groups[slot].topic.reachesFloor(.remove(sequence))
            else { continue }
            groups[slot].topic.remove(sequence, length: length)
        }
    }

    /// The message that shall go was read, or could not be.
    private func finishRemovalRead(_ group: GroupID, _ sequence: Sequence, _ chunks: [Chunk]) {
        guard let slot = groups.slotOfGroup[group] else { return }
        for place in states[slot].purges.indices {
            switch states[slot].purges[place].work {
            case .message(sequence, true):
                states[slot].purges[place].work = .message(sequence, isRead: false)
                if groups[slot].isLeader { remove(sequence, slot, from: chunks) }
            case .erasure(sequence, .reading):
                states[slot].purges[place].work = .erasure(sequence, .waiting)
                let lengths = chunks.compactMap { TopicState.length(of: sequence, in: $0) }
                guard groups[slot].isLeader, let length = lengths.first,
                    !groups[slot].topic.reachesFloor(.erase(sequence))
                else { continue }
                groups[slot].topic.erase(sequence, length: length)
                states[slot].purges[place].work = .erasure(sequence, .decided)
            case .head, .message, .erasure, .subject, .refused: continue
            }
        }
    }

    /// A majority has said that this node still leads, or has not in time.
    private func finishConfirmation(_ id: UInt64, _ slot: Int, isConfirmed: Bool) {
        guard let place = states[slot].purges.firstIndex(where: { $0.confirmation == id })
        else { return }
        guard isConfirmed else { return failPurges(slot) }
        states[slot].purges[place].confirmation = nil
        answerPurges(slot)
    }

    /// Tells those whose messages are gone, and those who are refused.
    func answerPurges(_ slot: Int) {
        guard !states[slot].purges.isEmpty, groups[slot].isLeader else { return }
        let tasks = states[slot].purges
        let done = tasks.filter { isDone($0, slot) }
        guard !done.isEmpty else { return }
        states[slot].purges = tasks.filter { !isDone($0, slot) }
        for purge in done {
            if case .refused(let text) = purge.work {
                commands.answer(purge.origin, .refused, text: text)
            } else {
                commands.answer(purge.origin, .done, at: groups[slot].applied)
            }
        }
    }

    private func isDone(_ purge: PurgeTask, _ slot: Int) -> Bool {
        guard purge.confirmation == nil else { return false }
        let topic = groups[slot].topic
        switch purge.work {
        case .head(let target): return target <= topic.firstSequence
        case .message(let sequence, _):
            return topic.isRemoved(sequence)
        case .erasure(let sequence, let stage):
            return stage == .decided && !topic.isErasureOpen(sequence)
        case .subject(_, let progress): return topic.hasEnded(progress)
        case .refused: return true
        }
    }

    /// Another node leads now, or may, and was not asked.
    func failPurges(_ slot: Int) {
        groups[slot].topic.endPurge()
        let waiting = states[slot].purges
        states[slot].purges = []
        for purge in waiting { commands.answer(purge.origin, .unknown) }
    }

    /// Forgets the state of a slot, which now holds another group or none.
    func reset(_ slot: Int) { states.store(State(), at: slot) }

    private func readForRemoval(_ plan: ReadPlan, _ sequence: Sequence, _ slot: Int) {
        let id = groups[slot].id
        diskReads.read(plan) { [unowned self] chunks in
            finishRemovalRead(id, sequence, chunks ?? [])
        }
    }

    /// Whether a purge of the topic is in progress.
    func hasPurges(_ slot: Int) -> Bool { !states[slot].purges.isEmpty }

    var metrics: [Metric] {
        [
            .counter("wiber_purges_total", "Purges of topics led by this node.", counters.purges)
        ]
    }
}
