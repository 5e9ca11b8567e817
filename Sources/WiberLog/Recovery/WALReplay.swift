import WiberBase

/// What the write-ahead log holds of each group (docs/invariants.md, "WAL replay"); what is damaged
/// has a name, or makes a group suspect.
struct WALReplay {
    /// One group's part.
    struct Tail {
        /// Entries and holes, by index; without a gap unless the group is suspect.
        var rows: [BatchRow] = []
        /// Something of the group is lost, and nothing says what.
        var isSuspect = false
        /// So it was not said when the log was written: what was said since of the group does not help.
        fileprivate var isBroken = false

        /// The first entry that segments need not have; `nil`: they have all.
        func limit(_ hard: HardSlot) -> LogIndex? {
            isSuspect ? hard.segmentEnd.next : rows.first?.index
        }
        var hasHoles: Bool { rows.contains { $0.hole != nil } }
        var isSound: Bool { !isSuspect && !hasHoles }
        var chunks: [Chunk] { rows.compactMap(\.chunk) }

        /// What is wrong, for people; `nil` if nothing is.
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

    /// By group: what batches up to this one say of it is void.
    private let voided: [GroupID: UInt64]
    /// By group: where its log begins, if it has lost its front.
    private let starts: [GroupID: LogIndex]
    private(set) var tails: [GroupID: Tail] = [:]
    /// The last committed entry that the log recorded for each group.
    private(set) var commits: [GroupID: EntryID] = [:]
    private(set) var damages: [Damage] = []
    private(set) var entryCount = 0
    /// The bytes that were damaged, for quarantine.
    private(set) var damaged: [WALScan.Found] = []
    /// Every group has been suspect since a gap.
    private var isAllSuspect = false

    init(_ groups: [(slot: GroupSlot, hard: HardSlot)]) {
        let voided = groups.lazy.filter { $0.hard.voided > 0 }.map {
            ($0.slot.group, $0.hard.voided)
        }
        self.voided = Dictionary(voided) { max($0, $1) }
        let starts = groups.lazy.filter { $0.hard.logStart > LogIndex(1) }.map {
            ($0.slot.group, $0.hard.logStart)
        }
        self.starts = Dictionary(starts) { max($0, $1) }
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

    private var newTail: Tail { Tail(isSuspect: isAllSuspect, isBroken: isAllSuspect) }

    /// A record at an index discards what its group had from there on.
    private mutating func addEntry(_ row: BatchRow, _ tail: inout Tail, _ found: WALScan.Found) {
        entryCount += 1
        // A snapshot may have left a gap behind what was before it.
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

    /// A group's part above what its segments hold for good.
    func tail(of group: GroupID, _ hard: HardSlot) -> Tail {
        var tail = tails[group] ?? newTail
        if Mutant.holesCut.isOn, let hole = tail.rows.firstIndex(where: { $0.hole != nil }) {
            tail.rows.removeSubrange(hole...)
        }
        if tail.isSuspect {
            // Nothing says what the log had of what is in segments, nor what a hole was.
            tail.rows.removeAll { $0.index <= hard.segmentEnd || $0.chunk == nil }
        }
        return tail
    }
}
