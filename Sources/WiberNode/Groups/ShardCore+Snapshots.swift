import WiberBase
import WiberLog
import WiberRaft
import WiberTopic
import WiberWire

/// Followers whose log ends before the leader's begins (Raft §7).
///
/// A snapshot is small: the log is the topic, what retention has removed is gone for good, and a
/// chunk's header says what the topic's state is. So it is the first entry of the leader's log, and
/// the rest comes as entries.
extension ShardCore {
    // MARK: Who has it

    /// Reads where the log begins, for a replica that lacks what is before.
    func sendSnapshot(_ slot: Int, to node: NodeID) {
        let node = node.node
        guard let place = place(of: node), peers[place].openLane != nil, peers[place].isWritable,
            time.now.since(peers[place].snapshotSentAt[groups[slot].id] ?? .zero)
                >= limits.snapshotPause,
            let raft = groups[slot].raft,
            let plan = store.snapshotPlan(groups[slot].id)
        else { return }
        peers[place].snapshotSentAt[groups[slot].id] = time.now
        startRead(plan, for: .snapshot(groups[slot].id, node, raft.currentTerm))
    }

    /// What was read: the first entry, and maybe more.
    func finishSnapshotRead(
        _ group: GroupID,
        _ node: NodeID,
        _ term: Term,
        _ chunks: [Chunk]
    ) {
        guard let slot = slotOfGroup[group], groups[slot].raft?.currentTerm == term,
            let place = place(of: node),
            var snapshot = chunks.first.flatMap({ store.snapshot(group, from: $0) })
        else { return }
        if Mutant.snapshotOfUncommitted.isOn { snapshot = withNewestConfiguration(snapshot, slot) }
        counters.snapshotsSent += 1
        trace(
            .info,
            "snapshot sent",
            [
                ("topic", groups[slot].configuration.name), ("node", name(of: node)),
                ("first", "\(snapshot.entry)"),
            ]
        )
        sendFrame(.installSnapshot(InstallSnapshot(snapshot, of: group, term)), to: place)
    }

    /// What ``Mutant/snapshotOfUncommitted`` sends.
    private func withNewestConfiguration(_ snapshot: LogSnapshot, _ slot: Int) -> LogSnapshot {
        var header = ChunkHeader()
        header.kind = .configuration
        header.group = groups[slot].id
        header.index = snapshot.previous.index
        header.term = snapshot.previous.term
        var bytes: [UInt8] = []
        groups[slot].raft?.configuration.encode(into: &bytes)
        return LogSnapshot(
            first: snapshot.first,
            previousTerm: snapshot.previous.term,
            configuration: Chunk.control(header, bytes: bytes)
        ) ?? snapshot
    }

    // MARK: Who needs it

    func receiveSnapshot(_ message: InstallSnapshot, from node: NodeID) {
        guard let slot = slotOfGroup[message.group], groups[slot].wasActivated else {
            return
        }
        guard let snapshot = LogSnapshot(message) else {
            counters.badFrames += 1
            return trace(.warning, "corrupt snapshot dropped", [("node", name(of: node))])
        }
        let raft = groups[slot].raft
        if let raft {
            guard raft.role != .leader, message.term >= raft.currentTerm else { return }
        }
        if !store.isImpaired(message.group) {
            // Also one that is not in use because it cannot read what is before the snapshot.
            replaceLog(slot, raft?.commitIndex ?? store.commitIndex(message.group), snapshot)
        } else if !repairStart(snapshot, of: message.group),
            !recoveries.values.contains(where: { $0.group == message.group }),
            store.install(snapshot)
        {
            noteInstalling(slot, snapshot)
        }
    }

    private func replaceLog(_ slot: Int, _ commit: LogIndex, _ snapshot: LogSnapshot) {
        // With the entry before the snapshot, the leader's entries fit behind what is here. A replica that
        // is not in use takes none: it can pass over damage only if it has the snapshot's own entry.
        let entry = groups[slot].raft == nil ? snapshot.entry : snapshot.previous
        let own = store.term(groups[slot].id, at: entry.index)
        let isNeeded = own != entry.term && snapshot.previous.index >= commit
        guard isNeeded || Mutant.snapshotTakenAnyway.isOn else { return }
        guard store.install(snapshot) else {
            return trace(.error, "cannot install snapshot", [("group", "\(groups[slot].id)")])
        }
        retire(slot)
        noteInstalling(slot, snapshot)
    }

    /// Puts the start of a damaged log right where another replica's log has that entry.
    func receiveStart(_ message: InstallSnapshot?, of group: GroupID) -> Bool {
        guard let message, message.group == group, let snapshot = LogSnapshot(message) else {
            return false
        }
        return repairStart(snapshot, of: group)
    }

    /// Puts the start of a damaged log right where another replica's is the same.
    private func repairStart(_ snapshot: LogSnapshot, of group: GroupID) -> Bool {
        for id in repairs.keys.sorted() {
            guard let task = repairs[id], case .start(group, _) = task.cure, !task.isWriting,
                store.repairStart(snapshot, task.damage, token: id)
            else { continue }
            repairs[id]?.isWriting = true
            repairs[id]?.askedAt = nil
            return true
        }
        return false
    }

    private func noteInstalling(_ slot: Int, _ snapshot: LogSnapshot) {
        trace(
            .info,
            "replacing log with snapshot",
            [("topic", groups[slot].configuration.name), ("first", "\(snapshot.entry)")]
        )
    }

    /// Takes a replica out of use; the node behaves as one without, until ``activate(_:)``.
    func retire(_ slot: Int) {
        failWaiters(slot)
        returnForwards(slot)
        let leader = groups[slot].leader
        groups[slot].raft = nil
        raftDeadlines[slot] = .distantFuture
        metaAhead = nil
        groups[slot].leaderHint = leader ?? groups[slot].replicas.first { $0.node != selfID }?.node
        groups[slot].stepCount &+= 1
        groups[slot].topic.truncated(from: LogIndex(1), last: nil)
        groups[slot].topic = emptyTopic(groups[slot].id, groups[slot].configuration)
        // The log that comes may have left behind what the old one did not know to be erased.
        groups[slot].erasures = [PendingErasure.ofLog]
        groups[slot].applied = .zero
        groups[slot].skippedTo = .zero
        groups[slot].replicatedTo = .zero
        groups[slot].frontReadToken = nil
        groups[slot].indexRead = nil
        groups[slot].isReadingLastID = false
        groups[slot].isReadingRollups = false
        recoveredGroups[groups[slot].id] = nil
    }

    /// A log begins with a snapshot, durably.
    func noteInstalled(_ group: GroupID) {
        counters.snapshotsInstalled += 1
        // What was damaged before it is no part of the log any more.
        for id in repairs.keys.sorted() {
            guard let task = repairs[id], task.group == group else { continue }
            repairs[id] = nil
            for read in task.waiters { readFailed(read.purpose) }
        }
        if store.recovery(of: group) != nil { return startRecovery(group) }
        guard let summary = store.describe(group) else {
            wounds[group]?.nextAsk = time.now
            return
        }
        wounds[group] = nil
        recoveredGroups[group] = summary
        if let slot = slotOfGroup[group] { activate(slot) }
    }
}

extension InstallSnapshot {
    init(_ snapshot: LogSnapshot, of group: GroupID, _ term: Term) {
        self.init(
            group: group,
            term: term,
            previousTerm: snapshot.previous.term,
            first: snapshot.first.bytes,
            configuration: snapshot.configuration
        )
    }
}

extension LogSnapshot {
    /// What a leader sent; `nil` if it is damaged.
    init?(_ message: InstallSnapshot) {
        guard let first = message.first.withUnsafeBytes({ try? Chunk.decode($0) }),
            first.bytes.count == message.first.count, first.header.group == message.group
        else { return nil }
        var configuration: Chunk?
        if !message.configuration.isEmpty {
            configuration = message.configuration.withUnsafeBytes { try? Chunk.decode($0) }
            guard configuration?.bytes.count == message.configuration.count else { return nil }
        }
        self.init(first: first, previousTerm: message.previousTerm, configuration: configuration)
    }
}
