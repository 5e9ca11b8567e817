/// Performing actions.
extension StorageWorld {
    mutating func perform(_ action: StorageAction) {
        switch action {
        case .campaign(let replicaIndex):
            replicas[replicaIndex].role = .candidate(votes: 0)
            let term = replicas[replicaIndex].vote.term + 1
            persist(replicaIndex, ModelVote(term: term, candidate: replicaIndex + 1))
        case .vote(let replicaIndex, let other): vote(replicaIndex, for: other)
        case .syncSlot(let replicaIndex): syncSlot(replicaIndex)
        case .propose(let replicaIndex): propose(replicaIndex)
        case .replicate(let replicaIndex, let other): replicate(replicaIndex, to: other)
        case .syncLog(let replicaIndex): syncLog(replicaIndex)
        case .repair(let replicaIndex, let other): repair(replicaIndex, from: other)
        case .clear(let replicaIndex):
            replicas[replicaIndex].isSuspect = false
            replicas[replicaIndex].disk.isSuspect = false
        case .start(let replicaIndex): start(replicaIndex)
        case .finishStart(let replicaIndex): finishStart(replicaIndex)
        case .crash(let replicaIndex):
            spent.crashes += 1
            end(replicaIndex)
        case .cutPower(let replicaIndex, let fates):
            spent.powerCuts += 1
            replicas[replicaIndex].disk.cutPower(fates)
            if !bounds.isInterval { replicas[replicaIndex].disk.isBootNew = false }
            end(replicaIndex)
        case .failLog(let replicaIndex): failLog(replicaIndex)
        case .failSlots(let replicaIndex): failSlots(replicaIndex)
        case .rot(let replicaIndex, let batch, let record):
            spent.rots += 1
            replicas[replicaIndex].disk.rot(batch, record)
        case .rotSlot(let replicaIndex, let slot):
            spent.rots += 1
            replicas[replicaIndex].disk.slots[slot].disk = nil
        }
        checkCopies()
    }

    /// Checks that every acknowledged entry is readable on at least one disk.
    private mutating func checkCopies() {
        guard !bounds.isInterval else { return }
        for (position, term) in history.committed.enumerated() {
            let record = ModelRecord(index: position + 1, term: term)
            if !replicas.contains(where: { $0.disk.holds(record, isSynced: false) }) {
                return fail("entry \(position + 1) of term \(term) is on no disk")
            }
        }
    }

    // MARK: Elections

    private mutating func vote(_ replicaIndex: Int, for other: Int) {
        let vote = ModelVote(term: replicas[other].vote.term, candidate: other + 1)
        replicas[replicaIndex].role = .follower
        if replicas[replicaIndex].vote == vote {
            voteDurable(replicaIndex)
        } else {
            persist(replicaIndex, vote)
        }
    }

    private mutating func persist(_ replicaIndex: Int, _ vote: ModelVote) {
        replicas[replicaIndex].persist(vote)
        guard !bounds.hasSlotFaults else { return }
        while replicas[replicaIndex].slotsToSync > 0 { syncSlot(replicaIndex) }
    }

    private mutating func syncSlot(_ replicaIndex: Int) {
        for slot in replicas[replicaIndex].disk.slots.indices {
            replicas[replicaIndex].disk.slots[slot].sync()
        }
        advanceSlots(replicaIndex)
    }

    private mutating func advanceSlots(_ replicaIndex: Int) {
        let isStarting = replicas[replicaIndex].role == .starting
        let skipsSecond = !isStarting && !keeps(.bothSlotsBeforeAnswer)
        replicas[replicaIndex].slotSynced(skipsSecond: skipsSecond)
        if !isStarting, replicas[replicaIndex].slotsToSync == 0 { voteDurable(replicaIndex) }
    }

    /// Sends the vote, now that it is durable.
    private mutating func voteDurable(_ replicaIndex: Int) {
        let vote = replicas[replicaIndex].vote
        guard vote.candidate > 0 else { return }
        let other = vote.candidate - 1
        fail(history.voted(replicaIndex, for: other, in: vote.term))
        guard case .candidate(let votes) = replicas[other].role,
            replicas[other].vote.term == vote.term
        else { return }
        let counted = votes | 1 << replicaIndex
        replicas[other].role = .candidate(votes: counted)
        if counted.nonzeroBitCount > replicas.count / 2 { lead(other) }
    }

    private mutating func lead(_ replicaIndex: Int) {
        let term = replicas[replicaIndex].vote.term
        fail(history.elected(replicaIndex, in: term))
        if let lack = history.lack(of: replicas[replicaIndex].log) {
            fail("\(replicaIndex + 1), the leader of term \(term), \(lack)")
        }
        let start = replicas[replicaIndex].log.count + 1
        replicas[replicaIndex].role = .leader(match: [0, 0, 0], barrier: [start, start, start])
        if bounds.entriesMax > 0 { propose(replicaIndex) }
    }

    // MARK: Replication

    private mutating func propose(_ replicaIndex: Int) {
        let term = replicas[replicaIndex].vote.term
        replicas[replicaIndex].log.append(ModelRecovery.Entry(term: term))
        let index = replicas[replicaIndex].log.count
        replicas[replicaIndex].append(from: index, isAcknowledgedEarly: isAcknowledgedEarly)
        acknowledge(replicaIndex, to: replicaIndex)
    }

    private mutating func replicate(_ replicaIndex: Int, to other: Int) {
        let leader = replicas[replicaIndex]
        replicas[other].role = .follower
        guard replicas[other].vote.term == leader.vote.term else {
            return persist(other, ModelVote(term: leader.vote.term))
        }
        let agreed = replicas[other].agreement(with: leader)
        if agreed < leader.log.count {
            replicas[other].log.removeSubrange(agreed...)
            replicas[other].log += leader.log[agreed...]
            replicas[other].append(from: agreed + 1, isAcknowledgedEarly: isAcknowledgedEarly)
        }
        acknowledge(other, to: replicaIndex)
    }

    /// The log length that a replica may acknowledge to the leader.
    func matchAnswered(_ replicaIndex: Int, to leader: ModelReplica) -> Int {
        if replicas[replicaIndex].isSuspect, keeps(.suspectDoesNotCount) { return 0 }
        return replicas[replicaIndex].match(with: leader, stopsAtHole: keeps(.holeEndsMatch))
    }

    private mutating func acknowledge(_ replicaIndex: Int, to other: Int) {
        guard case .leader(var match, let barrier) = replicas[other].role,
            replicas[other].vote.term == replicas[replicaIndex].vote.term
        else { return }
        match[replicaIndex] = max(
            match[replicaIndex],
            matchAnswered(replicaIndex, to: replicas[other])
        )
        replicas[other].role = .leader(match: match, barrier: barrier)
        let index = match.sorted()[1]
        guard index > 0, replicas[other].log[index - 1].term == replicas[other].vote.term else {
            return
        }
        fail(history.committed(replicas[other].log, through: index))
    }

    private mutating func acknowledgeToLeader(_ replicaIndex: Int) {
        for other in replicas.indices where replicas[other].isLeader {
            acknowledge(replicaIndex, to: other)
        }
    }

    // MARK: The log

    private mutating func syncLog(_ replicaIndex: Int) {
        let written = replicas[replicaIndex].disk.wal.filter { $0.location == .cache }
        replicas[replicaIndex].disk.syncLog(isProving: keeps(.durableEndRecorded))
        replicas[replicaIndex].synced(written)
        acknowledgeToLeader(replicaIndex)
    }

    private mutating func failLog(_ replicaIndex: Int) {
        spent.failedSyncs += 1
        let written = replicas[replicaIndex].disk.wal.filter { $0.location == .cache }
        replicas[replicaIndex].disk.failSync()
        if keeps(.failedSyncIsFatal) || replicas[replicaIndex].role == .starting {
            return end(replicaIndex)
        }
        replicas[replicaIndex].synced(written)
        acknowledgeToLeader(replicaIndex)
    }

    private mutating func failSlots(_ replicaIndex: Int) {
        spent.failedSyncs += 1
        for slot in replicas[replicaIndex].disk.slots.indices
        where replicas[replicaIndex].disk.slots[slot].cache != nil {
            replicas[replicaIndex].disk.slots[slot].isClean = true
        }
        if keeps(.failedSyncIsFatal) || replicas[replicaIndex].role == .starting {
            return end(replicaIndex)
        }
        advanceSlots(replicaIndex)
    }

    /// Rewrites the first hole and all later entries, using the payloads that a peer has.
    private mutating func repair(_ replicaIndex: Int, from other: Int) {
        guard let hole = replicas[replicaIndex].log.firstIndex(where: \.isHole) else { return }
        var records = replicas[replicaIndex].records(from: hole + 1)
        let peer = replicas[other].log
        for slot in records.indices {
            let index = records[slot].index
            guard index <= peer.count, peer[index - 1].term == records[slot].term,
                !peer[index - 1].isHole
            else { continue }
            records[slot].isReadable = true
        }
        if !keeps(.repairWritesTail) { records = Array(records.prefix(1)) }
        if !keeps(.holeMarkedUntilSynced) { replicas[replicaIndex].disk.forgetHoles() }
        replicas[replicaIndex].disk.wal.append(ModelBatch(records: records))
    }
}

extension ModelDisk {
    mutating func rot(_ batch: Int, _ record: Int?) {
        if let record {
            wal[batch].records[record].isReadable = false
            wal[batch].isRotten = true
        } else {
            wal[batch].damage = .table
        }
    }

    /// Removes the hole markers from the WAL.
    mutating func forgetHoles() {
        for batch in wal.indices { wal[batch].records.removeAll { !$0.isReadable } }
    }
}
