import WiberBackup
import WiberBase
import WiberLog
import WiberRaft
import WiberTopic

/// Exports: what limits let go is stored in the archive first.
///
/// Whoever leads an archived topic chooses a run of messages that are due, reads them, has them stored as
/// one object, and only then lets the limits take them, in the log as ever. So a front that is committed
/// says that what it has passed by a limit is in the archive.
extension ShardCore {
    /// From when on an object that is not stored yet is worth a warning.
    private static let archiveLate = Instant.Span.seconds(30)

    /// Begins an export for a topic that this node leads, if one is due.
    ///
    /// Not before an entry of this leader's term is committed: until then an older leader's front, which
    /// this log does not have, may be committed yet, and objects of this term would outrank that leader's.
    func sweepArchive(_ slot: Int) {
        guard groups[slot].configuration.isArchived, groups[slot].isTermCommitted else { return }
        groups[slot].topic.checkArchived()
        let id = groups[slot].id
        guard archiving.export?.group != id else { return }
        guard let run = groups[slot].topic.dueRun(expiry: expiryTime(slot)) else {
            archiving.dueSince[id] = nil
            archiving.queue.removeAll { $0 == id }
            return
        }
        guard configuration.hasArchive else { return tellNoArchive(slot) }
        let since = archiving.dueSince[id] ?? time.now
        archiving.dueSince[id] = since
        let isLarge =
            run.bytes >= TopicState.archiveRunBytes || run.count >= TopicState.archiveRunMessages
        guard isLarge || time.now.since(since) >= limits.archiveWait || fullDisk != nil else {
            return
        }
        // Topics take turns.
        if !archiving.queue.contains(id) { archiving.queue.append(id) }
        guard archiving.queue.first == id, archiving.export == nil, archiving.retryAt <= time.now
        else { return }
        archiving.queue.removeFirst()
        beginExport(slot, run)
    }

    private func tellNoArchive(_ slot: Int) {
        guard archiving.withoutArchive.insert(groups[slot].id).inserted else { return }
        trace(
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
            since: time.now,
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
        guard let slot = slotOfGroup[export.group], groups[slot].isLeader,
            groups[slot].raft?.currentTerm == export.term, groups[slot].configuration.isArchived
        else { return nil }
        return slot
    }

    /// Goes on with the export; `chunks` were read for it from disk.
    func continueExport(_ chunks: [Chunk]? = nil) {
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
            switch place(of: before, slot) {
            case .chunk(let chunk): add(chunk, to: &export, slot)
            case .plan(let plan):
                export.isReading = true
                startRead(plan, for: .archive(export.name.attempt))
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
        let token = self.token()
        let job = ArchiveJob.put(
            folder: archiveFolder(slot),
            export.name,
            export.builder.finish()
        )
        counters.archiveBytes += export.builder.totals.bytes
        // Its bytes are with the store now.
        export.builder = ArchiveObjectBuilder(export.name, group: export.group, topic: "")
        export.put = token
        archiving.export = export
        emit(.runArchive(token: token, job))
    }

    func archiveFolder(_ slot: Int) -> String {
        ArchiveName.folder(
            cluster: store.superblock.clusterID,
            group: groups[slot].id,
            topic: groups[slot].configuration.name
        )
    }

    /// The store has answered.
    func archiveCompleted(_ token: UInt64, _ result: Result<ArchiveAnswer, ArchiveError>) {
        guard let export = archiving.export, export.put == token else {
            return archiveRead(token, result)
        }
        switch result {
        case .failure(let error): exportFailed("\(error)")
        case .success:
            archiving.export = nil
            archiving.failures = 0
            archiving.retryAt = time.now
            counters.archiveExports += 1
            guard let slot = slot(of: export), groups[slot].topic.isCurrent(export.run) else {
                return
            }
            groups[slot].topic.archived(export.run)
            sweepRetention(slot)
            // What comes next need not wait for a sweep.
            let next = archiving.queue.first.flatMap { slotOfGroup[$0] } ?? slot
            if groups[next].isLeader { sweepArchive(next) }
        }
    }

    /// What the archive does not take is tried again, later each time.
    private func exportFailed(_ reason: String) {
        archiving.export = nil
        counters.archiveFailures += 1
        let doublings = min(archiving.failures, 16)
        archiving.failures += 1
        let pause = min(
            limits.archivePause.nanoseconds << UInt64(doublings),
            limits.archivePauseMax.nanoseconds
        )
        archiving.retryAt = time.now + Instant.Span(nanoseconds: pause)
        trace(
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

    /// The read from disk for an export has failed.
    func archiveReadFailed(_ attempt: UInt64) {
        guard archiving.export?.name.attempt == attempt else { return }
        exportFailed("disk read failed; run `wiber data check` on this node")
    }

    /// Topics that this node leads no more, or from which nothing leaves.
    private func forgetArchiveOfOthers() {
        for group in Set(archiving.dueSince.keys).union(archiving.withoutArchive).sorted() {
            if let slot = slotOfGroup[group], groups[slot].isLeader,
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
    func sweepArchiving() {
        expireArchiveReads()
        forgetArchiveOfOthers()
        guard let export = archiving.export else { return }
        // What is with the store is waited for: whatever becomes of it, nothing depends on it.
        if export.put == nil, slot(of: export) == nil { return giveUpExport() }
        guard !export.isLateTold, time.now.since(export.since) > Self.archiveLate else { return }
        archiving.export?.isLateTold = true
        trace(
            .warning,
            "archive write is slow and retention is paused; check that the archive is reachable",
            [("object", export.name.file)]
        )
    }
}
