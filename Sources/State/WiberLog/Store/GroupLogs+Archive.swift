public import WiberBase

/// The oldest closed segments of a tiered topic, which exceed its local limits.
public struct SurplusSegments: Sendable {
    /// The last entry of the segments.
    public let lastIndex: LogIndex
    /// The sequence after their last message.
    public let nextSequence: Sequence
    /// Their size on disk, in bytes.
    public let size: Int
}

extension GroupLogs {
    /// Returns the size of a group's segments on disk, in bytes.
    public func segmentBytes(_ group: GroupID) -> Int {
        guard let slot = slots[group] else { return 0 }
        return groups[slot].closed.reduce(groups[slot].active?.end ?? 0) { $0 + $1.size }
    }

    /// Returns the size of a group's segments, and of its entries that are only in the WAL, in bytes.
    public func storedBytes(_ group: GroupID) -> Int {
        segmentBytes(group) + (slots[group].map { groups[$0].unflushedBytes } ?? 0)
    }

    /// Returns the size of a group's checkpoint of deleted messages, in bytes.
    public func checkpointBytes(_ group: GroupID) -> Int {
        slots[group].map { groups[$0].unlistedBytes } ?? 0
    }

    /// Returns the size of a group's closed segments that have entries from `index` on, in bytes.
    public func closedBytes(_ group: GroupID, from index: LogIndex) -> Int {
        guard let slot = slots[group] else { return 0 }
        var total = 0
        for segment in groups[slot].closed.reversed() {
            guard segment.trailer.lastIndex >= index else { break }
            total += segment.size
        }
        return total
    }

    /// Returns the segments that end before `time`, or without which the rest fits `maxBytes`.
    public func surplus(_ group: GroupID, maxBytes: Int, before time: Timestamp) -> SurplusSegments?
    {
        guard let slot = slots[group], !groups[slot].isImpaired else { return nil }
        let total = segmentBytes(group)
        var surplus: SurplusSegments?
        for segment in groups[slot].closed {
            let size = surplus?.size ?? 0
            guard total - size > maxBytes || segment.trailer.lastTime < time else { break }
            surplus = SurplusSegments(
                lastIndex: segment.trailer.lastIndex,
                nextSequence: segment.trailer.nextSequence,
                size: size + segment.size
            )
        }
        return surplus
    }

    /// Returns the index of a group's last committed archive entry, if its log has one.
    public func lastArchiveEntry(_ group: GroupID) -> LogIndex? {
        guard let slot = slots[group] else { return nil }
        // Recovery cuts the segments where the write-ahead log starts, also before committed entries.
        let (entries, commit) = (groups[slot].entries, groups[slot].commit)
        for position in (0..<entries.count).reversed() {
            let header = entries[position].chunk.header
            if header.kind == .archive, header.index <= commit { return header.index }
        }
        if let active = groups[slot].active, active.lastArchive > 0 {
            return LogIndex(active.header.baseIndex.rawValue &+ UInt64(active.lastArchive) &- 1)
        }
        return groups[slot].closed.last { $0.trailer.lastArchive > 0 }.map {
            LogIndex($0.trailer.baseIndex.rawValue &+ UInt64($0.trailer.lastArchive) &- 1)
        }
    }
}
