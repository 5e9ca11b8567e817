import WiberBackup
import WiberBase
import WiberRaft
import WiberReplica
import WiberShard
import WiberStorage
import WiberTopic

/// Writes expiring messages to the archive.
///
/// Exports: what limits let go is stored in the archive first.
///
/// Whoever leads an archived topic chooses a run of messages that are due, reads them, has them stored as
/// one object, and only then lets the limits take them, in the log as ever. So a front that is committed
/// says that what it has passed by a limit is in the archive.
package final class Archiver {
    private let shard: ShardContext
    private let disk: DiskHealth
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let clocks: TopicClocks
    private let archive: ArchiveReader

    private var archiving = Archiving()
    private var counters = Counters()

    private struct Counters {
        var archiveBytes: UInt64 = 0
        var archiveExports: UInt64 = 0
        var archiveFailures: UInt64 = 0
        var archiveVoid: UInt64 = 0
    }

    init(_ lower: BrokerDependencies, _ archive: ArchiveReader) {
        shard = lower.shard
        disk = lower.storage.disk
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        self.archive = archive
    }

    /// From when on an object that is not stored yet is worth a warning.
    private static let archiveLate = Instant.Span.seconds(30)

    /// Begins an export for a topic that this node leads, if one is due.
    ///
    /// Not before an entry of this leader's term is committed: until then an older leader's front, which
    /// this log does not have, may be committed yet, and objects of this term would outrank that leader's.
    func exportIfDue(_ slot: Int) {
        guard groups[slot].configuration.isArchived, groups[slot].isTermCommitted else { return }
        groups[slot].topic.checkArchived()
        let id = groups[slot].id
        guard archiving.export?.group != id else { return }
        guard let run = groups[slot].topic.dueRun(expiry: clocks.expiryTime(slot)) else {
            archiving.dueSince[id] = nil
            archiving.queue.removeAll { $0 == id }
            return
        }
        guard shard.configuration.hasArchive else { return tellNoArchive(slot) }
        let since = archiving.dueSince[id] ?? shard.now
        archiving.dueSince[id] = since
        let isLarge =
            run.bytes >= TopicState.archiveRunBytes || run.count >= TopicState.archiveRunMessages
        guard isLarge || shard.now.since(since) >= shard.limits.archiveWait || disk.fullDisk != nil
        else {
            return
        }
        // Topics take turns.
        if !archiving.queue.contains(id) { archiving.queue.append(id) }
        guard archiving.queue.first == id, archiving.export == nil, archiving.retryAt <= shard.now
        else { return }
        archiving.queue.removeFirst()
        beginExport(slot, run)
    }

    private func tellNoArchive(_ slot: Int) {
        guard archiving.withoutArchive.insert(groups[slot].id).inserted else { return }
        shard.trace(
            .warning,
            "retention paused: topic needs an archive; set `archive` on this node",
            [("topic", groups[slot].configuration.name)]
        )
    }

    private func beginExport(_ slot: Int, _ run: ArchiveRun) {
        guard let raft = groups[slot].raft else { return }
        archiving.attempts &+= 1
        let name = ArchiveName(
            first: run.first,
            last: run.last,
            term: raft.currentTerm,
            attempt: archiving.attempts
        )
        archiving.dueSince[groups[slot].id] = nil
        archiving.export = Archiving.Export(
            group: groups[slot].id,
            term: raft.currentTerm,
            run: run,
            name: name,
            since: shard.now,
            builder: ArchiveObjectBuilder(
                name,
                group: groups[slot].id,
                topic: groups[slot].configuration.name
            ),
            next: run.first
        )
        if Mutant.frontBeforeArchive.isOn { groups[slot].topic.archived(run) }
        continueExport()
    }

    /// The slot of the topic that is being exported, if this node still leads it in the same term.
    private func slot(of export: Archiving.Export) -> Int? {
        guard let slot = groups.slotOfGroup[export.group], groups[slot].isLeader,
            groups[slot].raft?.currentTerm == export.term, groups[slot].configuration.isArchived
        else { return nil }
        return slot
    }

    /// Goes on with the export; `chunks` were read for it from disk.
    private func continueExport(_ chunks: [Chunk]? = nil) {
        guard var export = archiving.export, export.put == nil else { return }
        guard let slot = slot(of: export) else { return giveUpExport() }
        // The only owner changes it in place.
        archiving.export = nil
        if let chunks {
            let before = export.next
            export.isReading = false
            for chunk in chunks { add(chunk, to: &export, slot) }
            guard export.next > before else { return exportFailed("cannot read the messages") }
        }
        while export.next <= export.run.last, !export.isReading {
            let before = export.next
            switch groups.locate(of: before, slot) {
            case .chunk(let chunk): add(chunk, to: &export, slot)
            case .plan(let plan):
                export.isReading = true
                let attempt = export.name.attempt
                diskReads.read(plan) { [unowned self] chunks in finishRead(attempt, chunks) }
            case .gap(let next): export.next = next
            case .end: break
            }
            guard export.next > before || export.isReading else {
                return exportFailed("the messages no longer exist")
            }
        }
        archiving.export = export
        if !export.isReading { store(slot) }
    }

    private func add(_ chunk: Chunk, to export: inout Archiving.Export, _ slot: Int) {
        guard chunk.header.nextSequence > export.next else { return }
        chunk.forEachMessage { message in
            guard message.sequence <= export.run.last else { return false }
            if message.sequence >= export.next, groups[slot].topic.isKept(message.sequence) {
                export.builder.add(message)
            }
            return true
        }
        export.next = chunk.header.nextSequence
    }

    /// All messages are read: hands them to the store, unless one of them has gone meanwhile.
    private func store(_ slot: Int) {
        guard var export = archiving.export else { return }
        guard export.builder.totals.messages == export.run.count,
            groups[slot].topic.isCurrent(export.run)
        else { return giveUpExport() }
        let token = shard.token()
        let job = ArchiveJob.put(
            folder: archive.folder(slot),
            export.name,
            export.builder.finish()
        )
        counters.archiveBytes += export.builder.totals.bytes
        // Its bytes are with the store now.
        export.builder = ArchiveObjectBuilder(export.name, group: export.group, topic: "")
        export.put = token
        archiving.export = export
        shard.emit(.runArchive(token: token, job))
    }

    /// Whether a token belongs to the object that is being written.
    func isWriting(_ token: UInt64) -> Bool { archiving.export?.put == token }

    /// Takes the result of the write.
    ///
    /// - Returns: The slot of the topic whose messages may now expire, or `nil`.
    func writeCompleted(_ result: Result<ArchiveAnswer, ArchiveError>) -> Int? {
        guard let export = archiving.export else { return nil }
        if case .failure(let error) = result {
            exportFailed("\(error)")
            return nil
        }
        archiving.export = nil
        archiving.failures = 0
        archiving.retryAt = shard.now
        counters.archiveExports += 1
        guard let slot = slot(of: export), groups[slot].topic.isCurrent(export.run) else {
            return nil
        }
        groups[slot].topic.archived(export.run)
        return slot
    }

    /// Starts the next export without waiting for a sweep.
    func startNextExport(after slot: Int) {
        let next = archiving.queue.first.flatMap { groups.slotOfGroup[$0] } ?? slot
        if groups[next].isLeader { exportIfDue(next) }
    }

    /// What the archive does not take is tried again, later each time.
    private func exportFailed(_ reason: String) {
        archiving.export = nil
        counters.archiveFailures += 1
        let doublings = min(archiving.failures, 16)
        archiving.failures += 1
        let pause = min(
            shard.limits.archivePause.nanoseconds << UInt64(doublings),
            shard.limits.archivePauseMax.nanoseconds
        )
        archiving.retryAt = shard.now + Instant.Span(nanoseconds: pause)
        shard.trace(
            .warning,
            "archiving failed; retention is paused until a retry succeeds",
            [("why", reason), ("failures_in_a_row", "\(archiving.failures)")]
        )
    }

    /// The run is not what there is any more, or another node leads: it is chosen anew.
    private func giveUpExport() {
        archiving.export = nil
        counters.archiveVoid += 1
    }

    /// Takes the result of a disk read for an export; `chunks` is `nil` if it has failed.
    private func finishRead(_ attempt: UInt64, _ chunks: [Chunk]?) {
        guard archiving.export?.name.attempt == attempt else { return }
        guard let chunks else {
            return exportFailed("disk read failed; run `wiber data check` on this node")
        }
        continueExport(chunks)
    }

    /// Topics that this node leads no more, or from which nothing leaves.
    private func forgetArchiveOfOthers() {
        for group in Set(archiving.dueSince.keys).union(archiving.withoutArchive).sorted() {
            if let slot = groups.slotOfGroup[group], groups[slot].isLeader,
                groups[slot].configuration.isArchived, groups[slot].topic.mayTrim
            {
                continue
            }
            archiving.dueSince[group] = nil
            archiving.queue.removeAll { $0 == group }
            archiving.withoutArchive.remove(group)
        }
    }

    /// Looks after what takes long.
    package func sweep() {
        forgetArchiveOfOthers()
        guard let export = archiving.export else { return }
        // What is with the store is waited for: whatever becomes of it, nothing depends on it.
        if export.put == nil, slot(of: export) == nil { return giveUpExport() }
        guard !export.isLateTold, shard.now.since(export.since) > Self.archiveLate else { return }
        archiving.export?.isLateTold = true
        shard.trace(
            .warning,
            "archive write is slow and retention is paused; check that the archive is reachable",
            [("object", export.name.file)]
        )
    }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_archive_exports_total",
                "Objects written to the archive.",
                counters.archiveExports
            ),
            .counter(
                "wiber_archive_bytes_total",
                "Message bytes sent to the archive.",
                counters.archiveBytes
            ),
            .counter(
                "wiber_archive_failures_total",
                "Failed archive exports. Each is retried.",
                counters.archiveFailures
            ),
            .counter(
                "wiber_archive_void_total",
                "Archive exports abandoned and restarted.",
                counters.archiveVoid
            ),
            .gauge(
                "wiber_archive_exports_pending",
                "Archive objects being written.",
                archiving.export == nil ? 0 : 1
            ),
            .gauge(
                "wiber_archive_topics_waiting",
                "Topics whose retention is waiting for the archive.",
                archiving.dueSince.count
            ),
            .gauge(
                "wiber_archive_topics_without",
                "Topics led by this node that need an archive when none is configured.",
                archiving.withoutArchive.count
            ),
        ]
    }
}
