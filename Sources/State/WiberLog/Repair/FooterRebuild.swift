import WiberBase

/// Rebuilds a closed segment's tables and trailer from its chunks.
///
/// The result is verified against the trailer in memory.
struct FooterRebuild {
    private let trailer: SegmentTrailer
    /// The expected header, or `nil` if the store does not know it.
    private let header: SegmentHeader?
    private let sparseInterval: Int

    init(_ trailer: SegmentTrailer, _ header: SegmentHeader?, sparseInterval: Int) {
        self.trailer = trailer
        self.header = header
        self.sparseInterval = sparseInterval
    }

    /// Verifies all chunks, and returns the footer's damage with the bytes that repair it.
    ///
    /// - Throws: ``LogError/damaged(_:)`` if a chunk or the header must be repaired first.
    func run(_ reader: inout SegmentReader) throws(LogError) -> LogError {
        let header = try intactHeader(&reader)
        let end = Int(trailer.chunksEnd)
        var segment = ActiveSegment(header, directory: "")
        segment.erasedThrough = trailer.erasedThrough  // The chunks do not record this.
        var position = ChunkPosition(header)
        while position.offset < end {
            let chunk = try reader.verify(position, of: trailer.group, withBodies: true)
            segment.add(chunk, sparseInterval: sparseInterval)
            position = position.after(chunk)
        }
        var damage = Damage(path: reader.path, offset: end, what: "the segment tables are damaged")
        if let (bytes, rebuilt) = segment.footer(), rebuilt.isSame(as: trailer) {
            damage.repairAction = reader.repairAction(of: trailer.group, at: end, with: bytes)
        }
        if damage.repairAction == nil, reader.isCompressed {
            // The whole file is rewritten.
            damage.repairAction = .entry(trailer.group, ChunkPosition(header))
        }
        return .damaged([damage])
    }

    /// Reads the file's header, or throws with a repair action if the expected header is known.
    private func intactHeader(_ reader: inout SegmentReader) throws(LogError) -> SegmentHeader {
        do throws(LogError) {
            return try reader.header()
        } catch {
            guard let header else { throw error }
            guard
                let repairAction = reader.repairAction(
                    of: trailer.group,
                    at: 0,
                    with: header.encode()
                )
            else {
                throw error
            }
            throw error.cured(by: repairAction, path: reader.path, offset: 0)
        }
    }
}

extension SegmentReader {
    /// Opens a file, and treats a missing one as empty.
    static func open(_ path: String, on disk: any Disk) throws(LogError) -> SegmentReader {
        do throws(DiskError) {
            return SegmentReader(disk, path, size: try disk.size(path) ?? 0)
        } catch {
            throw .disk(error)
        }
    }
}
