public import WiberBase

/// The operations that rewrite stored entries: repairs, snapshots, compaction and erasure.
///
/// Only the components that keep a local log complete and compact get this object.
public final class SegmentMaintenance {
    let logs: GroupLogs
    let writer: LogWriter
    let segments: SegmentWriter

    init(_ segments: SegmentWriter) {
        logs = segments.logs
        writer = segments.writer
        self.segments = segments
    }

    // MARK: Snapshots

    /// Starts to replace a group's log, which the caller must stop using.
    ///
    /// An intact group loses all its entries. The caller must know that the log ends before the
    /// snapshot or conflicts with it, so that the snapshot covers every entry that can be
    /// committed. A suspect group stays suspect. A group with damaged segments keeps its intact
    /// entries from the snapshot on.
    ///
    /// - Returns: `false` if the log already covers the snapshot, or is being replaced.
    public func install(_ snapshot: LogSnapshot) -> Bool {
        guard let slot = logs.slots[snapshot.header.group],
            let kind = installKind(snapshot, logs.groups[slot])
        else { return false }
        if segments.compaction?.slot == slot { segments.cancelCompaction() }
        segments.forgetOverwrites(slot)
        logs.groups[slot].install = Install(snapshot, kind, after: logs.groups[slot].hard.epoch)
        if kind == .start { segments.written.append(slot) } else { segments.installs.append(slot) }
        return true
    }

    private func installKind(_ snapshot: LogSnapshot, _ log: GroupLog) -> Install.Kind? {
        let first = snapshot.entry.index
        guard log.install == nil, log.removal == nil, first > log.hard.logStart else {
            return nil
        }
        if log.recovery != nil {
            return first <= log.base.index ? .start : .segments
        }
        if let walDamage = log.walDamage {
            let isBehind = snapshot.previous.index > log.last.index
            return walDamage.isSuspect && walDamage.rows.isEmpty && isBehind ? .suspect : nil
        }
        if Mutant.snapshotTakenAnyway.isOn { return .all }
        return first > log.commit ? .all : nil
    }

    /// Restores the header of a group's first segment with the next flush, in a new file if needed.
    ///
    /// - Returns: `false` if the group is not in recovery, or its log does not start at the
    ///   snapshot.
    public func repairStart(
        _ snapshot: LogSnapshot,
        _ damage: Damage,
        token: UInt64
    ) -> Bool {
        let group = snapshot.header.group
        guard let slot = logs.slots[group], logs.groups[slot].recovery != nil,
            snapshot.entry.index == logs.groups[slot].hard.logStart
        else { return false }
        var header = snapshot.header
        if let name = SegmentName(path: damage.path) {
            guard name.baseIndex == header.baseIndex, name.baseSequence == header.baseSequence
            else { return false }
            header.generation = name.generation
            header.isCompressed = name.isCompressed
        }
        var bytes = header.encode()
        if header.isCompressed {
            bytes = bytes.withUnsafeBytes { Block.encode($0, start: 0, mayCompress: false) }
        }
        let path = logs.groups[slot].directory + "/" + header.name
        return repair(group, path, offset: 0, with: bytes, token: token)
    }

    // MARK: Damaged segments

    /// The maximum number of repairs that can wait for the flush thread.
    public static let repairsMax = 64

    /// Writes entries from another replica over the damaged ones with the next flush.
    ///
    /// The entries must be consecutive from `position` on. Each must match this log by its term and
    /// by the checksum of its predecessor. Extra entries overwrite intact ones with the same bytes.
    ///
    /// - Returns: `false` if no entry matches, the file is compacted, or too many repairs wait.
    public func repair(
        _ group: GroupID,
        _ path: String,
        at position: ChunkPosition,
        with chunks: [Chunk],
        token: UInt64
    ) -> Bool {
        guard let slot = logs.slots[group], let end = logs.end(of: path, group),
            segments.repairs.count < Self.repairsMax, !GroupLogs.isCompacted(path)
        else { return false }
        var next = position
        var bytes: [UInt8] = []
        for chunk in chunks where next.offset <= end - Int(chunk.header.length) {
            let header = chunk.header
            guard header.group == group, header.index == next.index,
                isKnown(header, slot, position),
                next.previousChecksum == nil || next.previousChecksum == header.previousChecksum
            else { break }
            bytes += chunk.bytes
            // Erased bodies keep their space, filled with zeros.
            bytes += repeatElement(0, count: Int(header.length - header.storedLength))
            next = next.after(header)
        }
        guard !bytes.isEmpty else { return false }
        segments.repairs.append(
            PendingRepair(
                token: token,
                slot: slot,
                path: path,
                offset: position.offset,
                bytes: bytes
            )
        )
        return true
    }

    /// Whether the entry is in the log, or in the committed range of a group in recovery.
    private func isKnown(_ header: ChunkHeader, _ slot: LogSlot, _ position: ChunkPosition) -> Bool
    {
        guard logs.groups[slot].recovery != nil else {
            return logs.groups[slot].term(at: header.index) == header.term
        }
        guard let through = position.through else { return false }
        return header.index <= min(through, logs.groups[slot].base.index)
    }

    /// Writes bytes that were derived from intact data with the next flush, if the queue has space.
    public func repair(
        _ group: GroupID,
        _ path: String,
        offset: Int,
        with bytes: [UInt8],
        token: UInt64
    ) -> Bool {
        guard let slot = logs.slots[group], logs.end(of: path, group) != nil,
            segments.repairs.count < Self.repairsMax
        else { return false }
        segments.repairs.append(
            PendingRepair(token: token, slot: slot, path: path, offset: offset, bytes: bytes)
        )
        return true
    }

    /// Sets a damaged file aside and starts its replacement with the next flush.
    ///
    /// - Returns: `false` unless the group is in recovery, and so reads its files again afterwards.
    public func replace(
        _ group: GroupID,
        _ path: String,
        by other: String,
        with bytes: [UInt8],
        token: UInt64
    ) -> Bool {
        guard let slot = logs.slots[group], logs.groups[slot].recovery != nil,
            logs.groups[slot].removal == nil,
            segments.repairs.count < Self.repairsMax
        else { return false }
        segments.repairs.append(
            PendingRepair(
                token: token,
                slot: slot,
                path: other,
                offset: 0,
                bytes: bytes,
                replacing: path
            )
        )
        return true
    }

    /// Returns a group with repaired segments to service, unless its tail is damaged too.
    ///
    /// - Returns: The state that startup would have reported, or `nil` if entries are still
    ///   missing.
    public func heal(_ group: GroupID, _ outcome: GroupRecovery.Outcome) -> Recovery.Group? {
        guard let slot = logs.slots[group], logs.groups[slot].recovery != nil,
            logs.groups[slot].install == nil,
            logs.groups[slot].removal == nil
        else { return nil }
        let stub = logs.groups[slot]
        var healed = GroupLog(slot: stub.slot, record: stub.record, hard: stub.hard)
        healed.restore(outcome.segments)
        healed.recordedCommit = stub.recordedCommit
        let needed = max(outcome.segments.committed, stub.hard.segmentEnd)
        if stub.walDamage != nil {
            healed.walDamage = stub.walDamage
            healed.walDamage?.needed = needed
            healed.notedGeneration = stub.notedGeneration
            logs.groups[slot] = healed
            writer.checkEnd(slot)
            return nil
        }
        let isContinued = stub.isEmpty || outcome.segments.last.index == stub.base.index
        let follows = stub.entries.first.map {
            $0.chunk.header.previousChecksum == healed.lastHeader?.checksum ?? 0
        }
        guard isContinued, follows ?? true,
            (stub.isEmpty ? healed.last.index : stub.last.index) >= needed
        else {
            return nil
        }
        var tail: [Chunk] = []
        for position in 0..<stub.entries.count {
            let entry = stub.entries[position]
            healed.append(entry.chunk, generation: entry.generation)
            tail.append(entry.chunk)
        }
        healed.notedGeneration = stub.notedGeneration
        healed.advance(commit: needed)
        logs.groups[slot] = healed
        logs.noteFlushable(slot)
        return LogOpening.describe(healed, tail)
    }
}
