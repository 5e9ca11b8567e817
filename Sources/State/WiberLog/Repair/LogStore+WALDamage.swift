public import WiberBase

/// Repairs groups whose entries in the write-ahead log were damaged.
extension LogStore {
    /// The groups with intact segments and damage in the write-ahead log, in ascending order.
    public var groupsWithWALDamage: [GroupID] {
        groups.filter { $0.walDamage != nil && $0.recovery == nil }.map(\.id).sorted()
    }

    /// Whether the group may have lost unknown entries (docs/invariants.md, "Suspect logs").
    public func isSuspect(_ group: GroupID) -> Bool {
        slots[group].map { groups[$0].walDamage?.isSuspect ?? false } ?? false
    }

    /// The first `count` holes of a group, or none if the group is suspect.
    public func lostEntries(_ group: GroupID, max count: Int) -> [LostEntry] {
        guard let slot = slots[group], let walDamage = groups[slot].walDamage, !walDamage.isSuspect
        else {
            return []
        }
        return walDamage.rows.lazy.compactMap(\.hole).prefix(count).map { LostEntry($0) }
    }

    /// The last index known to be committed, which a damaged log must reach again.
    public func neededIndex(_ group: GroupID) -> LogIndex {
        slots[group].flatMap { groups[$0].walDamage?.needed } ?? .zero
    }

    /// This node's copy of an entry that a peer has lost, committed or not, if it is in memory.
    public func entry(_ group: GroupID, _ lost: LostEntry) -> Chunk? {
        guard let slot = slots[group] else { return nil }
        let log = groups[slot]
        let chunk = log.entry(at: lost.index)?.chunk ?? log.walDamage?.row(at: lost.index)?.chunk
        guard let chunk, chunk.header.term == lost.term,
            CRC32C.checksum(chunk.bytes) == lost.checksum
        else { return nil }
        return chunk
    }

    /// Fills the hole that `chunk` matches, if any, and schedules the tail once it is complete.
    public mutating func fill(_ group: GroupID, _ chunk: Chunk) -> Bool {
        guard let slot = slots[group], let walDamage = groups[slot].walDamage, !walDamage.isSuspect,
            chunk.header.group == group,
            let position = walDamage.position(of: chunk.header.index),
            let hole = walDamage.rows[position].hole
        else { return false }
        var isOriginal = hole.term == chunk.header.term && isSame(chunk, hole)
        if Mutant.holeFilledAsIs.isOn { isOriginal = true }
        guard isOriginal else { return false }
        groups[slot].walDamage?.rows[position] = .entry(chunk)
        if groups[slot].recovery == nil { healIfComplete(slot) }
        return true
    }

    /// Erasure changes the checksum, so an erased entry is identified by its index and term alone.
    private func isSame(_ chunk: Chunk, _ hole: RecordHeader) -> Bool {
        chunk.header.erasedCount > 0 || hole.checksum == CRC32C.checksum(chunk.bytes)
    }

    /// Marks a damaged log as suspect if it has a gap or ends before a committed entry.
    mutating func checkEnd(_ slot: Int) {
        guard let walDamage = groups[slot].walDamage, !walDamage.isSuspect else { return }
        let isContinued = walDamage.rows.first?.index == groups[slot].last.index.next
        if !isContinued || walDamage.rows.last.map({ $0.index < walDamage.needed }) ?? true {
            groups[slot].walDamage?.isSuspect = true
            marks.append((slot, .suspect))
        } else {
            healIfComplete(slot)
        }
    }

    /// Schedules the tail to be written again from its first hole on, once all holes are filled.
    mutating func healIfComplete(_ slot: Int) {
        guard let walDamage = groups[slot].walDamage, !walDamage.isSuspect,
            walDamage.rows.allSatisfy({ $0.chunk != nil }), !healing.contains(slot)
        else { return }
        healing.append(slot)
    }

    /// Marks a damaged group as suspect, and discards its entries after the segments.
    ///
    /// - Returns: `false` if the group has no holes left, so that a job is about to repair it.
    public mutating func distrust(_ group: GroupID) -> Bool {
        guard let slot = slots[group], let walDamage = groups[slot].walDamage,
            groups[slot].recovery == nil,
            walDamage.isSuspect || walDamage.rows.contains(where: { $0.hole != nil })
        else { return false }
        groups[slot].walDamage?.isSuspect = true
        groups[slot].walDamage?.rows = []
        marks.append((slot, .suspect))
        return true
    }

    /// Appends committed entries through `end` to a suspect log, and returns how many continued it.
    public mutating func extend(
        _ group: GroupID,
        _ chunks: [Chunk],
        through end: LogIndex
    ) -> Int {
        guard let slot = slots[group], let walDamage = groups[slot].walDamage, walDamage.isSuspect,
            walDamage.rows.isEmpty, groups[slot].recovery == nil
        else { return 0 }
        var following: [Chunk] = []
        var last = groups[slot].last
        var checksum = groups[slot].lastHeader?.checksum ?? 0
        for chunk in chunks {
            let header = chunk.header
            guard header.group == group, header.index == last.index.next, header.index <= end,
                header.previousChecksum == checksum, header.term >= last.term
            else { break }
            following.append(chunk)
            last = header.id
            checksum = header.checksum
        }
        guard let end = following.last else { return 0 }
        append(group, following, tag: end.header.term)
        if end.header.term > groups[slot].hard.term {
            persist(group, term: end.header.term, votedFor: .zero)
        }
        commit(group, through: end.header.index)
        return following.count
    }

    /// Returns a suspect group to service with the next job, if its log is complete and durable.
    public mutating func trust(_ group: GroupID) -> Bool {
        guard let slot = slots[group], let walDamage = groups[slot].walDamage, walDamage.isSuspect,
            walDamage.rows.isEmpty, groups[slot].durable == groups[slot].last.index,
            groups[slot].last.index >= walDamage.needed,
            !marks.contains(where: { $0.slot == slot })
        else { return false }
        marks.append((slot, .trusted))
        return true
    }

    /// The state that startup would report for a repaired group, or `nil` if it is still damaged.
    public func describe(_ group: GroupID) -> Recovery.Group? {
        guard let slot = slots[group], groups[slot].walDamage == nil, groups[slot].recovery == nil
        else { return nil }
        let log = groups[slot]
        let tail = (0..<log.entries.count).map { log.entries[$0].chunk }
        return LogOpening.describe(log, tail)
    }

    // MARK: Jobs

    /// The rows that copy a damaged group's tail to a new WAL file.
    func damageRows(_ slot: Int) -> [BatchRow] {
        guard let walDamage = groups[slot].walDamage else { return [] }
        var rows = walDamage.marks(groups[slot].id)
        var index = groups[slot].flushed.next
        while index <= groups[slot].durable, let entry = groups[slot].entry(at: index) {
            rows.append(.entry(entry.chunk))
            index = index.next
        }
        return rows
    }

    /// Returns groups to service after the job that wrote their repaired tails.
    mutating func healed(_ slots: [Int], generation: UInt64) {
        for slot in slots {
            guard let walDamage = groups[slot].walDamage else { continue }
            groups[slot].walDamage = nil
            for chunk in walDamage.rows.compactMap(\.chunk) {
                let isOld = chunk.header.index < walDamage.firstHole
                groups[slot].append(chunk, generation: isOld ? walDamage.generation : generation)
                unflushedBytes += chunk.bytes.count
            }
            groups[slot].advance(commit: walDamage.needed)
            noteFlushable(slot)
        }
    }
}
