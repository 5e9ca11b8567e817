import WiberBase
public import WiberLog
import WiberRaft
import WiberWire

/// A disk without room, from the first job that met it until each such job has run.
struct FullDisk {
    /// The file that could not be made or grow.
    let path: String
    let since: Instant
    /// What waits for room; never empty.
    var waiting: Set<DiskJob>

    /// Whether everything can still be written.
    var isOnlyLow: Bool { waiting.isSubset(of: [.reserve, .quota]) }
    /// Whether the write-ahead log takes entries: what they remove gives room, also to flushes.
    var isLogOpen: Bool { !waiting.contains(.log) }
    /// Whether only the quota is what keeps publishes out.
    var isQuota: Bool { waiting == [.quota] }
    /// Whether a call on the disk does not return.
    var isHung: Bool { waiting.contains(.hung) }
    /// Whether disk space or the quota is used up.
    var lacksSpace: Bool { waiting != [.hung] }

    /// The reason that health checks give.
    var summary: String {
        if isHung { return "the disk is not responding: publishes are refused" }
        let cause =
            isQuota
            ? "the disk quota is reached"
            : "the disk is \(isOnlyLow ? "nearly full" : "full") (\(path))"
        return cause + ": reads work, but publishes are refused"
    }

    /// The reason that a publisher gets.
    ///
    /// `reserve` is in bytes.
    func refusal(_ configuration: NodeConfiguration, reserve: UInt64) -> String {
        let node = configuration.nodeName
        var cause = "The disk of node \(node) is full"
        var remedy = "free disk space on that node"
        if isHung {
            cause = "The disk of node \(node) is not responding"
            remedy = "check the disk of that node"
        } else if isQuota {
            let quota = configuration.diskQuota ?? 0
            cause = "Node \(node) has nearly reached its disk_quota of \(quota) bytes"
            remedy = "delete or purge topics on that node, or raise the quota"
        } else if isOnlyLow {
            cause = "Node \(node) has less than \(reserve) bytes free (disk_reserve)"
        }
        return "\(cause), and no other node can take over. The message was not stored. To resume"
            + " publishing, \(remedy)."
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

/// A full disk stores nothing new: publishes are refused, other replicas lead if they can, reading
/// goes on, and so does everything once there is room (docs/invariants.md, "Write errors").
extension ShardCore {
    /// How long a write may take before others shall lead.
    private static let hangMax = Instant.Span.seconds(2)

    /// A job met a full disk; the host runs it again until it succeeds.
    func diskFull(_ job: DiskJob, _ path: String) {
        if job == .flush { store.flushMetFullDisk() }
        if fullDisk == nil || job == .hung { trace(.error, job.alarm, [("file", path)]) }
        guard fullDisk == nil else {
            fullDisk?.waiting.insert(job)
            return
        }
        fullDisk = FullDisk(path: path, since: time.now, waiting: [job])
        nextBeat = time.now  // The others shall not hand leadership over to this node.
        nextHandover = time.now
        // What was admitted must not wait for the log thread: followers may commit it.
        for slot in groups.indices {
            seal(slot)
            markDirty(slot)
        }
        handOver()
    }

    /// What to run in the place of a flush that met a full disk, each time before it is tried again: it
    /// removes first what can go by now.
    public func renew(_ job: FlushJob) -> FlushJob { store.renew(job) }

    /// The reserve below which publishes are refused, in bytes.
    var diskReserve: UInt64 {
        configuration.diskReserve ?? min(256 << 20, (diskSpace?.size ?? 0) / 20)
    }

    /// Looks whether enough is free; once it was too little, a quarter more must be.
    func diskSpace(_ free: UInt64, of size: UInt64) {
        diskSpace = (free, size)
        let reserve = diskReserve
        if free < reserve {
            diskFull(.reserve, "the data directory")
        } else if free - reserve >= reserve / 4 {
            diskWorked(.reserve)
        }
    }

    /// A job has run, so that there was room for what it needed.
    func diskWorked(_ job: DiskJob) {
        guard var disk = fullDisk, disk.waiting.remove(job) != nil else { return }
        fullDisk = disk.waiting.isEmpty ? nil : disk
        // What waits for this node to decide may go on, although it may still take no publishes.
        mustDecideMeta = true
        markDirty(ShardCore.metaSlot)
        guard fullDisk == nil else { return }
        let seconds = time.now.since(disk.since).nanoseconds / 1_000_000_000
        let text: StaticString = job == .hung ? "disk responds again" : "disk space available again"
        trace(.info, text, [("after_seconds", "\(seconds)")])
        nextBeat = time.now
        for slot in groups.indices { markDirty(slot) }
    }

    /// Lets others lead what this node leads, if its disk is full or has not answered for long; tried
    /// again only while some could.
    func handOver() {
        let isHung = hasLogJob && time.now.since(logJobSince) > Self.hangMax
        guard fullDisk != nil || isHung, nextHandover <= time.now else { return }
        nextHandover = time.now + .seconds(2)
        for slot in groups.indices where groups[slot].isLeader && canOthersLead(slot) {
            step(slot, .transfer(to: nil))
        }
    }

    /// Whether a majority is well without this node, whose vote may have to wait for room.
    func canOthersLead(_ slot: Int) -> Bool {
        // Between equally slow disks, leadership would otherwise change hands all the time.
        let span = Instant.Span.seconds(fullDisk == nil ? 5 : 0)
        return groups[slot].raft?.configuration.isQuorum { node in
            guard let place = place(of: node), peers[place].health == .alive else { return false }
            return !liveness.wasDiskStalled(node, within: span, at: time.now)
        } ?? false
    }

    /// Whether publishes to a group are refused here and now, and not about to be led elsewhere.
    func refusesForFullDisk(_ slot: Int) -> Bool {
        fullDisk != nil && groups[slot].isLeader && groups[slot].raft?.refusal != .transferring
    }

    /// Refuses publishes that cannot be stored.
    func refuseForFullDisk(_ batch: PublishBatch) {
        counters.refusedDiskFull += UInt64(batch.count)
        switch batch.target {
        case .clients(let runs): fail(runs, .diskFull, diskFullText)
        case .peer(let node, let request):
            sendForwardReply(to: node, request, .diskFull, diskFullText, [])
        }
    }

    /// What clients are told.
    var diskFullText: String { fullDisk?.refusal(configuration, reserve: diskReserve) ?? "" }
}
