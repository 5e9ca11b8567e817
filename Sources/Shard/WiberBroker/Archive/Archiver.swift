import WiberBackup
import WiberBase
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Writes expiring messages to the archive.
///
/// The leader of an archived topic chooses a run of messages that are due to expire, reads them,
/// and writes them as one object. Only then may retention delete them. A committed head therefore
/// implies that every message that a limit has expired is in the archive.
///
/// The node runs one export at a time.
package final class Archiver {
    private let shard: ShardContext
    private let disk: DiskHealth
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let topics: TopicWriter
    private let clocks: TopicClocks
    private let archive: ArchiveReader

    /// The duration after which an unfinished export causes a warning.
    private static let slowExportThreshold = Instant.Span.seconds(30)

    /// The export in progress.
    private var current: ArchiveExport?
    /// The number of exports started by this process, which is part of each object's name.
    private var attempts: UInt64 = 0
    private var consecutiveFailures = 0
    /// The earliest time at which the next export may start.
    private var retryAt = Instant.zero
    /// The time since which each topic has had messages to archive.
    private var dueSince: [GroupID: Instant] = [:]
    /// The topics in ``dueSince`` that are ready for an export, in order of arrival.
    private var queue: [GroupID] = []
    /// The topics for which the warning about a missing archive has been logged.
    private var withoutArchive: Set<GroupID> = []
    private var counters = Counters()

    private struct Counters {
        var bytes: UInt64 = 0
        var exported: UInt64 = 0
        var failed: UInt64 = 0
        var abandoned: UInt64 = 0
    }

    init(_ lower: BrokerDependencies, _ archive: ArchiveReader) {
        shard = lower.shard
        topics = lower.topics
        disk = lower.storage.disk
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        self.archive = archive
    }

    // MARK: - Scheduling

    /// Starts an export for a topic that this node leads, if one is due.
    ///
    /// The leader first waits until an entry of its term is committed. Before that, a former
    /// leader's head that is missing from this log may still be committed, and objects of this term
    /// would take precedence over that leader's.
    func exportIfDue(_ slot: GroupSlot) {
        guard groups[slot].configuration.isArchived, groups[slot].isTermCommitted else { return }
        topics[slot].checkArchived()
        let id = groups[slot].id
        guard current?.group != id else { return }
        guard let run = groups[slot].topic.dueRun(expiry: clocks.expiryTime(slot)) else {
            dueSince[id] = nil
            queue.removeAll { $0 == id }
            return
        }
        guard shard.configuration.hasArchive else { return warnOfMissingArchive(slot) }
        let since = dueSince[id] ?? shard.now
        dueSince[id] = since
        let isLarge =
            run.bytes >= TopicState.archiveRunBytes || run.count >= TopicState.archiveRunMessages
        guard isLarge || shard.now.since(since) >= shard.limits.archiveWait || disk.fullDisk != nil
        else {
            return
        }
        // Serve the topics in order, so that a busy one cannot starve the others.
        if !queue.contains(id) { queue.append(id) }
        guard queue.first == id, current == nil, retryAt <= shard.now else { return }
        queue.removeFirst()
        beginExport(slot, run)
    }

    /// Starts the next export without waiting for a sweep.
    func startNextExport(after slot: GroupSlot) {
        let next = queue.first.flatMap { groups.slotOfGroup[$0] } ?? slot
        if groups[next].isLeader { exportIfDue(next) }
    }

    /// Abandons an export whose topic this node no longer leads, and warns about a slow one.
    package func sweep() {
        pruneTopics()
        guard let export = current else { return }
        // A write in progress cannot be cancelled. Its result is checked when it completes.
        if export.writeToken == nil, slot(of: export) == nil { return abandonExport() }
        guard !export.hasWarned, shard.now.since(export.since) > Self.slowExportThreshold else {
            return
        }
        current?.hasWarned = true
        shard.trace(
            .warning,
            "archive write is slow and retention is paused; check that the archive is reachable",
            [("object", export.name.file)]
        )
    }

    /// Stops tracking the topics that this node no longer leads, archives or trims.
    private func pruneTopics() {
        for group in Set(dueSince.keys).union(withoutArchive).sorted() {
            if let slot = groups.slotOfGroup[group], groups[slot].isLeader,
                groups[slot].configuration.isArchived, groups[slot].topic.mayTrim
            {
                continue
            }
            dueSince[group] = nil
            queue.removeAll { $0 == group }
            withoutArchive.remove(group)
        }
    }

    private func warnOfMissingArchive(_ slot: GroupSlot) {
        guard withoutArchive.insert(groups[slot].id).inserted else { return }
        shard.trace(
            .warning,
            "retention paused: topic needs an archive; set `archive` on this node",
            [("topic", groups[slot].qualifiedName)]
        )
    }

    // MARK: - Reading the messages

    private func beginExport(_ slot: GroupSlot, _ run: ArchiveRun) {
        guard let raft = groups[slot].raft else { return }
        attempts &+= 1
        let name = ArchiveName(
            first: run.first,
            last: run.last,
            term: raft.currentTerm,
            attempt: attempts
        )
        dueSince[groups[slot].id] = nil
        current = ArchiveExport(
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
        if Mutant.frontBeforeArchive.isOn { topics[slot].archived(run) }
        continueExport()
    }

    /// Adds messages to the export until it is complete or needs a disk read.
    ///
    /// `chunks` is the result of the previous read, if there was one.
    private func continueExport(_ chunks: [Chunk]? = nil) {
        guard var export = current, export.writeToken == nil else { return }
        guard let slot = slot(of: export) else { return abandonExport() }
        // Keep a single reference, so that the builder is mutated without a copy.
        current = nil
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
        current = export
        if !export.isReading { write(slot) }
    }

    /// Handles the result of a disk read, where `chunks` is `nil` if the read failed.
    private func finishRead(_ attempt: UInt64, _ chunks: [Chunk]?) {
        guard current?.name.attempt == attempt else { return }
        guard let chunks else {
            return exportFailed("disk read failed; run `wiber data check` on this node")
        }
        continueExport(chunks)
    }

    private func add(_ chunk: Chunk, to export: inout ArchiveExport, _ slot: GroupSlot) {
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

    /// Returns the slot of the exported topic, or `nil` unless this node still leads it in the same
    /// term.
    private func slot(of export: ArchiveExport) -> GroupSlot? {
        guard let slot = groups.slotOfGroup[export.group], groups[slot].isLeader,
            groups[slot].raft?.currentTerm == export.term, groups[slot].configuration.isArchived
        else { return nil }
        return slot
    }

    // MARK: - Writing the object

    /// Passes the finished object to the host, unless one of its messages has been deleted.
    private func write(_ slot: GroupSlot) {
        guard var export = current else { return }
        guard export.builder.totals.messages == export.run.count,
            groups[slot].topic.isCurrent(export.run)
        else { return abandonExport() }
        let token = shard.token()
        let job = ArchiveJob.put(
            folder: archive.folder(slot),
            export.name,
            export.builder.finish()
        )
        counters.bytes += export.builder.totals.bytes
        // Release the buffer, because the job now owns the bytes.
        export.builder = ArchiveObjectBuilder(export.name, group: export.group, topic: "")
        export.writeToken = token
        current = export
        shard.emit(.runArchive(token: token, job))
    }

    /// Returns whether a token belongs to the object that is being written.
    func isWriting(_ token: UInt64) -> Bool { current?.writeToken == token }

    /// Handles the result of the write.
    ///
    /// - Returns: The slot of the topic whose messages may now expire, or `nil` if the write failed
    ///   or its run is out of date.
    func writeCompleted(_ result: Result<ArchiveAnswer, ArchiveError>) -> GroupSlot? {
        guard let export = current else { return nil }
        if case .failure(let error) = result {
            exportFailed("\(error)")
            return nil
        }
        current = nil
        consecutiveFailures = 0
        retryAt = shard.now
        counters.exported += 1
        guard let slot = slot(of: export), groups[slot].topic.isCurrent(export.run) else {
            return nil
        }
        topics[slot].archived(export.run)
        return slot
    }

    /// Ends the export, and delays the next one with exponential backoff.
    private func exportFailed(_ reason: String) {
        current = nil
        counters.failed += 1
        let doublings = min(consecutiveFailures, 16)
        consecutiveFailures += 1
        let pause = min(
            shard.limits.archivePause.nanoseconds << UInt64(doublings),
            shard.limits.archivePauseMax.nanoseconds
        )
        retryAt = shard.now + Instant.Span(nanoseconds: pause)
        shard.trace(
            .warning,
            "archiving failed; retention is paused until a retry succeeds",
            [("why", reason), ("failures_in_a_row", "\(consecutiveFailures)")]
        )
    }

    /// Ends an export whose run or leader has changed.
    ///
    /// A later sweep chooses a new run.
    private func abandonExport() {
        current = nil
        counters.abandoned += 1
    }

    // MARK: - Metrics

    var metrics: [Metric] {
        [
            .counter(
                "wiber_archive_exports_total",
                "Objects written to the archive.",
                counters.exported
            ),
            .counter(
                "wiber_archive_bytes_total",
                "Message bytes sent to the archive.",
                counters.bytes
            ),
            .counter(
                "wiber_archive_failures_total",
                "Failed archive exports. Each is retried.",
                counters.failed
            ),
            .counter(
                "wiber_archive_void_total",
                "Archive exports abandoned and restarted.",
                counters.abandoned
            ),
            .gauge(
                "wiber_archive_exports_pending",
                "Archive objects being written.",
                current == nil ? 0 : 1
            ),
            .gauge(
                "wiber_archive_topics_waiting",
                "Topics whose retention is waiting for the archive.",
                dueSince.count
            ),
            .gauge(
                "wiber_archive_topics_without",
                "Topics led by this node that need an archive when none is configured.",
                withoutArchive.count
            ),
        ]
    }
}
