public import WiberBase

/// A write that a log job has made durable.
///
/// Completions are reported in the order of their requests.
public enum LogCompletion: Equatable, Sendable {
    /// The entries of a group up to `through`, as appended with `tag`.
    case log(GroupID, through: LogIndex, tag: Term)
    /// A group's term and vote.
    case hardState(GroupID, term: Term, votedFor: NodeID)
    /// The superblock.
    case superblock
    /// The repair of a group's log, so that the group can return to service.
    case intact(GroupID)
    /// A snapshot that is now the start of a group's log.
    ///
    /// `through` is the last durable entry if the whole old log was discarded. It is `nil` if the
    /// end of the log is unchanged.
    case installed(GroupID, through: EntryID?)
    /// The removal of a group's log, whose files have not been deleted yet.
    case removed(GroupID)
}

/// The pending writes and syncs for the log thread, as data.
///
/// In the steady state a job is one write and one sync of the write-ahead log.
public struct LogJob: Sendable {
    /// The job's serial number, starting at 1.
    public let number: UInt64
    /// The number of entries that the job writes.
    public let entryCount: Int
    /// The size of those entries, in bytes.
    public let byteCount: Int
    let steps: [DiskStep]
    /// The entries of the batch, with the slots of their groups.
    let records: [(slot: LogSlot, id: EntryID)]
    let generation: UInt64
    package let hasBatch: Bool
    /// Slots of damaged logs whose rows the job writes again.
    let marked: [LogSlot]
    /// Slots whose logs are intact after the job.
    let healed: [LogSlot]
    /// Slots whose logs the job replaces with a snapshot.
    let installed: [LogSlot]
    /// The writes that are durable after the job.
    package let completions: [LogCompletion]
    /// The generations of the WAL files that can be reused after the job.
    let released: [UInt64]
    /// The segment files that can be deleted after the job.
    let removals: [String]

    /// Whether the job writes the term and vote of any group.
    package var hasHardState: Bool {
        completions.contains { if case .hardState = $0 { true } else { false } }
    }

    /// Performs the job's writes and syncs, and blocks until they are done.
    ///
    /// - Throws: ``DiskError``. If ``DiskError/isNoSpace`` is set, the same job can run again.
    ///   After any other error the disk's contents are unknown, and the process must exit
    ///   (docs/design/write-ahead-log.md#write-errors).
    public func run(on disk: any Disk) throws(DiskError) {
        for step in steps {
            if Mutant.diskErrorIgnored.isOn {
                try? step.run(on: disk)
                continue
            }
            try step.run(on: disk)
        }
    }
}

/// Background work for the flush thread: segment writes, repairs and file maintenance.
public struct FlushJob: Sendable {
    /// The entries of one group that the job writes to segments.
    struct Part: Sendable {
        var slot: LogSlot
        var through: LogIndex
        var bytes: Int
        var closed: [ClosedSegment]
        var active: ActiveSegment
        var configuration: [UInt8]
    }

    /// The job's serial number, starting at 1.
    public let number: UInt64
    var steps: [DiskStep]
    var parts: [Part]
    /// Whether the job syncs all modified segment files.
    let isSync: Bool
    /// The number of full WAL files, oldest first, that are no longer needed after the job.
    let released: Int
    /// The WAL file that the job creates.
    var prepared: WALFile?
    /// The WAL file whose creation was abandoned because the disk is full.
    var unmade: WALFile?
    /// Files that the job zeroes and deletes early because the disk is full.
    var overwritten: Set<String> = []
    /// The tokens of the repairs that are durable after the job.
    public let repaired: [UInt64]
    /// Slots whose snapshot the job writes.
    let installs: [LogSlot]
    /// Slots of removed replicas for which this is the last flush, and those whose files it
    /// deletes.
    var removals: (ending: [LogSlot], gone: [LogSlot])
    /// The files that the job deletes.
    var removed: [String]
    /// The job's part of a segment compaction.
    var compaction: CompactionStep?
    /// The range that the job overwrites with zeros.
    var overwrite: OverwriteStep?

    /// The size of the entries that the job writes to segments, in bytes.
    public var byteCount: Int { parts.reduce(0) { $0 + $1.bytes } }

    /// Performs the job's writes and syncs, and blocks until they are done.
    ///
    /// It may run concurrently with a ``LogJob``, but not with another flush job.
    ///
    /// - Throws: ``DiskError``, as ``LogJob/run(on:)`` does. Call ``LogStore/renew(_:)`` before a
    ///   retry.
    public func run(on disk: any Disk) throws(DiskError) {
        for step in steps { try step.run(on: disk) }
    }
}
