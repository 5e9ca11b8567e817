public import WiberBase

/// Repairs groups whose entries in the write-ahead log were damaged.
extension SegmentMaintenance {
    /// Fills the hole that `chunk` matches, if any, and schedules the tail once it is complete.
    public func fill(_ group: GroupID, _ chunk: Chunk) -> Bool {
        guard let slot = logs.slots[group], let walDamage = logs.groups[slot].walDamage,
            !walDamage.isSuspect,
            chunk.header.group == group,
            let position = walDamage.position(of: chunk.header.index),
            let hole = walDamage.rows[position].hole
        else { return false }
        var isOriginal = hole.term == chunk.header.term && isSame(chunk, hole)
        if Mutant.holeFilledAsIs.isOn { isOriginal = true }
        guard isOriginal else { return false }
        logs.groups[slot].walDamage?.rows[position] = .entry(chunk)
        if logs.groups[slot].recovery == nil { writer.healIfComplete(slot) }
        return true
    }

    /// Erasure changes the checksum, so an erased entry is identified by its index and term alone.
    private func isSame(_ chunk: Chunk, _ hole: RecordHeader) -> Bool {
        chunk.header.erasedCount > 0 || hole.checksum == CRC32C.checksum(chunk.bytes)
    }

    /// Marks a damaged group as suspect, and discards its entries after the segments.
    ///
    /// - Returns: `false` if the group has no holes left, so that a job is about to repair it.
    public func distrust(_ group: GroupID) -> Bool {
        guard let slot = logs.slots[group], let walDamage = logs.groups[slot].walDamage,
            logs.groups[slot].recovery == nil,
            walDamage.isSuspect || walDamage.rows.contains(where: { $0.hole != nil })
        else { return false }
        logs.groups[slot].walDamage?.isSuspect = true
        logs.groups[slot].walDamage?.rows = []
        writer.marks.append((slot, .suspect))
        return true
    }

    /// Appends committed entries through `end` to a suspect log, and returns how many continued it.
    public func extend(
        _ group: GroupID,
        _ chunks: [Chunk],
        through end: LogIndex
    ) -> Int {
        guard let slot = logs.slots[group], let walDamage = logs.groups[slot].walDamage,
            walDamage.isSuspect,
            walDamage.rows.isEmpty, logs.groups[slot].recovery == nil
        else { return 0 }
        var following: [Chunk] = []
        var last = logs.groups[slot].last
        var checksum = logs.groups[slot].lastHeader?.checksum ?? 0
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
        writer.append(group, following, tag: end.header.term)
        if end.header.term > logs.groups[slot].hard.term {
            writer.persist(group, term: end.header.term, votedFor: .zero)
        }
        writer.commit(group, through: end.header.index)
        return following.count
    }

    /// Returns a suspect group to service with the next job, if its log is complete and durable.
    public func trust(_ group: GroupID) -> Bool {
        guard let slot = logs.slots[group], let walDamage = logs.groups[slot].walDamage,
            walDamage.isSuspect,
            walDamage.rows.isEmpty, logs.groups[slot].durable == logs.groups[slot].last.index,
            logs.groups[slot].last.index >= walDamage.needed,
            !writer.marks.contains(where: { $0.slot == slot })
        else { return false }
        writer.marks.append((slot, .trusted))
        return true
    }
}
