/// Listing the possible actions.
extension StorageWorld {
    var actions: [StorageAction] {
        var actions: [StorageAction] = []
        if let replicaIndex = replicas.indices.first(where: isUnseen) {
            listDisk(replicaIndex, &actions)
            listCrashes(replicaIndex, &actions)
            return actions
        }
        for replicaIndex in replicas.indices {
            listRaft(replicaIndex, &actions)
            listDisk(replicaIndex, &actions)
            listCrashes(replicaIndex, &actions)
            listRot(replicaIndex, &actions)
        }
        return actions
    }

    /// Whether the replica is writing data that no other replica knows about yet.
    private func isUnseen(_ replicaIndex: Int) -> Bool {
        let replica = replicas[replicaIndex]
        guard replica.isRunning else { return false }
        if replica.slotsToSync > 0 || replica.role == .starting { return true }
        return !isAcknowledgedEarly && !replica.isLeader && replica.isWriting
    }

    // MARK: Raft

    private func listRaft(_ replicaIndex: Int, _ actions: inout [StorageAction]) {
        let replica = replicas[replicaIndex]
        guard replica.isUp else { return }
        if mayCampaign(replicaIndex) { actions.append(.campaign(replicaIndex)) }
        if replica.isLeader, replica.log.count < bounds.entriesMax {
            actions.append(.propose(replicaIndex))
        }
        for other in replicas.indices where other != replicaIndex {
            if mayVote(replicaIndex, for: other) { actions.append(.vote(replicaIndex, for: other)) }
            if mayReplicate(replicaIndex, to: other) {
                actions.append(.replicate(replicaIndex, to: other))
            }
            if mayRepair(replicaIndex, from: other) {
                actions.append(.repair(replicaIndex, from: other))
            }
        }
        if replica.isSuspect, mayClear(replicaIndex) { actions.append(.clear(replicaIndex)) }
    }

    private func mayCampaign(_ replicaIndex: Int) -> Bool {
        let replica = replicas[replicaIndex]
        guard !replica.isLeader, replica.vote.term < bounds.termMax else { return false }
        if replica.isSuspect, keeps(.suspectDoesNotCampaign) { return false }
        if replica.hasHole, keeps(.holeDoesNotLead) { return false }
        return true
    }

    private func mayVote(_ replicaIndex: Int, for other: Int) -> Bool {
        let (voter, candidate) = (replicas[replicaIndex], replicas[other])
        guard candidate.isUp, case .candidate(let votes) = candidate.role,
            votes & (1 << replicaIndex) == 0, !voter.isSuspect || !keeps(.suspectDoesNotVote)
        else { return false }
        let isNewTerm = candidate.vote.term > voter.vote.term
        let isFree =
            candidate.vote.term == voter.vote.term && !voter.isLeader
            && (voter.vote.candidate == 0 || voter.vote.candidate == other + 1)
        return (isNewTerm || isFree) && candidate.isUpToDate(with: voter)
    }

    private func mayReplicate(_ replicaIndex: Int, to other: Int) -> Bool {
        let (leader, follower) = (replicas[replicaIndex], replicas[other])
        guard case .leader(let match, _) = leader.role, follower.isUp, !follower.isLeader,
            follower.vote.term <= leader.vote.term
        else { return false }
        if follower.vote.term < leader.vote.term { return true }
        if follower.agreement(with: leader) < leader.log.count { return true }
        return matchAnswered(other, to: leader) > match[other] || follower.role != .follower
    }

    private func mayRepair(_ replicaIndex: Int, from other: Int) -> Bool {
        let (replica, peer) = (replicas[replicaIndex], replicas[other])
        guard peer.isUp, let hole = replica.log.firstIndex(where: \.isHole), hole < peer.log.count
        else { return false }
        return peer.log[hole].term == replica.log[hole].term && !peer.log[hole].isHole
    }

    private func mayClear(_ replicaIndex: Int) -> Bool {
        guard keeps(.suspectUntilCaughtUp) else { return true }
        return replicas.contains { leader in
            guard leader.isUp, case .leader(_, let barrier) = leader.role,
                leader.vote.term == replicas[replicaIndex].vote.term
            else { return false }
            return replicas[replicaIndex].match(with: leader, stopsAtHole: true)
                >= barrier[replicaIndex]
        }
    }

    // MARK: Disks

    private func listDisk(_ replicaIndex: Int, _ actions: inout [StorageAction]) {
        let replica = replicas[replicaIndex]
        let mayFail = spent.failedSyncs < bounds.failedSyncsMax
        if replica.role == .down { return actions.append(.start(replicaIndex)) }
        guard replica.isRunning else { return }
        let hasSlotWork = replica.disk.slots.contains { $0.cache != nil && !$0.isClean }
        if replica.slotsToSync > 0 {
            actions.append(.syncSlot(replicaIndex))
        } else if replica.role == .starting {
            actions.append(.finishStart(replicaIndex))
        } else if replica.isWriting {
            actions.append(.syncLog(replicaIndex))
        }
        if mayFail, hasSlotWork { actions.append(.failSlots(replicaIndex)) }
        if mayFail, replica.slotsToSync == 0, replica.isWriting {
            actions.append(.failLog(replicaIndex))
        }
    }

    private func listCrashes(_ replicaIndex: Int, _ actions: inout [StorageAction]) {
        let replica = replicas[replicaIndex]
        if replica.isRunning, spent.crashes < bounds.crashesMax {
            actions.append(.crash(replicaIndex))
        }
        guard spent.powerCuts < bounds.powerCutsMax, replica.role != .refused else { return }
        let outcomes = replica.disk.powerCuts
        guard replica.isRunning || outcomes.count > 1 else { return }
        for fates in outcomes { actions.append(.cutPower(replicaIndex, fates)) }
    }

    /// Lists bit rot in synced batches and slots that leaves one intact copy of each acknowledged
    /// entry.
    ///
    /// In an unproven batch, bit rot would be indistinguishable from a torn write. A process
    /// notices bit rot only at startup, so it is enough to inject it while the process is down.
    private func listRot(_ replicaIndex: Int, _ actions: inout [StorageAction]) {
        let replica = replicas[replicaIndex]
        guard spent.rots < bounds.rotsMax, replica.role == .down else { return }
        for (number, batch) in replica.disk.wal.enumerated()
        where batch.location == .synced && !batch.isDamaged {
            if batch.records.allSatisfy({ hasCopy($0, besides: replicaIndex) }) {
                actions.append(.rot(replicaIndex, batch: number, record: nil))
            }
            for (slot, record) in batch.records.enumerated()
            where record.isReadable && hasCopy(record, besides: replicaIndex) {
                actions.append(.rot(replicaIndex, batch: number, record: slot))
            }
        }
        guard bounds.hasSlotFaults else { return }
        for (number, slot) in replica.disk.slots.enumerated()
        where slot.cache == nil && slot.disk != nil && slot.disk != ModelVote() {
            actions.append(.rotSlot(replicaIndex, slot: number))
        }
    }

    private func hasCopy(_ record: ModelRecord, besides replicaIndex: Int) -> Bool {
        guard record.index <= history.committed.count,
            history.committed[record.index - 1] == record.term
        else { return true }
        return replicas.indices.contains { other in
            other != replicaIndex && replicas[other].role != .refused
                && replicas[other].disk.holds(record, isSynced: true)
        }
    }
}

extension ModelDisk {
    /// Whether an undamaged batch contains the record.
    func holds(_ record: ModelRecord, isSynced: Bool) -> Bool {
        wal.contains { batch in
            batch.damage == nil && (batch.location == .synced || !isSynced)
                && batch.records.contains {
                    $0.index == record.index && $0.term == record.term && $0.isReadable
                }
        }
    }
}
