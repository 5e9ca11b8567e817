public import WiberBase
public import WiberLog
public import WiberTopic

/// Disk work on the files of message IDs, as data.
public enum IDJob: Sendable {
    /// Looks up digests, each in its own files, newest file first.
    case lookup([(digest: Digest128, files: [IDFile])])
    /// Performs the next step of a pass.
    case step(IDPass)
    /// Deletes files, if they exist.
    case remove([String])

    /// The outcome of a job.
    public enum Result: Sendable {
        /// The newest record of each digest of a lookup, in order, or `nil` if it has none.
        case found([IDRecord?])
        /// The pass after its step, and the hashes of the IDs that the step has passed.
        case advanced(IDPass, hashes: [UInt64])
        /// The files are deleted.
        case removed
        /// A file is damaged or missing.
        case damaged(path: String)
        /// The disk is full.
        case noSpace
    }

    /// Whether the job only reads, and a publish waits for it.
    public var isLookup: Bool { if case .lookup = self { true } else { false } }

    /// Performs the job, and blocks until it is done.
    ///
    /// - Throws: ``DiskError`` if a write fails for another reason than a full disk. The process
    ///   must then exit (docs/design/write-ahead-log.md#write-errors).
    public func run(on disk: any Disk) throws(DiskError) -> Result {
        do throws(DiskError) {
            switch self {
            case .lookup(let queries): return Self.lookUp(queries, on: disk)
            case .step(let pass): return try pass.step(on: disk)
            case .remove(let paths):
                for path in paths where try disk.size(path) != nil { try disk.remove(path) }
                return .removed
            }
        } catch {
            guard error.isNoSpace else { throw error }
            return .noSpace
        }
    }

    private static func lookUp(
        _ queries: [(digest: Digest128, files: [IDFile])],
        on disk: any Disk
    ) -> Result {
        var records: [IDRecord?] = []
        for (digest, files) in queries {
            var newest: IDRecord?
            for file in files where newest == nil {
                let page = digest.hash(seed: file.seed).scaled(to: file.pageCount)
                let isIntact = IDPage.forEachRecord(in: page..<(page + 1), of: file, on: disk) {
                    if $0.digest == digest, $0.time >= newest?.time ?? .zero { newest = $0 }
                }
                guard isIntact else { return .damaged(path: file.path) }
            }
            records.append(newest)
        }
        return .found(records)
    }
}
