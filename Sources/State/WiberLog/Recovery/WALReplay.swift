import WiberBase

/// Rebuilds each group's tail from the write-ahead log (docs/design/write-ahead-log.md#wal-replay).
///
/// Damage either leaves a hole with a known index and term, or makes a group suspect.
struct WALReplay {
    /// One group's records in the write-ahead log.
    struct Tail {
        /// Entries and holes in index order, consecutive unless the group is suspect.
        var rows: [BatchRow] = []
        /// Whether the group may have lost unknown entries.
        var isSuspect = false
        /// Whether this replay found the loss, so that a later `trusted` marker cannot clear it.
        fileprivate var isBroken = false

        /// The first entry that the segments need not have, or `nil` if they must have all.
        func limit(_ hard: HardStateRecord) -> LogIndex? {
            isSuspect ? hard.segmentEnd.next : rows.first?.index
        }
        var hasHoles: Bool { rows.contains { $0.hole != nil } }
        var isSound: Bool { !isSuspect && !hasHoles }
        var chunks: [Chunk] { rows.compactMap(\.chunk) }

        /// A description of the damage for the operator, or `nil` if the tail is intact.
        func damage(_ group: GroupID) -> Damage? {
            let count = rows.count { $0.hole != nil }
            guard isSuspect || count > 0 else { return nil }
            let what =
                isSuspect
                ? "group \(group) has lost an unknown set of entries"
                : "group \(group) has lost \(count == 1 ? "an entry" : "\(count) entries")"
            return Damage(path: WALFile.directory, what: what)
        }
    }

    /// For each group, the last batch whose records of that group are void.
    private let voided: [GroupID: UInt64]
    /// The first index of each log that has been trimmed.
    private let starts: [GroupID: LogIndex]
    private let listed: Set<GroupID>
    /// The last batch that can contain records of a group whose slot has been reused.
    private let lastVoided: UInt64
    private(set) var tails: [GroupID: Tail] = [:]
    /// The last committed entry that the log recorded for each group.
    private(set) var commits: [GroupID: EntryID] = [:]
    private(set) var damages: [Damage] = []
    private(set) var entryCount = 0
    /// The damaged batches, to be copied to quarantine.
    private(set) var damaged: [WALScan.Found] = []
    /// Whether a missing batch has made every group suspect.
    private var isAllSuspect = false

    init(_ groups: [(slot: GroupRecord, hard: HardStateRecord)]) {
        let voided = groups.lazy.filter { $0.hard.voided > 0 }.map {
            ($0.slot.group, $0.hard.voided)
        }
        self.voided = Dictionary(voided) { max($0, $1) }
        let starts = groups.lazy.filter { $0.hard.logStart > LogIndex(1) }.map {
            ($0.slot.group, $0.hard.logStart)
        }
        self.starts = Dictionary(starts) { max($0, $1) }
        listed = Set(groups.map(\.slot.group))
        lastVoided = self.voided.values.max() ?? 0
    }

    /// Reads the batches of a chain, in order.
    mutating func run(_ chain: WALScan.Chain, on disk: any Disk) throws(DiskError) {
        var file: FileReader?
        for item in chain.items {
            guard case .batch(let found) = item else {
                gap()
                continue
            }
            var reader = BatchReader(disk, found, after: file)
            defer { file = reader.reader }
            do throws(LogError) {
                let list = try reader.read { row in add(row, found) }
                damages += list
                if !list.isEmpty { damaged.append(found) }
            } catch .disk(let error) {
                throw error
            } catch .damaged(let list) {
                damages += list
                damaged.append(found)
                gap()
            } catch {
                damages.append(Damage(path: found.file.path, what: "\(error)"))
                gap()
            }
        }
    }

    private mutating func gap() {
        if Mutant.gapIgnored.isOn { return }
        isAllSuspect = true
        for group in tails.keys {
            tails[group]?.isSuspect = true
            tails[group]?.isBroken = true
        }
    }

    private mutating func add(_ row: BatchRow, _ found: WALScan.Found) {
        if let end = voided[row.group], found.header.sequence <= end { return }
        if found.header.sequence <= lastVoided, isForgotten(row.group) { return }
        if case .mark(let header) = row, header.kind == .committed {
            guard header.index > commits[row.group]?.index ?? .zero else { return }
            commits[row.group] = EntryID(index: header.index, term: header.term)
            return
        }
        var tail = tails.removeValue(forKey: row.group) ?? newTail
        switch row {
        case .entry: addEntry(row, &tail, found)
        case .mark(let header):
            switch header.kind {
            case .entry, .hole: addEntry(row, &tail, found)
            case .suspect: tail = Tail(isSuspect: true)
            case .trusted: tail.isSuspect = tail.isBroken
            case .committed: break
            }
        }
        tails[row.group] = tail
    }

    /// Whether a group has no slot, and was created before the meta log's start
    /// (docs/design/metadata.md#checkpoints).
    private func isForgotten(_ group: GroupID) -> Bool {
        !listed.contains(group) && group.rawValue < starts[.meta]?.rawValue ?? 0
    }

    private var newTail: Tail { Tail(isSuspect: isAllSuspect, isBroken: isAllSuspect) }

    /// Adds a record, which discards the group's earlier records from its index on.
    private mutating func addEntry(_ row: BatchRow, _ tail: inout Tail, _ found: WALScan.Found) {
        entryCount += 1
        // Skip records before the log's start, because a snapshot may have left a gap after them.
        if let start = starts[row.group], row.index < start { return }
        while let last = tail.rows.last, last.index >= row.index { tail.rows.removeLast() }
        if let last = tail.rows.last, last.index.next != row.index, !tail.isBroken {
            let what = "entries before \(row.index) of group \(row.group) are missing"
            damages.append(Damage(path: found.file.path, offset: found.offset, what: what))
            tail.isSuspect = true
            tail.isBroken = true
        }
        tail.rows.append(row)
    }

    /// A group's tail, as recovery uses it.
    func tail(of group: GroupID, _ hard: HardStateRecord) -> Tail {
        var tail = tails[group] ?? newTail
        if Mutant.holesCut.isOn, let hole = tail.rows.firstIndex(where: { $0.hole != nil }) {
            tail.rows.removeSubrange(hole...)
        }
        if tail.isSuspect {
            // A suspect group relies on its synced segments, and its holes may be outdated.
            tail.rows.removeAll { $0.index <= hard.segmentEnd || $0.chunk == nil }
        }
        return tail
    }
}
