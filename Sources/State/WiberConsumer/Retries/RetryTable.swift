import WiberBase

/// A consumer's waiting retries, sorted by sequence (docs/design/consumers.md#waiting-retries).
///
/// The entries are in pages, so a change moves few of them, and copies of the table share the rest.
/// Each page knows its earliest due time. A new leader therefore has no index to build.
struct RetryTable: Sendable {
    /// A table without the counts of its keys, which a change would have to copy as a whole.
    struct Pages: Sendable {
        fileprivate var table: RetryTable
    }

    private struct Page {
        /// The entries, of which there is at least one.
        var entries: [WaitingRetry]
        /// No entry that is not listed is due before this time.
        var earliest: Timestamp

        var last: Sequence { entries[entries.count - 1].sequence }

        func index(from start: Sequence) -> Int {
            RetryTable.firstIndex(below: entries.count) { entries[$0].sequence >= start }
        }
    }

    static let pageLength = 512
    /// The entries by which a page grows, because doubling would waste a third of the memory.
    private static let growth = 16
    /// The approximate memory for the count of one key, in bytes.
    static let keyBytes = 24

    private var pages: [Page] = []
    private var keyCounts: [Int: Int32] = [:]
    /// A job keeps its entry until it is removed.
    var firstDeliveries = FirstDeliveries()
    /// The same holds for these entries.
    var attemptLimits = AttemptLimits()
    private(set) var count = 0
    /// The number of entries that are ``WaitingRetry/isListed``.
    private(set) var listedCount = 0
    /// The number of messages that were delivered more than once.
    private(set) var redeliveredCount = 0
    /// No entry that is not listed is due before this time.
    private(set) var earliest = Timestamp(.max)

    var isEmpty: Bool { count == 0 }

    var memoryBytes: Int {
        (count + pages.count * Self.growth) * MemoryLayout<WaitingRetry>.stride
            + keyCounts.count * Self.keyBytes + firstDeliveries.memoryBytes
            + attemptLimits.memoryBytes
    }

    func count(ofKey hash: Int) -> Int { Int(keyCounts[hash] ?? 0) }

    subscript(sequence: Sequence) -> WaitingRetry? {
        first(from: sequence).flatMap { $0.sequence == sequence ? $0 : nil }
    }

    func first(from start: Sequence) -> WaitingRetry? {
        let page = page(from: start)
        return page < pages.count ? pages[page].entries[pages[page].index(from: start)] : nil
    }

    /// Calls `continues` with the entries from `start` on, until it returns `false`.
    func visit(from start: Sequence, while continues: (WaitingRetry) -> Bool) {
        guard !isEmpty else { return }
        for page in pages[page(from: start)...] {
            guard page.entries[page.index(from: start)...].allSatisfy(continues) else { return }
        }
    }

    // MARK: Changes

    /// Adds an entry, or replaces the one with its sequence.
    mutating func insert(_ retry: WaitingRetry) {
        tally(retry, 1)
        earliest = min(earliest, retry.dueAt)
        var page = page(from: retry.sequence)
        if page == pages.count {
            guard page > 0, pages[page - 1].entries.count < Self.pageLength else {
                return pages.append(Page(entries: [retry], earliest: retry.dueAt))
            }
            page -= 1
        }
        pages[page].earliest = min(pages[page].earliest, retry.dueAt)
        let index = pages[page].index(from: retry.sequence)
        let length = pages[page].entries.count
        if index < length, pages[page].entries[index].sequence == retry.sequence {
            tally(pages[page].entries[index], -1)
            pages[page].entries[index] = retry
            return
        }
        pages[page].entries.reserveCapacity((length / Self.growth + 1) * Self.growth)
        pages[page].entries.insert(retry, at: index)
        guard length == Self.pageLength else { return }
        let full = pages[page]
        pages[page].entries = Array(full.entries[..<(length / 2)])
        let upper = Page(entries: Array(full.entries[(length / 2)...]), earliest: full.earliest)
        pages.insert(upper, at: page + 1)
    }

    /// Removes the entries in `start..<end`, and reports each key that has none left.
    mutating func remove(from start: Sequence, to end: Sequence, released: (Int) -> Void = { _ in })
    {
        while !isEmpty, let first = first(from: start), first.sequence < end {
            let page = page(from: start)
            let range = pages[page].index(from: start)..<pages[page].index(from: end)
            for index in range {
                let retry = pages[page].entries[index]
                firstDeliveries[retry.sequence] = .zero
                attemptLimits[retry.sequence] = 0
                if tally(retry, -1) { released(retry.keyHash) }
            }
            pages[page].entries.removeSubrange(range)
            shrink(page, by: range.count)
            if isEmpty { self = RetryTable() }
        }
    }

    /// Offers about `most` entries from `start` on that are due, and lists those that `take` accepts.
    ///
    /// - Returns: The sequence at which to continue, or `nil` at the end of the table.
    mutating func list(
        dueBy time: Timestamp,
        from start: Sequence,
        most: Int,
        take: (WaitingRetry) -> Bool
    ) -> Sequence? {
        var left = most
        for page in page(from: start)..<pages.count where pages[page].earliest <= time {
            guard left > 0 else { return pages[page].entries[0].sequence }
            var next = Timestamp(.max)
            for index in pages[page].entries.indices where !pages[page].entries[index].isListed {
                let retry = pages[page].entries[index]
                if retry.dueAt <= time { left -= 1 }
                if retry.dueAt <= time, take(retry) {
                    pages[page].entries[index].isListed = true
                    listedCount += 1
                } else {
                    next = min(next, retry.dueAt)
                }
            }
            pages[page].earliest = next
            left -= 16
        }
        earliest = pages.reduce(Timestamp(.max)) { min($0, $1.earliest) }
        return nil
    }

    /// Lets the due entries be offered again.
    mutating func unlistAll() {
        for page in pages.indices where listedCount > 0 {
            for index in pages[page].entries.indices where pages[page].entries[index].isListed {
                pages[page].entries[index].isListed = false
                pages[page].earliest = .zero
                earliest = .zero
                listedCount -= 1
            }
        }
    }

    // MARK: Sharing

    var sharedPages: Pages {
        var shared = Pages(table: self)
        shared.table.keyCounts = [:]
        shared.table.firstDeliveries = FirstDeliveries()
        shared.table.attemptLimits = AttemptLimits()
        return shared
    }

    /// Releases the own pages for those of a table with the same entries.
    mutating func adopt(_ shared: Pages) {
        guard shared.table.count == count else { return }
        pages = shared.table.pages
        listedCount = shared.table.listedCount
        earliest = shared.table.earliest
    }

    // MARK: Helpers

    /// Returns whether the entry was the last of its key.
    @discardableResult
    private mutating func tally(_ retry: WaitingRetry, _ step: Int) -> Bool {
        count += step
        if retry.isListed { listedCount += step }
        if retry.deliveries > 1 { redeliveredCount += step }
        guard retry.keyHash != 0 else { return false }
        let new = count(ofKey: retry.keyHash) + step
        keyCounts[retry.keyHash] = new == 0 ? nil : Int32(clamping: new)
        return new == 0
    }

    /// Releases the memory of a page that has lost entries.
    private mutating func shrink(_ page: Int, by removed: Int) {
        let old = pages[page]
        let length = old.entries.count
        if length == 0 {
            pages.remove(at: page)
        } else if page > 0, pages[page - 1].entries.count + length <= Self.pageLength / 2 {
            pages[page - 1].entries = (pages[page - 1].entries + old.entries).map { $0 }
            pages[page - 1].earliest = min(pages[page - 1].earliest, old.earliest)
            pages.remove(at: page)
        } else if length / Self.growth < (length + removed) / Self.growth {
            pages[page].entries = old.entries.map { $0 }
        }
    }

    /// Returns the first page with an entry from `start` on, or the number of pages.
    private func page(from start: Sequence) -> Int {
        Self.firstIndex(below: pages.count) { pages[$0].last >= start }
    }

    private static func firstIndex(below end: Int, where isReached: (Int) -> Bool) -> Int {
        var low = 0
        var high = end
        while low < high {
            let middle = (low + high) / 2
            if isReached(middle) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}

extension RetryTable {
    /// Checks the order, the counts, and that no search for due entries can skip one.
    func checkConsistency() {
        var found = RetryTable()
        var previous: Sequence?
        for page in pages {
            let length = page.entries.count
            invariant((1...Self.pageLength).contains(length), "a page has \(length) retries")
            for retry in page.entries {
                let isSorted = previous.map { $0 < retry.sequence } ?? true
                invariant(isSorted, "retry \(retry.sequence) is out of order")
                let isFindable = retry.isListed || retry.dueAt >= max(earliest, page.earliest)
                invariant(isFindable, "retry \(retry.sequence) is due before the earliest time")
                found.tally(retry, 1)
                previous = retry.sequence
            }
        }
        checkCount("retries", kept: count, found: found.count)
        checkCount("listed retries", kept: listedCount, found: found.listedCount)
        checkCount("redelivered retries", kept: redeliveredCount, found: found.redeliveredCount)
        checkCount("retries by key", kept: keyCounts, found: found.keyCounts)
    }
}
