import WiberBase

/// Writes the repaired tails and the markers of groups whose entries in the WAL were damaged.
extension LogWriter {
    /// Marks a damaged log as suspect if it has a gap or ends before a committed entry.
    func checkEnd(_ slot: LogSlot) {
        guard let walDamage = logs.groups[slot].walDamage, !walDamage.isSuspect else { return }
        let isContinued = walDamage.rows.first?.index == logs.groups[slot].last.index.next
        if !isContinued || walDamage.rows.last.map({ $0.index < walDamage.needed }) ?? true {
            logs.groups[slot].walDamage?.isSuspect = true
            marks.append((slot, .suspect))
        } else {
            healIfComplete(slot)
        }
    }

    /// Schedules the tail to be written again from its first hole on, once all holes are filled.
    func healIfComplete(_ slot: LogSlot) {
        guard let walDamage = logs.groups[slot].walDamage, !walDamage.isSuspect,
            walDamage.rows.allSatisfy({ $0.chunk != nil }), !healing.contains(slot)
        else { return }
        healing.append(slot)
    }

    /// The rows that copy a damaged group's tail to a new WAL file.
    func damageRows(_ slot: LogSlot) -> [BatchRow] {
        guard let walDamage = logs.groups[slot].walDamage else { return [] }
        var rows = walDamage.marks(logs.groups[slot].id)
        var index = logs.groups[slot].flushed.next
        while index <= logs.groups[slot].durable, let entry = logs.groups[slot].entry(at: index) {
            rows.append(.entry(entry.chunk))
            index = index.next
        }
        return rows
    }

    /// Returns groups to service after the job that wrote their repaired tails.
    func healed(_ slots: [LogSlot], generation: UInt64) {
        for slot in slots {
            guard let walDamage = logs.groups[slot].walDamage else { continue }
            logs.groups[slot].walDamage = nil
            for chunk in walDamage.rows.compactMap(\.chunk) {
                let isOld = chunk.header.index < walDamage.firstHole
                logs.groups[slot].append(
                    chunk,
                    generation: isOld ? walDamage.generation : generation
                )
                logs.unflushedBytes += chunk.bytes.count
            }
            logs.groups[slot].advance(commit: walDamage.needed)
            logs.noteFlushable(slot)
        }
    }
}
