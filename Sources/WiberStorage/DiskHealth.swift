import WiberBase
import WiberLog
package import WiberShard

/// When what the data directory holds was last counted.
struct DiskUsage {
    var at = Instant.zero
    /// The files, and what waits to be in one.
    var bytes: UInt64 = 0
    /// What the log had been given then.
    var appended: UInt64 = 0
}

/// Tracks whether the disk is full, over its quota or hung.
///
/// A node holds no more than it is told: near its quota it is as with a full disk.
///
/// What is under way needs room, too: a part of the quota is kept for it. What other nodes lead is
/// still followed, as long as the disk has room.
///
/// A full disk stores nothing new: publishes are refused, other replicas lead if they can, reading
/// goes on, and so does everything once there is room (docs/invariants.md, "Write errors").
package final class DiskHealth {
    private let shard: ShardContext
    private let log: LogScheduler
    unowned var delegate: (any StorageDelegate)?

    /// `nil` while the disk has room.
    package private(set) var fullDisk: FullDisk?
    /// What was last said of the file system, in bytes.
    package private(set) var diskSpace: (free: UInt64, size: UInt64)?
    private var diskUsage = DiskUsage()

    init(_ lower: StorageDependencies, _ log: LogScheduler) {
        shard = lower.shard
        self.log = log
    }

    package var isStalled: Bool { fullDisk != nil || log.isLogJobOverdue }

    /// The time between two counts, at least and at most.
    private static let usagePause = Instant.Span.milliseconds(100)

    private static let usageAge = Instant.Span.seconds(1)

    /// How much of a quota is kept for what is under way, in bytes.
    private static func quotaMargin(_ quota: UInt64) -> UInt64 { min(128 << 20, quota / 4) }

    /// Looks how far the quota is used up; what was appended since the last count may all be new files.
    package func checkQuota() {
        guard let quota = shard.configuration.diskQuota, diskUsage.at + Self.usagePause <= shard.now
        else {
            return
        }
        let margin = Self.quotaMargin(quota)
        let most = quota - margin
        let isWaiting = fullDisk?.waiting.contains(.quota) ?? false
        let grown = diskUsage.bytes &+ (self.log.store.appendedBytes &- diskUsage.appended)
        let isOld = diskUsage.at + Self.usageAge <= shard.now
        guard isWaiting || isOld || grown > most else { return }
        let log = self.log.store.statistics
        // Files of the write-ahead log that wait to be used again have room for what comes.
        let held = log.fileBytes - log.walFreeBytes
        diskUsage = DiskUsage(
            at: shard.now,
            bytes: UInt64(clamping: held) &+ UInt64(clamping: log.memtableBytes),
            appended: self.log.store.appendedBytes
        )
        if diskUsage.bytes > most {
            jobBlocked(.quota, "disk_quota")
        } else if most - diskUsage.bytes >= margin / 4 {
            jobSucceeded(.quota)
        }
    }

    /// A job met a full disk; the host runs it again until it succeeds.
    package func jobBlocked(_ job: DiskJob, _ path: String) {
        if job == .flush { log.store.flushMetFullDisk() }
        if fullDisk == nil || job == .hung { shard.trace(.error, job.alarm, [("file", path)]) }
        guard fullDisk == nil else {
            fullDisk?.waiting.insert(job)
            return
        }
        fullDisk = FullDisk(path: path, since: shard.now, waiting: [job])
        delegate?.diskBecameFull()
    }

    /// The reserve below which publishes are refused, in bytes.
    private var diskReserve: UInt64 {
        shard.configuration.diskReserve ?? min(256 << 20, (diskSpace?.size ?? 0) / 20)
    }

    /// Looks whether enough is free; once it was too little, a quarter more must be.
    package func diskSpace(_ free: UInt64, of size: UInt64) {
        diskSpace = (free, size)
        let reserve = diskReserve
        if free < reserve {
            jobBlocked(.reserve, "the data directory")
        } else if free - reserve >= reserve / 4 {
            jobSucceeded(.reserve)
        }
    }

    /// A job has run, so that there was room for what it needed.
    package func jobSucceeded(_ job: DiskJob) {
        guard var disk = fullDisk, disk.waiting.remove(job) != nil else { return }
        fullDisk = disk.waiting.isEmpty ? nil : disk
        delegate?.blockedDiskJobSucceeded()
        guard fullDisk == nil else { return }
        let seconds = shard.now.since(disk.since).nanoseconds / 1_000_000_000
        let text: StaticString = job == .hung ? "disk responds again" : "disk space available again"
        shard.trace(.info, text, [("after_seconds", "\(seconds)")])
        delegate?.diskRecovered()
    }

    /// What clients are told.
    package var refusalText: String {
        fullDisk?.refusal(shard.configuration, reserve: diskReserve) ?? ""
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_disk_full",
                "1 while publishes are refused because the disk is full, nearly full or hung.",
                fullDisk == nil ? 0 : 1
            ),
            .gauge(
                "wiber_disk_free_bytes",
                "Free space on the file system of the data directory, in bytes.",
                diskSpace?.free ?? 0
            ),
            .gauge(
                "wiber_disk_reserve_bytes",
                "Free space below which publishes are refused, in bytes.",
                diskReserve
            ),
            .gauge(
                "wiber_disk_quota_bytes",
                "Maximum size of the data directory, in bytes. 0 means no limit.",
                shard.configuration.diskQuota ?? 0
            ),
        ]
    }
}

extension DiskJob {
    /// The log line when this makes the node refuse publishes.
    fileprivate var alarm: StaticString {
        switch self {
        case .reserve: "disk nearly full; refusing publishes"
        case .quota: "disk quota reached; refusing publishes"
        case .log, .flush: "disk full; refusing publishes"
        case .hung: "disk not responding; refusing publishes"
        }
    }
}
