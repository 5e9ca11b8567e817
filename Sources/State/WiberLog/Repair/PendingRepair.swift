import WiberBase

/// Repaired bytes that wait to be written to a segment file.
struct PendingRepair: Sendable {
    var token: UInt64
    var slot: LogSlot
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
    /// (docs/design/write-ahead-log.md#page-cache).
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
