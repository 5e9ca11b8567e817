public import WiberBase
public import WiberLog
public import WiberSubject

/// Disk work on index files, as data.
public enum IndexJob: Sendable {
    /// Answers queries.
    ///
    /// A query of one subject takes microseconds, and a walk up to a few milliseconds.
    case lookup([IndexLookup])
    /// Adds rows to the file of a writing pass; about 1 MiB at a time is best.
    ///
    /// The rows must be in the file's range, and follow all earlier ones. A subject may continue
    /// from the previous batch. `last` is the last applied entry whose removals the rows reflect.
    case write(IndexPass, SubjectRows, last: EntryID)
    /// Performs the next step of a pass, after which a writing pass takes no more rows.
    case step(IndexPass)
    /// Durably overwrites a part of a file with zeros, and deletes the file after its last part.
    ///
    /// Start at offset 0. A job can be repeated, and a missing file counts as deleted.
    case zero(path: String, from: Int)

    /// The outcome of a job.
    public enum Result: Sendable {
        /// The outcome of each lookup, in order.
        case answered([Swift.Result<IndexAnswer, IndexDamage>])
        /// The pass is ready for its next job.
        case advanced
        /// The pass has ended, and its file is durable; only a verification has no filter.
        case finished(IndexFile, IndexFilter?)
        /// The file has more to overwrite, from this offset on.
        case zeroed(upTo: Int)
        /// The file is deleted.
        case removed
        /// The pass has ended, because one of its inputs or its output is damaged or missing.
        case damaged(path: String)
        /// The disk is full, which ends a pass.
        case noSpace
    }

    private static let zeroBytes = 1 << 20

    /// Whether the job only reads, and a request waits for it.
    public var isLookup: Bool { if case .lookup = self { true } else { false } }

    /// Performs the job, and blocks until it is done.
    ///
    /// - Throws: `DiskError` if a write fails for another reason than a full disk. The process
    ///   must then exit (docs/design/write-ahead-log.md#write-errors).
    public func run(on disk: any Disk) throws(DiskError) -> Result {
        do throws(DiskError) {
            switch self {
            case .lookup(let lookups): return .answered(lookups.map { Self.answer($0, on: disk) })
            case .write(let pass, let rows, let last): return try pass.write(rows, last, on: disk)
            case .step(let pass): return try pass.step(on: disk)
            case .zero(let path, let offset): return try Self.zero(path, from: offset, on: disk)
            }
        } catch {
            guard error.isNoSpace else { throw error }
            return .noSpace
        }
    }

    private static func answer(
        _ lookup: IndexLookup,
        on disk: any Disk
    ) -> Swift.Result<IndexAnswer, IndexDamage> {
        Swift.Result { () throws(IndexDamage) in try lookup.answer(on: disk) }
    }

    private static func zero(
        _ path: String,
        from offset: Int,
        on disk: any Disk
    ) throws(DiskError) -> Result {
        guard let size = try disk.size(path) else { return .removed }
        // The header goes first, so that no start adopts a file that is partly overwritten.
        let end = min(size, offset == 0 ? IndexFile.headerSize : offset + zeroBytes)
        try disk.write(path, at: offset, [UInt8](repeating: 0, count: max(0, end - offset)))
        try disk.sync(path)
        guard end == size else { return .zeroed(upTo: end) }
        try disk.remove(path)
        try disk.syncDirectory(IndexFile.directory)
        return .removed
    }
}
