import WiberBase
import WiberRaft
import WiberSubject
import WiberTopic
import WiberWire

/// Messages that go because somebody asked for it: decided by the leader, as retention is.
extension ShardCore {
    /// The most people that wait for a topic's messages to go.
    private static let purgesMax = 64

    /// Takes a command for a topic's messages, as its leader.
    func takePurge(_ bytes: [UInt8], _ slot: Int, _ origin: CommandOrigin) {
        guard let command = try? TopicCommand.decode(bytes) else {
            let text =
                "The leader does not support this command. It may be running an older version."
            return answer(origin, .refused, text: text)
        }
        if case .importBlock(let block) = command { return takeImport(block, slot, origin) }
        guard shutdown == nil, fullDisk?.isLogOpen ?? true, groups[slot].raft?.refusal == nil,
            areTopicsKnown,  // Else there may be a floor of which this node has not heard.
            groups[slot].purges.count < Self.purgesMax
        else { return answer(origin, .notNow) }
        seal(slot)
        if let text = refusal(of: command, slot) { return refuseAsLeader(origin, text, slot) }
        counters.purges += 1
        enqueue(work(for: command, slot), slot, origin)
        advancePurges(slot)
        nextSweep = time.now
        nextTopicSweep = time.now
    }

    /// Refuses a command for what the log holds, once it is confirmed that no other leader has gone on.
    func refuseAsLeader(_ origin: CommandOrigin, _ text: String, _ slot: Int) {
        guard groups[slot].purges.count < Self.purgesMax else { return answer(origin, .notNow) }
        enqueue(.refused(text), slot, origin)
    }

    private func enqueue(_ work: PurgeTask.Work, _ slot: Int, _ origin: CommandOrigin) {
        let id = token()
        groups[slot].purges.append(PurgeTask(origin: origin, work: work, confirmation: id))
        requestRead(groups[slot].id, .purge(id))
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
            if mayBeArchived(sequence, slot) {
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
        case .purge, .keep, .importBlock: return .front(groups[slot].topic.purge(command))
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
    func advancePurges(_ slot: Int) {
        guard groups[slot].isLeader, !groups[slot].purges.isEmpty else { return }
        if groups[slot].topic.isIndexTooLarge { refuseSubjectPurges(slot) }
        refuseKeptPurges(slot)
        for place in groups[slot].purges.indices {
            switch groups[slot].purges[place].work {
            case .front, .refused: break
            case .message(let sequence, let isRead):
                guard !isRead, groups[slot].topic.isLive(sequence) else { continue }
                switch self.place(of: sequence, slot) {
                case .chunk(let chunk): remove(sequence, slot, from: [chunk])
                case .plan(let plan):
                    groups[slot].purges[place].work = .message(sequence, isRead: true)
                    _ = startRead(plan, for: .removal(groups[slot].id, sequence))
                case .gap, .end: break  // It is not committed yet.
                }
            case .erasure(let sequence, let stage):
                guard stage == .waiting else { continue }
                groups[slot].purges[place].work = .erasure(sequence, advance(sequence, slot))
            case .subject(let purge, var progress):
                guard !progress.isDecided else { continue }
                groups[slot].topic.purge(purge, &progress)
                groups[slot].purges[place].work = .subject(purge, progress)
            }
        }
        // One that finds nothing more puts nothing into the log whose commit would end it.
        answerPurges(slot)
    }

    /// Goes on with a message that shall be erased, whether it is there or gone.
    private func advance(_ sequence: Sequence, _ slot: Int) -> PurgeTask.Erasing {
        var length: UInt32 = 0
        if groups[slot].topic.isLive(sequence) {
            switch place(of: sequence, slot) {
            case .chunk(let chunk):
                guard let found = TopicState.length(of: sequence, in: chunk) else {
                    return .waiting
                }
                length = found
            case .plan(let plan):
                _ = startRead(plan, for: .removal(groups[slot].id, sequence))
                return .reading
            case .gap, .end: return .waiting  // It is not committed yet.
            }
        }
        groups[slot].topic.erase(sequence, length: length)
        return .decided
    }

    /// The index that was asked for has no room.
    private func refuseSubjectPurges(_ slot: Int) {
        let tasks = groups[slot].purges
        groups[slot].purges = tasks.filter { !$0.isBySubject }
        let text =
            "The topic's subject index exceeds the node's limit of \(subjectBudget.limit)"
            + " bytes (subject_memory). Purge by sequence instead, with --before or --keep."
        for task in tasks where task.isBySubject { answer(task.origin, .refused, text: text) }
    }

    /// A floor that came after a purge had begun keeps what that has not taken yet.
    private func refuseKeptPurges(_ slot: Int) {
        let tasks = groups[slot].purges
        func isKept(_ task: PurgeTask) -> Bool {
            let topic = groups[slot].topic
            switch task.work {
            case .front(let target): return topic.reachesFloor(.purge(before: target))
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
        groups[slot].purges = tasks.filter { !isKept($0) }
        groups[slot].topic.endPurge()
        for task in groups[slot].purges {
            guard case .front(let target) = task.work else { continue }
            _ = groups[slot].topic.purge(.purge(before: target))
        }
        for task in kept { answer(task.origin, .refused, text: keptText(slot)) }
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
    func finishRemovalRead(_ group: GroupID, _ sequence: Sequence, _ chunks: [Chunk]) {
        guard let slot = slotOfGroup[group] else { return }
        for place in groups[slot].purges.indices {
            switch groups[slot].purges[place].work {
            case .message(sequence, true):
                groups[slot].purges[place].work = .message(sequence, isRead: false)
                if groups[slot].isLeader { remove(sequence, slot, from: chunks) }
            case .erasure(sequence, .reading):
                groups[slot].purges[place].work = .erasure(sequence, .waiting)
                let lengths = chunks.compactMap { TopicState.length(of: sequence, in: $0) }
                guard groups[slot].isLeader, let length = lengths.first,
                    !groups[slot].topic.reachesFloor(.erase(sequence))
                else { continue }
                groups[slot].topic.erase(sequence, length: length)
                groups[slot].purges[place].work = .erasure(sequence, .decided)
            case .front, .message, .erasure, .subject, .refused: continue
            }
        }
    }

    /// A majority has said that this node still leads, or has not in time.
    func finishConfirmation(_ id: UInt64, _ slot: Int, isConfirmed: Bool) {
        guard let place = groups[slot].purges.firstIndex(where: { $0.confirmation == id })
        else { return }
        guard isConfirmed else { return failPurges(slot) }
        groups[slot].purges[place].confirmation = nil
        answerPurges(slot)
    }

    /// Tells those whose messages are gone, and those who are refused.
    func answerPurges(_ slot: Int) {
        guard !groups[slot].purges.isEmpty, groups[slot].isLeader else { return }
        let tasks = groups[slot].purges
        let done = tasks.filter { isDone($0, slot) }
        guard !done.isEmpty else { return }
        groups[slot].purges = tasks.filter { !isDone($0, slot) }
        for purge in done {
            if case .refused(let text) = purge.work {
                answer(purge.origin, .refused, text: text)
            } else {
                answer(purge.origin, .done, at: groups[slot].applied)
            }
        }
    }

    private func isDone(_ purge: PurgeTask, _ slot: Int) -> Bool {
        guard purge.confirmation == nil else { return false }
        let topic = groups[slot].topic
        switch purge.work {
        case .front(let target): return target <= topic.firstSequence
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
        let waiting = groups[slot].purges
        groups[slot].purges = []
        for purge in waiting { answer(purge.origin, .unknown) }
    }
}
