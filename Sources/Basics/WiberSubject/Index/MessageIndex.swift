public import WiberBase

/// An index from each subject of a topic to its messages, oldest first.
///
/// The index sees only appends. Its owner passes an `isGone` closure that says which messages are
/// deleted. Rows are dropped by ``prune(_:limit:isGone:)`` once their deletion is committed, and by
/// ``truncate(from:)``.
///
/// With index files, this is a cache. It has all rows from ``storedBefore`` on, and the newest of
/// the older rows of some subjects. A query sees only these, so its caller must check
/// ``completeFrom(_:)``.
public struct MessageIndex: Sendable {
    /// The sequence and size of one message.
    public struct Row: Equatable, Sendable {
        /// The message's sequence in its topic.
        public var sequence: Sequence
        /// The size of the message's body, in bytes.
        public var length: UInt32

        /// Creates a row for a body of `length` bytes.
        public init(sequence: Sequence, length: UInt32) {
            self.sequence = sequence
            self.length = length
        }
    }

    struct Entry: Sendable {
        var rows: [Row] = []
        /// The deletions of the rows before this position are committed.
        var head = 0
        /// The deletions of the rows before this position are committed or pending.
        var decided = 0
        /// The last epoch in which no row after `decided` was deleted.
        var epoch: UInt64 = 0
        /// The number of rows after the last compaction.
        var kept = 0
        /// The sequence before which the subject's rows are only in files.
        var completeFrom = Sequence.zero
        /// The last round of pins in which the subject was pinned.
        var pinRound: UInt32 = 0
        /// Whether the subject was used since eviction last looked at it.
        var wasUsed = true
    }

    /// The size of an entry without its subject and rows, in bytes.
    static let entrySize = 192
    static let rowSize = 16

    var entries: ByteMap<Entry>
    var order = SubjectOrder<Entry>()
    /// The sequence of the next message to index.
    public private(set) var next: Sequence
    /// Increases whenever a message is deleted that may not be the oldest of its subject.
    private var epoch: UInt64 = 1
    /// The approximate memory in use, in bytes.
    public private(set) var byteCount = 0
    /// The total length of the subjects, in bytes.
    private(set) var nameBytes = 0
    /// An estimate of the part of ``byteCount`` that cannot be evicted until it is in a file.
    public internal(set) var unwrittenBytes = 0
    /// The sequence before which all rows are in files.
    public internal(set) var storedBefore = Sequence.zero
    /// The sequence from which memory has the rows of all subjects, at most ``storedBefore``.
    public internal(set) var evictedBefore = Sequence.zero
    var pinRound: UInt32 = 1
    /// The number of the subject that eviction looks at next.
    var hand = 0

    /// Creates an empty index that begins at `start` and hashes subjects with `seed`.
    public init(from start: Sequence, seed: UInt64) {
        next = start
        entries = ByteMap(hash: KeyedHash(seed: seed))
    }

    /// The number of subjects, including those whose messages are deleted but not yet pruned.
    public var subjectCount: Int { entries.count }
    /// The most memory that one more message can need, in bytes, not counting its subject.
    public static let costMax = entrySize + rowSize
    /// The cost of looking at one subject, in steps of about one lookup.
    public static let subjectSteps = 4

    // MARK: Following the log

    /// Indexes the next message.
    ///
    /// Pass `false` for `isNew` if the message was read from the log and may already be deleted.
    ///
    /// - Returns: The subject's number, which is valid until the next prune or truncation.
    /// - Precondition: `row` is the message at ``next``.
    @discardableResult
    public mutating func append(
        _ subject: UnsafeRawBufferPointer,
        _ row: Row,
        isNew: Bool
    ) -> Int {
        invariant(row.sequence == next, "\(row.sequence) in place of \(next)")
        next = row.sequence.next
        return add(row, to: subject, isNew: isNew)
    }

    /// Lists the last message under a second name, which starts with a dot
    /// (docs/design/jobs.md#job-identity).
    ///
    /// Only a walk of exactly that name finds the row.
    public mutating func addAlias(_ name: UnsafeRawBufferPointer, _ row: Row, isNew: Bool) {
        invariant(row.sequence.next == next, "an alias of \(row.sequence) before \(next)")
        _ = add(row, to: name, isNew: isNew)
    }

    private mutating func add(_ row: Row, to subject: UnsafeRawBufferPointer, isNew: Bool) -> Int {
        let number = findOrAdd(subject)
        let isUnwritten = entries[number].rows.last.map { $0.sequence >= storedBefore } ?? false
        if entries[number].rows.isEmpty {
            entries[number].rows = [row]  // This costs half as much as growing an empty array.
        } else {
            entries[number].rows.append(row)
        }
        entries[number].wasUsed = true
        if !isNew { entries[number].epoch = 0 }
        byteCount += Self.rowSize
        unwrittenBytes += Self.rowSize + (isUnwritten ? 0 : Self.entrySize + subject.count)
        return number
    }

    mutating func findOrAdd(_ subject: UnsafeRawBufferPointer) -> Int {
        let hashed = entries.hash(subject)
        if let number = entries.find(subject, hashed) { return number }
        entries.insert(subject, hashed, Entry(epoch: epoch, completeFrom: evictedBefore))
        order.insertLast(of: entries)
        byteCount += Self.entrySize + subject.count
        nameBytes += subject.count
        return entries.count - 1
    }

    /// Advances ``next`` to `sequence`, past messages that no longer exist.
    public mutating func skip(to sequence: Sequence) { next = max(next, sequence) }

    /// Drops the messages from `end` on, and forgets all pending deletions and pins.
    ///
    /// - Precondition: `end` is at least ``storedBefore``.
    public mutating func truncate(from end: Sequence) {
        next = min(next, end)
        unpinAll()
        for number in (0..<entries.count).reversed() {
            entries[number].decided = entries[number].head
            entries[number].epoch = 0
            if let last = entries[number].rows.last, last.sequence >= end {
                changeRows(number) { $0.removeLast($0.count - $0.partition(before: end)) }
            }
            removeIfEmpty(number)
        }
    }

    /// Records that messages were deleted that may not be the oldest of their subject.
    public mutating func goneFromWithin() { epoch += 1 }

    // MARK: Queries

    /// The subject's number until subjects are next removed, or `nil` if it is not in memory.
    public func number(of subject: UnsafeRawBufferPointer) -> Int? {
        entries.find(subject, entries.hash(subject))
    }

    /// The newest message of a subject that is not deleted or about to be deleted.
    public func newest(_ number: Int, isGone: (Sequence) -> Bool) -> Row? {
        entries[number].rows[entries[number].decided...].last { !isGone($0.sequence) }
    }

    /// A subject's newest message in `start..<end` for which `isGone` is false.
    ///
    /// Pending deletions are ignored. The cost is linear in the deleted rows after the result.
    public func newest(
        _ number: Int,
        from start: Sequence,
        before end: Sequence,
        isGone: (Sequence) -> Bool
    ) -> Row? {
        rows(number, from: start, before: end).last { !isGone($0.sequence) }
    }

    /// A subject's oldest message in `start..<end` for which `isGone` is false.
    ///
    /// Pending deletions are ignored. The cost is linear in the deleted rows before the result.
    public func oldest(
        _ number: Int,
        from start: Sequence,
        before end: Sequence,
        isGone: (Sequence) -> Bool
    ) -> Row? {
        rows(number, from: start, before: end).first { !isGone($0.sequence) }
    }

    /// The subject with this number.
    public func subject(_ number: Int) -> [UInt8] { entries.key(number) }

    /// A subject's rows in `start..<end`, which may include deleted messages.
    public func rows(
        _ number: Int,
        from start: Sequence,
        before end: Sequence
    ) -> ArraySlice<Row> {
        let rows = entries[number].rows
        let stop = rows.partition(before: end)
        let first = max(entries[number].head, rows.partition(before: start))
        return rows[min(first, stop)..<stop]
    }

    /// Continues a walk: looks at up to `most` subjects, and calls `visit` for those that match.
    ///
    /// If `visit` returns `false`, the step ends, and the next one starts with the same subject.
    ///
    /// - Returns: The number of subjects looked at, which is at least 1. A subject counts several
    ///   times if it has more than about 200 bytes, or is compared with many patterns.
    @discardableResult
    public func advance(_ walk: inout SubjectWalk, most: Int, visit: (Int) -> Bool) -> Int {
        guard !walk.isDone else { return 1 }
        guard walk.prefixLength != nil else {
            walk.isDone = walk.pattern.withUnsafeBytes { number(of: $0) }.map(visit) ?? true
            return 1
        }
        var count = 0
        var stop: Int?
        var skips = false
        order.forEach(from: walk.position, of: entries) { number in
            entries.key(number).withUnsafeBytes { subject in
                guard walk.sharesPrefix(subject) else { return false }
                skips = SubjectWalk.isAlias(subject)
                guard !skips else { return false }
                var steps = 0
                if count >= most || walk.matches(subject, steps: &steps) && !visit(number) {
                    stop = number
                } else {
                    count += (steps + Self.subjectSteps - 1) / Self.subjectSteps
                }
                return stop == nil
            }
        }
        if skips {
            walk.skipAliases()
            return count + advance(&walk, most: most - count, visit: visit)
        }
        if let stop { walk.resume(at: entries.key(stop)) } else { walk.isDone = true }
        return max(1, count)
    }

    /// Up to `most` of a subject's oldest messages before `end`, sparing the newest `keep` of them.
    public mutating func oldest(
        _ number: Int,
        before end: Sequence,
        keep: UInt64,
        most: Int,
        isGone: (Sequence) -> Bool
    ) -> [Row] {
        var position = skipGone(number, isGone)
        var stop = entries[number].rows.partition(before: end)
        var kept: UInt64 = 0
        while kept < keep, stop > position {
            stop -= 1
            if !isGone(entries[number].rows[stop].sequence) { kept += 1 }
        }
        var found: [Row] = []
        while position < stop, found.count < most {
            let row = entries[number].rows[position]
            if !isGone(row.sequence) { found.append(row) }
            position += 1
        }
        return found
    }

    /// Advances `decided` to the subject's oldest row that is not deleted, and returns it.
    mutating func skipGone(_ number: Int, _ isGone: (Sequence) -> Bool) -> Int {
        let count = entries[number].rows.count
        var position = entries[number].decided
        while position < count, isGone(entries[number].rows[position].sequence) { position += 1 }
        entries[number].decided = position
        return position
    }

    /// Up to `most` of a subject's oldest messages before `end` that exceed `limit`.
    public mutating func excess(
        _ number: Int,
        before end: Sequence = Sequence(.max),
        limit: UInt64,
        most: Int,
        isGone: (Sequence) -> Bool
    ) -> [Row] {
        let count = entries[number].rows.count
        var position = skipGone(number, isGone)
        guard UInt64(count - position) > limit else { return [] }
        var live = UInt64(count - position)
        if entries[number].epoch != epoch {
            let gone = entries[number].rows[position...].count { isGone($0.sequence) }
            live -= UInt64(gone)
            if gone == 0 { entries[number].epoch = epoch }
        }
        var found: [Row] = []
        while live > limit, found.count < most, position < count {
            let row = entries[number].rows[position]
            guard row.sequence < end else { break }
            position += 1
            guard !isGone(row.sequence) else { continue }
            found.append(row)
            live -= 1
        }
        return found
    }

    // MARK: Pruning

    /// Drops a subject's rows whose deletion is committed.
    ///
    /// If no row is left, the last subject takes over this subject's number.
    ///
    /// Deleted rows in the middle stay until the number of rows doubles or exceeds `limit`. Beyond
    /// `limit`, ``excess(_:before:limit:most:isGone:)`` would scan them on every call.
    public mutating func prune(_ number: Int, limit: UInt64?, isGone: (Sequence) -> Bool) {
        var head = entries[number].head
        let count = entries[number].rows.count
        while head < count, isGone(entries[number].rows[head].sequence) { head += 1 }
        entries[number].head = head
        entries[number].decided = max(head, entries[number].decided)
        let isOver = limit.map { UInt64(count - head) > $0 } ?? false
        let isDue = isOver || count < 64 || count >= 2 * entries[number].kept
        guard
            entries[number].epoch != epoch && isDue
                || head == count || head >= 16 && head * 2 >= count
        else { return }
        compact(number, isGone)
    }

    private mutating func compact(_ number: Int, _ isGone: (Sequence) -> Bool) {
        let head = entries[number].head
        changeRows(number) { rows in
            if head == rows.count { rows = [] } else { rows.removeAll { isGone($0.sequence) } }
        }
        entries[number].kept = entries[number].rows.count
        removeIfEmpty(number)
    }

    /// Changes a subject's rows in any way, and accounts for their memory.
    mutating func changeRows(_ number: Int, _ change: (inout [Row]) -> Void) {
        let (count, unwritten) = (entries[number].rows.count, unwrittenBytes(of: number))
        change(&entries[number].rows)
        entries[number].rows.releaseSpareCapacity()
        entries[number].head = 0
        entries[number].decided = 0
        byteCount += (entries[number].rows.count - count) * Self.rowSize
        unwrittenBytes = max(0, unwrittenBytes + unwrittenBytes(of: number) - unwritten)
    }

    private func unwrittenBytes(of number: Int) -> Int {
        let rows = entries[number].rows
        let count = rows.count - rows.partition(before: storedBefore)
        return count == 0 ? 0 : count * Self.rowSize + Self.entrySize + entries.key(number).count
    }

    mutating func removeIfEmpty(_ number: Int) {
        guard entries[number].rows.isEmpty, entries[number].pinRound != pinRound else { return }
        byteCount -= Self.entrySize + entries.key(number).count
        nameBytes -= entries.key(number).count
        unwrittenBytes = min(unwrittenBytes, byteCount)
        order.remove(number, of: entries)
        entries.remove(number)
    }
}

extension [MessageIndex.Row] {
    /// The number of rows before `end`, given that the rows are sorted.
    func partition(before end: Sequence) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if self[middle].sequence < end { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
