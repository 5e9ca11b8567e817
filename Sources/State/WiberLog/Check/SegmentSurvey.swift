import WiberBase

/// Lists the damaged chunks of a segment, for reports only.
///
/// After a damaged chunk, the survey continues at that chunk's claimed end if the next entry is
/// there. Otherwise it continues at the next row of the sparse index, if the index is intact.
struct SegmentSurvey {
    private let disk: any Disk
    private let path: String
    private let group: GroupID
    /// The first entry that the write-ahead log has.
    private let limit: LogIndex?

    init(_ disk: any Disk, _ path: String, _ group: GroupID, limit: LogIndex? = nil) {
        self.disk = disk
        self.path = path
        self.group = group
        self.limit = limit
    }

    func run() throws(LogError) -> [Damage] {
        var reader = try SegmentReader.open(path, on: disk)
        var position: ChunkPosition
        do throws(LogError) {
            position = ChunkPosition(try reader.header())
        } catch .damaged {
            return []  // Recovery has already reported it.
        }
        let trailer = try reader.trailer()
        let rows = try sparse(trailer, &reader)
        let end = trailer.map { Int($0.chunksEnd) } ?? reader.size
        var damages: [Damage] = []
        while position.offset < end, limit.map({ position.index < $0 }) ?? true {
            do throws(LogError) {
                position = position.after(try reader.verify(position, of: group, withBodies: true))
            } catch .damaged(let list) {
                damages += list
                guard let next = try after(position, rows, &reader) else { break }
                position = next
            }
        }
        return damages
    }

    private func sparse(
        _ trailer: SegmentTrailer?,
        _ reader: inout SegmentReader
    ) throws(LogError) -> [SparseRow] {
        guard let trailer else { return [] }
        do throws(LogError) {
            return try reader.tables(trailer).sparse
        } catch .damaged {
            return []
        }
    }

    private func after(
        _ position: ChunkPosition,
        _ rows: [SparseRow],
        _ reader: inout SegmentReader
    ) throws(LogError) -> ChunkPosition? {
        if let length = reader.claimedLength(at: position.offset) {
            let next = ChunkPosition(
                offset: position.offset + length,
                index: position.index.next,
                spacing: position.spacing
            )
            do throws(LogError) {
                _ = try reader.verify(next, of: group, withBodies: false)
                return next
            } catch .damaged {}  // The length is corrupt, or the next chunk is damaged too.
        }
        return rows.first { $0.index > position.index }.map { ChunkPosition($0, position.spacing) }
    }
}
