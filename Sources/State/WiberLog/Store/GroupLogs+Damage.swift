public import WiberBase

/// Describes the damage that a repair must fix.
extension GroupLogs {
    /// The groups that are out of service for a repair or a snapshot, in ascending order.
    public var impairedGroups: [GroupID] {
        groups.filter { $0.isImpaired && $0.removal == nil }.map(\.id).sorted()
    }

    /// Whether a group is out of service because of a repair, a snapshot or its removal.
    public func isImpaired(_ group: GroupID) -> Bool {
        slots[group].map { groups[$0].isImpaired } ?? false
    }

    /// The job that reads a group's damaged segments again, or `nil` if they are intact.
    public func recovery(of group: GroupID) -> GroupRecovery? {
        slots[group].flatMap { groups[$0].recovery }
    }

    /// The replicas whose committed entries the current leader contradicts.
    ///
    /// Takes O(groups) time.
    public var divergences: [Divergence] { groups.compactMap(\.currentDivergence) }

    /// The committed entries of one group that its current leader contradicts, or `nil`.
    public func divergence(of group: GroupID) -> Divergence? {
        slots[group].flatMap { groups[$0].currentDivergence }
    }

    /// The highest commit index that the store has been given for a group.
    public func commitIndex(_ group: GroupID) -> LogIndex {
        slots[group].map { groups[$0].commit } ?? .zero
    }

    /// Whether the damaged file is still part of its group's log.
    public func holds(_ damage: Damage) -> Bool {
        damage.repairAction.map { end(of: damage.path, $0.group) != nil } ?? false
    }

    /// Whether a file was compacted, so that the entries of other replicas do not fit its offsets.
    public static func isCompacted(_ path: String) -> Bool {
        SegmentName(path: path).map { $0.generation > 0 } ?? false
    }

    /// The offset at which a segment's chunks end, or `nil` if the group has no such file.
    func end(of path: String, _ group: GroupID) -> Int? {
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

    /// The groups with intact segments and damage in the write-ahead log, in ascending order.
    public var groupsWithWALDamage: [GroupID] {
        groups.filter { $0.walDamage != nil && $0.recovery == nil }.map(\.id).sorted()
    }

    /// Whether the group may have lost unknown entries (docs/design/repair.md#suspect-logs).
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

    /// The state that startup would report for a repaired group, or `nil` if it is still damaged.
    public func describe(_ group: GroupID) -> Recovery.Group? {
        guard let slot = slots[group], groups[slot].walDamage == nil, groups[slot].recovery == nil
        else { return nil }
        let log = groups[slot]
        let tail = (0..<log.entries.count).map { log.entries[$0].chunk }
        return LogOpening.describe(log, tail)
    }

    func unlistedPlan(
        _ log: GroupLog,
        from index: LogIndex,
        _ byteBudget: Int
    ) -> ReadPlan {
        ReadPlan(
            path: log.directory,
            group: log.id,
            start: .index(index),
            byteBudget: byteBudget,
            position: nil,
            trailer: nil,
            end: .max,
            sparseInterval: options.sparseInterval
        )
    }
}
