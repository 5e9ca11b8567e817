public import WiberBase

/// The moving of rows between the memory and the index files.
extension MessageIndex {
    /// The cost of evicting a subject, in lookups.
    public static let evictionSteps = 32

    /// Creates an index whose rows before `end` are only in files.
    public init(storedBefore end: Sequence, seed: UInt64) {
        self.init(from: end, seed: seed)
        storedBefore = end
        evictedBefore = end
    }

    /// The memory in use including the spare capacity for rows, which is half of them on average.
    public var allocatedBytes: Int {
        byteCount + (byteCount - nameBytes - subjectCount * (Self.entrySize + Self.rowSize)) / 2
    }

    /// The sequence from which memory has all rows of a subject, which need not have a number.
    public func completeFrom(_ number: Int?) -> Sequence {
        number.map { entries[$0].completeFrom } ?? evictedBefore
    }

    // MARK: Writing

    /// Copies further rows for about `most` steps, and returns the number of steps taken.
    public func extract(
        _ extraction: inout RowExtraction,
        most: Int,
        isGone: (Sequence) -> Bool
    ) -> Int {
        guard let start = extraction.position.take() else { return 0 }
        let range = extraction.range
        var steps = 0
        order.forEach(from: start.subject, of: entries) { number in
            // Most subjects of a large cache are in files already, so their names are not read.
            if entries[number].rows.last?.sequence ?? .zero < range.lowerBound,
                steps + Self.subjectSteps < most
            {
                steps += Self.subjectSteps
                return true
            }
            let subject = entries.key(number)
            let first = steps == 0 && subject == start.subject ? start.next : range.lowerBound
            let all = rows(number, from: first, before: range.upperBound)
            let part = all.prefix(max(1, most - steps))
            extraction.add(part, of: subject, isGone: isGone)
            steps += Self.subjectSteps + part.count
            guard steps >= most else { return true }
            extraction.position = (subject, part.last?.sequence.next ?? first)
            // Without further rows, the next step starts at the subject's successor.
            if part.count == all.count { extraction.position = (subject + [0], range.lowerBound) }
            return false
        }
        return steps
    }

    /// Records that the files have exactly the rows before `end`.
    ///
    /// - Precondition: `end` lies in `evictedBefore...next`.
    public mutating func setStored(before end: Sequence) {
        invariant(evictedBefore <= end, "rows before \(evictedBefore) are evicted, not \(end)")
        invariant(end <= next, "rows before \(end) are stored, but \(next) is not indexed")
        if end < storedBefore { unwrittenBytes = byteCount }
        storedBefore = end
        // An exact count would visit every subject. This assumes a subject for each remaining row.
        let count = Int(min(next.rawValue - end.rawValue, UInt64(byteCount / Self.rowSize)))
        let entrySize = Self.entrySize + nameBytes / max(1, subjectCount)
        let estimate = count * Self.rowSize + min(count, subjectCount) * entrySize
        unwrittenBytes = min(unwrittenBytes, estimate)
    }

    // MARK: Loading

    /// Keeps a subject in memory until ``unpinAll()``, even without rows, and returns its number.
    public mutating func pin(_ subject: UnsafeRawBufferPointer) -> Int {
        let number = findOrAdd(subject)
        entries[number].pinRound = pinRound
        entries[number].wasUsed = true
        return number
    }

    /// Lets all subjects be evicted again.
    public mutating func unpinAll() { pinRound = max(1, pinRound &+ 1) }

    /// Adds all of a subject's stored rows in `start..<completeFrom(number)`.
    public mutating func prepend(_ older: [Row], to number: Int, from start: Sequence) {
        entries[number].completeFrom = min(start, entries[number].completeFrom)
        guard !older.isEmpty else { return }
        changeRows(number) { $0 = older + $0 }
        entries[number].epoch = 0
    }

    /// Adds all of a subject's stored rows in `range`, unless that would leave a gap after them.
    public mutating func cache(
        _ rows: [Row],
        of subject: UnsafeRawBufferPointer,
        in range: Range<Sequence>
    ) {
        let end = completeFrom(number(of: subject))
        let older = rows.filter { $0.sequence < end }
        guard end <= range.upperBound, !older.isEmpty else { return }
        let number = findOrAdd(subject)
        prepend(older, to: number, from: range.lowerBound)
    }

    /// The number of a subject's rows in memory, from the oldest one that is not deleted.
    public mutating func depth(_ number: Int, isGone: (Sequence) -> Bool) -> Int {
        let position = skipGone(number, isGone)
        return entries[number].rows.count - position
    }

    // MARK: Evicting

    /// Drops stored rows until `bytes` are free, or about `most` steps are taken.
    ///
    /// This is the CLOCK algorithm: with `sparesRecent`, a subject that was used since the last
    /// visit stays. Such a subject, and a pinned one, loses only the rows beyond its `keptRows`
    /// newest ones.
    ///
    /// - Returns: The number of steps taken.
    public mutating func evict(bytes: Int, most: Int, keptRows: Int, sparesRecent: Bool) -> Int {
        let goal = byteCount - bytes
        var steps = 0
        for _ in 0..<2 * entries.count {
            guard byteCount > goal, steps < most, entries.count > 0 else { break }
            let number = hand < entries.count ? hand : 0
            hand = number + 1
            let isKept =
                entries[number].pinRound == pinRound || sparesRecent && entries[number].wasUsed
            entries[number].wasUsed = false
            steps += evict(number, keeping: isKept ? keptRows : 0)
        }
        return steps
    }

    /// Drops a subject's stored rows, except among the newest `kept`, and returns the steps taken.
    private mutating func evict(_ number: Int, keeping kept: Int) -> Int {
        let count = entries[number].rows.count
        let stored = entries[number].rows.partition(before: storedBefore)
        if Mutant.pinnedSubjectEvicted.isOn, entries[number].pinRound == pinRound {
            changeRows(number) { $0.removeFirst(stored) }
            entries[number].completeFrom = .zero
            return 1
        }
        let dropped = min(stored, count - kept)
        // Copying the remaining rows must be worth the memory that it frees.
        guard dropped >= 0, dropped * 8 >= count else { return 1 }
        if dropped > 0 {
            entries[number].completeFrom = entries[number].rows[dropped - 1].sequence.next
            evictedBefore = max(evictedBefore, entries[number].completeFrom)
            changeRows(number) { $0 = Array($0[dropped...]) }
            entries[number].kept = count - dropped
        }
        removeIfEmpty(number)
        return Self.evictionSteps + (count - dropped) / 16
    }

    // MARK: Invariants

    /// Whether ``pin(_:)`` keeps the subject with this number in memory.
    package func isPinned(_ number: Int) -> Bool { entries[number].pinRound == pinRound }

    /// Checks the sizes against the subjects and their rows, in linear time.
    package func checkConsistency() {
        let names = (0..<entries.count).reduce(0) { $0 + entries.key($1).count }
        let rows = (0..<entries.count).reduce(0) { $0 + entries[$1].rows.count }
        checkCount("bytes of subjects", kept: nameBytes, found: names)
        let bytes = names + entries.count * Self.entrySize + rows * Self.rowSize
        checkCount("bytes of a subject index", kept: byteCount, found: bytes)
    }
}
