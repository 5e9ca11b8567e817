/// Crashes and restarts.
extension StorageWorld {
    /// Terminates a process, and resets its match index on every leader.
    ///
    /// A real leader resets it in the handshake, before it receives any other message from the new
    /// process.
    mutating func end(_ replicaIndex: Int) {
        replicas[replicaIndex].end()
        for other in replicas.indices {
            guard case .leader(var match, let barrier) = replicas[other].role else { continue }
            match[replicaIndex] = 0
            replicas[other].role = .leader(match: match, barrier: barrier)
        }
    }

    /// Recovers the disk, and starts to rewrite data that may not be durable.
    mutating func start(_ replicaIndex: Int) {
        var replica = replicas[replicaIndex]
        let found = ModelRecovery(replica.disk, breaking: broken)
        guard let vote = found.vote ?? (keeps(.refusedWithoutSlot) ? nil : ModelVote()) else {
            replicas[replicaIndex].role = .refused
            if spent.rots == 0 {
                fail("\(replicaIndex + 1) refuses to start, but nothing is corrupted")
            }
            return
        }
        replica.role = .starting
        replica.vote = vote
        replica.log = found.log
        let isUnsure = found.isSuspect || bounds.isInterval && replica.disk.isBootNew
        replica.isSuspect = replica.disk.isSuspect || isUnsure
        if keeps(.suspectMarkDurable) { replica.disk.isSuspect = replica.isSuspect }
        replica.disk.isBootNew = false
        if bounds.hasSlotFaults { rewriteSlots(&replica, read: vote) }
        if keeps(.pageCacheDistrusted) { copyTail(&replica) }
        replicas[replicaIndex] = replica
    }

    /// Starts to rewrite the slots, after an fsync of the value that was read.
    private func rewriteSlots(_ replica: inout ModelReplica, read vote: ModelVote) {
        let contents = replica.disk.slots.map(\.content)
        let differing = contents.firstIndex { $0 != vote }
        guard keeps(.slotsRewritten), differing != nil || keeps(.equalSlotsRewritten) else {
            return
        }
        replica.slot = keeps(.readSlotWrittenLast) ? differing ?? 0 : 0
        if keeps(.readSlotSynced) {
            replica.slotsToSync = 3
        } else {
            replica.slotsToSync = 2
            replica.disk.slots[replica.slot].write(vote)
        }
    }

    /// Copies the entire log to a new file, including its hole markers.
    private func copyTail(_ replica: inout ModelReplica) {
        if !keeps(.oldFileKept) { replica.disk.wal = [] }
        var records = replica.records(from: 1)
        if !keeps(.holeMarkCopied), let hole = records.firstIndex(where: { !$0.isReadable }) {
            records.removeSubrange(hole...)
        }
        guard !records.isEmpty else { return }
        if !keeps(.tailInOneBatch), records.count > 1 {
            replica.disk.wal.append(ModelBatch(records: [records.removeFirst()]))
            replica.disk.wal.append(ModelBatch(records: records))
        } else {
            replica.disk.wal.append(ModelBatch(records: records, isFullTail: true))
        }
    }

    /// Completes the startup writes, recycles the old WAL file, and makes the replica a follower.
    mutating func finishStart(_ replicaIndex: Int) {
        var replica = replicas[replicaIndex]
        if keeps(.pageCacheDistrusted) {
            let old = replica.disk.wal.filter { $0.location != .cache }
            replica.disk.wal.removeAll { $0.location != .cache }
            if !keeps(.generationChecked) { replica.disk.recycled = old }
            replica.disk.syncLog(isProving: keeps(.durableEndRecorded))
        } else {
            while replica.disk.wal.last?.isDamaged ?? false { replica.disk.wal.removeLast() }
        }
        replica.durable = replica.log.count
        replica.role = .follower
        replicas[replicaIndex] = replica
        for other in replicas.indices where keeps(.barrierSetAtRestart) {
            guard case .leader(let match, var barrier) = replicas[other].role else { continue }
            barrier[replicaIndex] = replicas[other].log.count
            replicas[other].role = .leader(match: match, barrier: barrier)
        }
    }
}
