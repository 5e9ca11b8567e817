public import WiberBase

/// Records outside the write-ahead log how far that log is durable
/// (docs/design/write-ahead-log.md#durable-mark).
///
/// Without it, a log whose last writes were lost by the disk would look like a shorter, intact
/// log. The file `durable` has three pages, each with one copy of a ``TwoCopyRecord``:
///
///     byte  size  field
///     0     4     magic       "WDM1"
///     4     4     checksum
///     8     8     generation  the sequence of a batch that has been synced
///     16    48    zeros
///
/// A ``MarkJob`` writes and syncs pages 0 and 1 in turn, so a power cut can tear only one of them.
/// The log thread writes page 2 after each batch, without a sync. The highest intact copy counts.
public struct DurableMark: Sendable {
    private struct Record: TwoCopyRecord {
        static let magic: UInt32 = 0x314d_4457
        static let recordSize = 64
        var generation: UInt64

        func encodeFields(into bytes: inout [UInt8]) {}

        static func decodeFields(_ reader: inout ByteReader, generation: UInt64) -> Record {
            Record(generation: generation)
        }
    }

    /// The contents of the file.
    struct Stored {
        /// The sequence in each page, or `nil` if that copy is damaged.
        fileprivate var pages: [UInt64?]

        /// The last batch known to be synced, or `nil` if every copy is damaged.
        var batch: UInt64? { pages.compactMap(\.self).max() }

        /// The damaged copies, provided that another one is intact.
        var badCopies: [Damage] {
            pages.indices.filter { batch != nil && pages[$0] == nil }.map { page in
                let what = "one of three copies of the durable mark is damaged"
                return Damage(path: path, offset: page * Record.pageSize, what: what)
            }
        }

        /// Of the two synced pages, the one that is damaged or older.
        fileprivate var sparePage: Int { pages[0] ?? 0 <= pages[1] ?? 0 ? 0 : 1 }

        /// Reads the file.
        ///
        /// A missing file has no intact copy.
        init(_ disk: any Disk) throws(DiskError) {
            let size = min(try disk.size(path) ?? 0, fileSize)
            let file = size > 0 ? try disk.read(path, at: 0, count: size) : []
            pages = (0...unsyncedPage).map { page in
                file.dropFirst(page * Record.pageSize).withUnsafeBytes { bytes in
                    // No real log reaches this sequence, and a larger one could overflow.
                    (try? Record.decode(bytes).generation).flatMap { $0 < 1 << 62 ? $0 : nil }
                }
            }
        }
    }

    static let path = "durable"
    /// The shortest time between two syncs of the mark.
    static let interval = Instant.Span.milliseconds(40)
    private static let unsyncedPage = 2
    private static let fileSize = 3 * Record.pageSize

    /// The last synced batch that has entries or changes the state of a group.
    public private(set) var batch: UInt64
    /// A lower bound for the batch that the synced mark names.
    public private(set) var syncedBatch: UInt64
    /// The batch that the last job recorded.
    private var recorded: UInt64
    private var nextPage: Int
    private var nextJobAt = Instant.zero

    /// Records a batch that is already synced, and replaces any damaged copy.
    ///
    /// This blocks, and runs at the start of a process.
    init(starting batch: UInt64, on disk: any Disk) throws(DiskError) {
        let stored = try Stored(disk)
        var steps: [DiskStep] = []
        if stored.batch == nil {
            steps = [.createZeroed(path: Self.path, size: Self.fileSize), .syncDirectory(path: "")]
        }
        // The other page must be durable before this one changes.
        steps += [.sync(path: Self.path), Self.step(after: batch)]
        steps += Self.syncedSteps(batch, page: stored.sparePage)
        let other = 1 - stored.sparePage
        if stored.pages[other] == nil { steps += Self.syncedSteps(batch, page: other) }
        nextPage = other
        for step in steps { try step.run(on: disk) }
        self.batch = batch
        syncedBatch = batch
        recorded = batch
    }

    /// The write that follows the sync of a batch.
    static func step(after batch: UInt64) -> DiskStep { write(batch, page: unsyncedPage) }

    mutating func advance(to batch: UInt64) { self.batch = batch }

    private var isJobRunning: Bool { recorded != syncedBatch }

    /// The time at which ``nextJob(at:)`` returns a job, or `distantFuture` if none is needed.
    public var deadline: Instant { recorded == batch || isJobRunning ? .distantFuture : nextJobAt }

    /// The job to run now, if any.
    ///
    /// Call ``completeJob()`` after it has run.
    public mutating func nextJob(at now: Instant) -> MarkJob? {
        guard deadline <= now else { return nil }
        defer { nextPage = 1 - nextPage }
        recorded = batch
        nextJobAt = now + Self.interval
        return MarkJob(steps: Self.syncedSteps(batch, page: nextPage))
    }

    /// Notes that the last job has succeeded.
    public mutating func completeJob() { syncedBatch = recorded }

    private static func syncedSteps(_ batch: UInt64, page: Int) -> [DiskStep] {
        [write(batch, page: page), .sync(path: path)]
    }

    private static func write(_ batch: UInt64, page: Int) -> DiskStep {
        .write(
            path: path,
            offset: page * Record.pageSize,
            bytes: Record(generation: batch).encode()
        )
    }
}

/// Writes and syncs the ``DurableMark``.
///
/// It needs a thread of its own. On the log thread it would delay acknowledgements, and on the
/// flush thread it could wait for seconds.
public struct MarkJob: Sendable {
    let steps: [DiskStep]

    /// Runs the job, concurrently with any ``LogJob`` or ``FlushJob``.
    ///
    /// - Throws: ``DiskError``, to be handled as for ``LogJob/run(on:)``.
    public func run(on disk: any Disk) throws(DiskError) {
        for step in steps { try step.run(on: disk) }
    }
}
