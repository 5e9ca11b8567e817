public import WiberBase

/// Repaired bytes that wait to be written to a segment file.
struct PendingRepair: Sendable {
    var token: UInt64
    var slot: Int
    var path: String
    var offset: Int
    var bytes: [UInt8]
    /// The damaged file to set aside first.
    var replacing: String?
    /// Whether the bytes are entries to keep in quarantine.
    ///
    /// `offset` is then their first index.
    var isQuarantineOnly = false

    var steps: [DiskStep] {
        if isQuarantineOnly { return [.quarantineBytes(path: path, offset: offset, bytes)] }
        let steps = Self.steps(path: path, offset: offset, bytes: bytes)
        guard let replacing else { return steps }
        return [.setAside(path: replacing)] + steps
    }

    /// Quarantines the old bytes, then writes and syncs the new ones, in a new file if needed.
    static func steps(path: String, offset: Int, bytes: [UInt8]) -> [DiskStep] {
        var steps: [DiskStep] = [.quarantine(path: path, offset: offset, count: bytes.count)]
        steps += offset == 0 ? creation(of: path) : [.create(path: path)]
        steps.append(.write(path: path, offset: offset, bytes: bytes))
        let end = offset + bytes.count
        if SegmentTrailer.isAtEnd(of: bytes, fileSize: end) {
            steps.append(.truncate(path: path, size: end))
        }
        return steps + [.sync(path: path)]
    }

    /// Creates a file that may be missing, together with its directories.
    ///
    /// The name must be durable before the header is written. A restarted process appends after any
    /// header that it finds, even if the name is only in the page cache
    /// (docs/invariants.md, "Page cache").
    private static func creation(of path: String) -> [DiskStep] {
        var directories: [String] = []
        var directory = DiskStep.directory(of: path)
        while !directory.isEmpty {
            directories.append(directory)
            directory = DiskStep.directory(of: directory)
        }
        return directories.reversed().map(DiskStep.makeDirectory) + [.create(path: path)]
            + (directories + [""]).map(DiskStep.syncDirectory)
    }
}

extension LogStore {
    /// The maximum number of repairs that can wait for the flush thread.
    public static let repairsMax = 64

    /// The number of repairs that wait for the flush thread.
    public var repairCount: Int { repairs.count }

    /// The highest commit index that the store has been given for a group.
    public func commitIndex(_ group: GroupID) -> LogIndex {
        slots[group].map { groups[$0].commit } ?? .zero
    }

    /// Whether the damaged file is still part of its group's log.
    public func holds(_ damage: Damage) -> Bool {
        damage.repairAction.map { end(of: damage.path, $0.group) != nil } ?? false
    }

    /// Writes entries from another replica over the damaged ones with the next flush.
    ///
    /// The entries must be consecutive from `position` on. Each must match this log by its term and
    /// by the checksum of its predecessor. Extra entries overwrite intact ones with the same bytes.
    ///
    /// - Returns: `false` if no entry matches, the file is compacted, or too many repairs wait.
    public mutating func repair(
        _ group: GroupID,
        _ path: String,
        at position: ChunkPosition,
        with chunks: [Chunk],
        token: UInt64
    ) -> Bool {
        guard let slot = slots[group], let end = end(of: path, group),
            repairs.count < Self.repairsMax, !Self.isCompacted(path)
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
        repairs.append(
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
    private func isKnown(_ header: ChunkHeader, _ slot: Int, _ position: ChunkPosition) -> Bool {
        guard groups[slot].recovery != nil else {
            return groups[slot].term(at: header.index) == header.term
        }
        guard let through = position.through else { return false }
        return header.index <= min(through, groups[slot].base.index)
    }

    /// Writes bytes that were derived from intact data with the next flush, if the queue has space.
    public mutating func repair(
        _ group: GroupID,
        _ path: String,
        offset: Int,
        with bytes: [UInt8],
        token: UInt64
    ) -> Bool {
        guard let slot = slots[group], end(of: path, group) != nil,
            repairs.count < Self.repairsMax
        else { return false }
        repairs.append(
            PendingRepair(token: token, slot: slot, path: path, offset: offset, bytes: bytes)
        )
        return true
    }

    /// Sets a damaged file aside and starts its replacement with the next flush.
    ///
    /// - Returns: `false` unless the group is in recovery, and so reads its files again afterwards.
    public mutating func replace(
        _ group: GroupID,
        _ path: String,
        by other: String,
        with bytes: [UInt8],
        token: UInt64
    ) -> Bool {
        guard let slot = slots[group], groups[slot].recovery != nil, groups[slot].removal == nil,
            repairs.count < Self.repairsMax
        else { return false }
        repairs.append(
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

    /// Whether a file was compacted, so that the entries of other replicas do not fit its offsets.
    public static func isCompacted(_ path: String) -> Bool {
        SegmentName(path: path).map { $0.generation > 0 } ?? false
    }

    /// Takes the repairs for one flush, and counts those of trimmed files as done.
    mutating func takeRepairs() -> (steps: [DiskStep], tokens: [UInt64]) {
        var steps: [DiskStep] = []
        var tokens: [UInt64] = []
        var bytes = 0
        while bytes < options.flushTarget, let repair = repairs.popFirst() {
            tokens.append(repair.token)
            let group = groups[repair.slot].id
            guard repair.isQuarantineOnly || end(of: repair.path, group) != nil else { continue }
            steps += repair.steps
            bytes += repair.bytes.count
        }
        return (steps, tokens)
    }

    /// The offset at which a segment's chunks end, or `nil` if the group has no such file.
    private func end(of path: String, _ group: GroupID) -> Int? {
        guard let slot = slots[group], groups[slot].removal == nil else { return nil }
        if groups[slot].recovery != nil {
            return path.hasPrefix(groups[slot].directory + "/") ? .max : nil
        }
        if let active = groups[slot].active, active.path == path { return active.end }
        guard let segment = groups[slot].closed.first(where: { $0.path == path }) else {
            return nil
        }
        return Int(segment.trailer.chunksEnd)
    }
}
