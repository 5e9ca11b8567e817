import WiberBase

/// Truncates a compressed segment by rewriting its first part as an uncompressed file.
///
/// The write-ahead log still has the remaining entries, which are then flushed to the new file.
struct SegmentExpansion: Sendable {
    /// The compressed file.
    let source: String
    /// The header of the uncompressed file.
    let header: SegmentHeader
    /// The size of the uncompressed file.
    let size: Int

    /// The number of bytes that are copied at once.
    private static let pieceLength = 1 << 20

    /// Writes and syncs the new file, and only then deletes the old one, as compaction does.
    func run(on disk: any Disk) throws(DiskError) {
        guard let end = source.lastIndex(of: "/") else { return }
        let directory = String(source[..<end])
        let path = directory + "/" + header.name
        let unfinished = path + SegmentName.unfinished
        var file = SegmentFile(disk, source, size: try disk.size(source) ?? 0)
        if try disk.size(unfinished) != nil { try disk.remove(unfinished) }
        do throws(DiskError) {
            try disk.create(unfinished)
            try disk.write(unfinished, at: 0, header.encode())
            var offset = header.length
            while offset < size {
                let bytes = try piece(&file, offset)
                try disk.write(unfinished, at: offset, bytes)
                offset += bytes.count
            }
        } catch {
            // The incomplete copy must not keep the last free space.
            if error.isNoSpace { try disk.removeIfThere(unfinished) }
            throw error
        }
        try disk.sync(unfinished)
        try disk.rename(unfinished, to: path)
        try disk.syncDirectory(directory)
        try disk.remove(source)
    }

    private func piece(_ file: inout SegmentFile, _ offset: Int) throws(DiskError) -> [UInt8] {
        let count = min(size - offset, Self.pieceLength)
        do throws(LogError) {
            let range = try file.load(at: offset, count: count)
            if range.count == count { return [UInt8](file.buffer[range]) }
        } catch .disk(let error) {
            throw error
        } catch {}
        // Recovery has just verified these bytes.
        throw DiskError(operation: "read", path: source, code: 5, reason: "the file has changed")
    }
}
