public import WiberBase

/// The position and expected identity of a chunk in a segment file.
public struct ChunkPosition: Hashable, Sendable {
    /// The offset in the file, in bytes.
    public var offset: Int
    /// The index of the entry that belongs at this offset.
    public var index: LogIndex
    /// The checksum of the preceding chunk, or `nil` if that chunk was not read.
    public var previousChecksum: UInt32?
    /// The last entry that the file may contain, or `nil` if the store knows where its chunks end.
    public var through: LogIndex?
    let spacing: ChunkSpacing

    init(
        offset: Int,
        index: LogIndex,
        previousChecksum: UInt32? = nil,
        through: LogIndex? = nil,
        spacing: ChunkSpacing
    ) {
        self.offset = offset
        self.index = index
        self.previousChecksum = previousChecksum
        self.through = through
        self.spacing = spacing
    }

    /// The position of a segment's first chunk.
    init(_ header: SegmentHeader, through: LogIndex? = nil) {
        self.init(
            offset: header.length,
            index: header.baseIndex,
            previousChecksum: header.previousChecksum,
            through: through,
            spacing: header.spacing
        )
    }

    init(_ row: SparseRow, _ spacing: ChunkSpacing) {
        self.init(offset: Int(row.offset), index: row.index, spacing: spacing)
    }

    /// The position that follows the chunk at this one.
    func after(_ header: ChunkHeader) -> ChunkPosition {
        ChunkPosition(
            offset: offset + spacing.length(header),
            index: index.next,
            previousChecksum: header.checksum,
            through: through,
            spacing: spacing
        )
    }
}

/// The action that repairs a damaged part of a segment
/// (docs/design/repair.md#repair-from-replicas).
///
/// Uncompacted segments are identical on all replicas, so a peer's copy of an entry fits at the
/// same offset.
public enum RepairAction: Hashable, Sendable {
    /// Fetch the entry at this position from another replica.
    case entry(GroupID, ChunkPosition)
    /// Write these bytes, which were derived from the intact data, at the offset.
    case bytes(GroupID, offset: Int, [UInt8])
    /// Start a new file with these bytes, and fetch its entries from other replicas.
    ///
    /// The damaged file was compacted, so their copies do not fit its offsets.
    case file(GroupID, path: String, [UInt8])
    /// Fetch the start of the log from another replica.
    ///
    /// No local data identifies the entry that precedes the first one.
    case start(GroupID, LogIndex)

    /// The group that owns the segment.
    public var group: GroupID {
        switch self {
        case .entry(let group, _), .bytes(let group, _, _), .file(let group, _, _),
            .start(let group, _):
            group
        }
    }
}

extension LogError {
    /// Attaches a repair action to this error, and treats an unreadable sector as damage.
    func cured(by repairAction: RepairAction, path: String, offset: Int) -> LogError {
        switch self {
        case .disk(let error):
            .damaged([
                Damage(path: path, offset: offset, what: "\(error)", repairAction: repairAction)
            ])
        case .damaged(let list):
            .damaged(
                list.map { damage in
                    Damage(
                        path: damage.path,
                        offset: damage.offset,
                        what: damage.what,
                        repairAction: repairAction
                    )
                }
            )
        case .wrongNode, .unknownFormat, .level: self
        }
    }
}
