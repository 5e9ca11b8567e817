import WiberBase

/// A snapshot installation in progress, which makes a log start where another replica's does.
///
/// The new segment is written and synced in a directory of its own. One write of the group's hard
/// slot then switches to it atomically. That write records the directory, the log's start, and the
/// batch through which the group's WAL records are void. A power cut before it leaves the old log
/// unchanged.
struct Install: Sendable {
    /// The effect on the old log.
    enum Kind {
        /// The entire log is discarded, because it ends before the snapshot or conflicts with it.
        case all
        /// The segments are discarded, and the group stays suspect as the WAL records.
        case suspect
        /// The damaged segments are discarded, and the entries in the WAL are kept.
        case segments
        /// The damaged segments are kept from the new first entry on, and no segment is written.
        case start
    }

    let snapshot: LogSnapshot
    let kind: Kind
    /// The number of the segment directory, which starts at 0 and then alternates between 1 and 2.
    let epoch: UInt16
    /// The old log's files, to delete after the switch.
    var removals: [String] = []

    init(_ snapshot: LogSnapshot, _ kind: Kind, after epoch: UInt16) {
        self.snapshot = snapshot
        self.kind = kind
        self.epoch = kind == .start ? epoch : epoch == 1 ? 2 : 1
    }

    /// The steps that write and sync the new segment, and delete the old log's checkpoint.
    func steps(_ slot: GroupRecord) -> [DiskStep] {
        let directory = slot.directory(epoch)
        let segment = snapshot.segment(in: directory)
        let steps: [DiskStep] = [
            .makeDirectory(path: slot.directory(0)),
            .makeDirectory(path: directory),
            .clear(path: directory),
            .create(path: segment.path),
            .write(path: segment.path, offset: 0, bytes: snapshot.header.encode()),
            .chunks(path: segment.path, offset: segment.end, [snapshot.first]),
            .sync(path: segment.path),
            .syncDirectory(path: directory),
            .syncDirectory(path: slot.directory(0)),
            .syncDirectory(path: "topics"),
        ]
        if Mutant.snapshotNotSynced.isOn { return Array(steps.prefix(6)) }
        let others = (UInt16(0)...2).filter { $0 != epoch }.map(slot.directory)
        return steps + others.map { .remove(path: CheckpointFile(of: slot.group, in: $0).path) }
    }
}

extension GroupLog {
    /// The log after the switch to the snapshot.
    ///
    /// Entries in memory are dropped, unless only the segments are replaced and the entries follow
    /// the snapshot. `batch` is the last WAL batch that can contain records of the old log.
    func replaced(
        by install: Install,
        voidedThrough batch: UInt64,
        _ options: LogOptions
    ) -> GroupLog {
        let snapshot = install.snapshot
        var hard = hard
        hard.logStart = snapshot.entry.index
        guard install.kind != .start else { return withStart(hard, install) }
        if snapshot.entry.term > hard.term {
            // No entry may have a higher term than the hard state.
            hard.term = snapshot.entry.term
            hard.votedFor = .zero
        }
        hard.epoch = install.epoch
        hard.segmentEnd = snapshot.entry.index
        let tail = install.kind == .segments ? tail(behind: snapshot.first) : nil
        let isVoid = install.kind == .all || install.kind == .segments && tail == nil
        if isVoid { hard.voided = batch }
        var log = GroupLog(slot: slot, record: record, hard: hard)
        log.isDue = isDue
        log.notedGeneration = notedGeneration
        log.install = install
        log.walDamage = walDamage
        log.walDamage?.rows.removeAll { $0.index <= snapshot.entry.index }
        log.restore(snapshot.segments(in: log.directory, options))
        for entry in tail ?? [] { log.append(entry.chunk, generation: entry.generation) }
        return log
    }

    /// The same log, with the recovery of its damaged segments restarted at the new first entry.
    private func withStart(_ hard: HardStateRecord, _ install: Install) -> GroupLog {
        var log = self
        log.hard = hard
        log.install = install
        log.recovery = recovery.map { recovery in
            GroupRecovery(
                slot: record,
                hard: hard,
                limit: recovery.limit,
                sparseInterval: recovery.sparseInterval
            )
        }
        return log
    }

    /// The entries in memory after `first`, or `nil` if they do not continue it.
    private func tail(behind first: Chunk) -> [Entry]? {
        let index = first.header.index
        if let own = entry(at: index), own.chunk.header.checksum != first.header.checksum {
            return nil
        }
        guard let next = entry(at: index.next) else { return [] }
        guard next.chunk.header.previousChecksum == first.header.checksum else { return nil }
        let position = Int(index.next.rawValue - firstInMemory.rawValue)
        return (position..<entries.count).map { entries[$0] }
    }
}

extension LogSnapshot {
    /// The snapshot's segment, before its entry is added.
    func segment(in directory: String) -> ActiveSegment {
        ActiveSegment(header, directory: directory)
    }

    /// The result that recovery would give for a directory with only this snapshot.
    func segments(in directory: String, _ options: LogOptions) -> RecoveredSegments {
        var segment = segment(in: directory)
        segment.add(first.header, sparseInterval: options.sparseInterval)
        var segments = RecoveredSegments()
        segments.base = previous
        segments.last = entry
        segments.lastHeader = first.header
        segments.active = segment
        segments.runs = [entry]
        segments.configuration =
            first.header.kind == .configuration ? first.bytes : header.configuration
        return segments
    }
}
