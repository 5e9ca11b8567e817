/// Computes the log's disk usage without system calls.
///
/// A file counts from when its creation is planned until it is deleted, so the figure is an upper
/// bound. It excludes the files of damaged groups and the files that a previous process was about
/// to delete. It also excludes quarantine, subject summaries, `logs/` and the small metadata files.
extension LogStatistics {
    /// Fills in the file sizes.
    mutating func measure(_ store: LogStore) {
        walBytes =
            store.writer.wal.byteCount
            + (store.writer.isPreparing ? store.logs.options.walFileSize : 0)
        walFreeBytes = store.writer.wal.free.reduce(0) { $0 + $1.size }
        let others = store.segments.leaving.byteCount + (store.segments.compaction?.byteCount ?? 0)
        segmentBytes = store.logs.groups.reduce(others) { $0 + $1.segmentBytes }
        for group in store.logs.groups {
            for segment in group.closed where segment.header.isCompressed {
                compressedSegments += 1
                compressedBytes += segment.size
                expandedBytes += segment.trailer.fileSize
            }
        }
    }
}

/// The sizes of the files that await deletion.
struct LeavingFiles: Sendable {
    private var sizes: [String: Int] = [:]
    private(set) var byteCount = 0

    mutating func add(_ segments: some Sequence<ClosedSegment>) {
        for segment in segments { add(segment.path, segment.size) }
    }

    mutating func add(_ path: String, _ size: Int) {
        remove([path])
        sizes[path] = size
        byteCount += size
    }

    func size(of path: String) -> Int { sizes[path] ?? 0 }

    mutating func remove(_ paths: [String]) {
        for path in paths { byteCount -= sizes.removeValue(forKey: path) ?? 0 }
    }
}

extension GroupLog {
    /// The size of the group's segments and checkpoint, including those left by a removed replica.
    var segmentBytes: Int {
        closed.reduce(unlistedBytes + (active?.end ?? 0)) { $0 + $1.size }
    }
}

extension WriteAheadLog {
    /// The size of all WAL files, including free ones.
    var byteCount: Int {
        let files = [active.file] + full.map(\.file) + releasing.map(\.file) + free + overwriting
        return files.reduce(0) { $0 + $1.size }
    }
}
