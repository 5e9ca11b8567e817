/// A replica's process state and disk.
struct ModelReplica: Equatable, Sendable {
    enum Role: Equatable, Sendable {
        /// The process is not running.
        case down
        /// The process has read its disk, and is rewriting data that may not be durable.
        case starting
        /// The process found no valid hard state, and refuses to start.
        case refused
        case follower
        /// `votes` has one bit for each replica that has voted for this one.
        case candidate(votes: Int)
        /// `match` is the log length that each replica has acknowledged.
        ///
        /// `barrier` is the log length that each replica must reach to stop being suspect.
        case leader(match: [Int], barrier: [Int])
    }

    var role = Role.follower
    var disk = ModelDisk()
    /// The term and vote in memory.
    var vote = ModelVote()
    var log: [ModelRecovery.Entry] = []
    /// The log length that may be acknowledged.
    ///
    /// These entries are synced, or only written if the replica acknowledges early.
    var durable = 0
    /// The first index that waits for the current write to be synced, or 0 if none waits.
    var waiting = 0
    /// The number of fsyncs that the hard state still needs.
    ///
    /// Each of the last two follows the write of one slot. A third one comes before any write.
    var slotsToSync = 0
    /// The slot that is being written, or was written last.
    var slot = 0
    var isSuspect = false

    var isUp: Bool {
        switch role {
        case .down, .starting, .refused: false
        case .follower, .candidate, .leader: slotsToSync == 0
        }
    }

    var isRunning: Bool {
        switch role {
        case .down, .refused: false
        case .starting, .follower, .candidate, .leader: true
        }
    }

    var isLeader: Bool {
        if case .leader = role { return true }
        return false
    }

    var isWriting: Bool { disk.wal.contains { $0.location == .cache } }
    var hasHole: Bool { log.contains(where: \.isHole) }
    var lastTerm: Int { log.last?.term ?? 0 }

    /// Whether its log is at least as up to date as that of `other`.
    func isUpToDate(with other: ModelReplica) -> Bool {
        (lastTerm, log.count) >= (other.lastTerm, other.log.count)
    }

    /// The length of the prefix that this log shares with that of `other`.
    func agreement(with other: ModelReplica) -> Int {
        var count = 0
        while count < log.count, count < other.log.count,
            log[count].term == other.log[count].term
        {
            count += 1
        }
        return count
    }

    /// The length of the prefix that is durable, readable, and equal to the log of `leader`.
    func match(with leader: ModelReplica, stopsAtHole: Bool) -> Int {
        let count = min(durable, agreement(with: leader))
        guard stopsAtHole, let hole = log.firstIndex(where: \.isHole) else { return count }
        return min(count, hole)
    }

    // MARK: Writing

    /// The WAL records for the entries from `index` on.
    func records(from index: Int) -> [ModelRecord] {
        (index...max(index, log.count)).compactMap { index in
            guard index <= log.count else { return nil }
            let entry = log[index - 1]
            return ModelRecord(index: index, term: entry.term, isReadable: !entry.isHole)
        }
    }

    /// Writes the entries from `index` on, immediately or after the current write is synced.
    mutating func append(from index: Int, isAcknowledgedEarly: Bool) {
        durable = min(durable, index - 1)
        if isAcknowledgedEarly {
            disk.wal.append(ModelBatch(records: records(from: index)))
            durable = log.count
        } else if isWriting {
            waiting = waiting == 0 ? index : min(waiting, index)
        } else {
            disk.wal.append(ModelBatch(records: records(from: index)))
        }
    }

    /// Marks the written batches as durable, and starts the write that was waiting for them.
    mutating func synced(_ written: [ModelBatch]) {
        for record in written.flatMap(\.records)
        where record.isReadable && record.index <= log.count {
            if log[record.index - 1].term == record.term { log[record.index - 1].isHole = false }
        }
        durable = waiting == 0 ? log.count : waiting - 1
        guard waiting > 0 else { return }
        disk.wal.append(ModelBatch(records: records(from: waiting)))
        waiting = 0
    }

    /// Starts to persist a term and vote.
    mutating func persist(_ vote: ModelVote) {
        self.vote = vote
        slot = 0
        slotsToSync = 2
        disk.slots[0].write(vote)
    }

    /// Treats the written slot as durable, and writes the next one.
    mutating func slotSynced(skipsSecond: Bool) {
        slotsToSync = skipsSecond ? 0 : slotsToSync - 1
        if slotsToSync == 1 { slot = 1 - slot }
        if slotsToSync == 0 {
            slot = 0
        } else {
            disk.slots[slot].write(vote)
        }
    }

    /// Terminates the process, which discards its in-memory state.
    mutating func end() {
        role = .down
        vote = ModelVote()
        log = []
        durable = 0
        waiting = 0
        slotsToSync = 0
        slot = 0
        isSuspect = false
    }
}

extension ModelReplica: CustomStringConvertible {
    var description: String {
        let slots = disk.slots.map { slot in
            let disk = slot.disk.map { "\($0.term)/\($0.candidate)" } ?? "bad"
            return slot.cache.map { "\(disk)(\($0.term)/\($0.candidate) in cache)" } ?? disk
        }
        let wal = disk.wal.map(\.description).joined(separator: " ")
        let mark = disk.isSuspect ? ", marked suspect" : ""
        let process: String
        switch role {
        case .down: process = "down"
        case .refused: process = "refuses to start"
        case .starting: process = "starting, \(memory)"
        case .follower: process = "follower, \(memory)"
        case .candidate: process = "candidate, \(memory)"
        case .leader(let match, _):
            process = "leader, \(memory), match \(match.map(String.init).joined(separator: ","))"
        }
        return "\(process); disk: hard \(slots.joined(separator: " ")), log \(wal)\(mark)"
    }

    private var memory: String {
        let entries = log.map { $0.isHole ? "\($0.term)?" : "\($0.term)" }.joined(separator: ",")
        let suspect = isSuspect ? ", suspect" : ""
        return "term \(vote.term) vote \(vote.candidate) log \(entries.isEmpty ? "-" : entries)"
            + " durable \(durable)\(suspect)"
    }
}

extension ModelBatch: CustomStringConvertible {
    /// A form such as `[1/1 2/1?]synced`, with the index and term of each record.
    ///
    /// A question mark means that the payload is unreadable.
    var description: String {
        let text = records.map { "\($0.index)/\($0.term)\($0.isReadable ? "" : "?")" }
        let state = damage.map { "\($0)" } ?? "\(location)"
        return "\(isFullTail ? "|" : "")[\(text.joined(separator: " "))]\(state)"
    }
}
