import WiberBase

/// The digests of a topic's newest messages, in log order
/// (docs/design/deduplication.md#deduplication).
///
/// The table follows the *appended* log, including uncommitted entries. A new leader therefore
/// knows the IDs in its uncommitted tail without a replay, and a truncation removes them.
///
/// Entries expire only by *committed* log time, which a truncation cannot turn back. Each lookup
/// checks the window itself. An ID can therefore appear twice: once outside the window, and once
/// stored again in the uncommitted tail. A lookup finds the newer entry.
struct DedupTable {
    private static let pageSize = 1_024

    private let budget: DedupBudget
    /// The entries.
    ///
    /// Every page but the last is full, and the first starts at ``head``.
    private var pages: [[IDRecord]] = []
    private var head = 0
    private var numbers = FingerprintTable.Numbers(first: 0, count: 0)
    private var fingerprints = FingerprintTable()
    /// The table has every ID from this time on.
    ///
    /// Older ones have expired or moved to disk.
    private(set) var since = Timestamp.zero

    init(budget: DedupBudget) { self.budget = budget }

    var count: Int { numbers.count }
    var first: IDRecord? { count > 0 ? self[0] : nil }
    var last: IDRecord? { count > 0 ? self[count - 1] : nil }
    var hasSpace: Bool { budget.hasSpace(besides: count) }

    private subscript(offset: Int) -> IDRecord {
        pages[(head + offset) / Self.pageSize][(head + offset) % Self.pageSize]
    }

    @inline(never)  // Inlined, it would copy the table.
    func prefetch(_ digest: Digest128) { fingerprints.prefetch(digest.hash(seed: budget.seed)) }

    /// The newest entry with this digest in the log up to `index`.
    func record(of digest: Digest128, through index: LogIndex = LogIndex(.max)) -> IDRecord? {
        var newest = -1
        fingerprints.forEachMatch(of: digest.hash(seed: budget.seed)) { number in
            guard let offset = numbers.offset(of: number), self[offset].digest == digest else {
                return
            }
            if self[offset].index <= index { newest = max(newest, offset) }
        }
        return newest < 0 ? nil : self[newest]
    }

    /// The number of entries in the log up to `index`.
    func count(through index: LogIndex) -> Int { prefixCount { $0.index <= index } }

    /// The oldest `count` entries, without a copy.
    func oldest(_ count: Int) -> [ArraySlice<IDRecord>] {
        var (slices, start): ([ArraySlice<IDRecord>], Int) = ([], head)
        while start < head + count {
            let (page, first) = start.quotientAndRemainder(dividingBy: Self.pageSize)
            let length = min(Self.pageSize - first, head + count - start)
            slices.append(pages[page][first..<(first + length)])
            start += length
        }
        return slices
    }

    /// Adds an entry, unless it is older than ``since``.
    mutating func insert(_ record: IDRecord) {
        guard record.time >= since else { return }
        if (head + count) % Self.pageSize == 0 {
            pages.append([])
            if pages.count > 1 { pages[pages.count - 1].reserveCapacity(Self.pageSize) }
        }
        pages[pages.count - 1].append(record)
        setCount(count + 1)
        guard fingerprints.needsSplit else { return addFingerprint(of: record, at: count - 1) }
        fingerprints = .split()
        for offset in 0..<count { addFingerprint(of: self[offset], at: offset) }
    }

    /// Frees the entries older than `limit`.
    mutating func removeEntries(before limit: Timestamp) {
        since = max(since, limit)
        guard let first, first.time < limit else { return }
        let gone = prefixCount { $0.time < limit }
        numbers.first &+= UInt32(truncatingIfNeeded: gone)
        pages.removeFirst((head + gone) / Self.pageSize)
        head = (head + gone) % Self.pageSize
        setCount(count - gone)
        fingerprints.shrink(to: numbers)
    }

    /// Removes the entries from `index` on.
    mutating func truncate(from index: LogIndex) {
        guard let last, last.index >= index else { return }
        let kept = prefixCount { $0.index < index }
        let (fullPages, rest) = (head + kept).quotientAndRemainder(dividingBy: Self.pageSize)
        pages.removeLast(pages.count - fullPages - (rest > 0 ? 1 : 0))
        if rest > 0 { pages[fullPages].removeSubrange(rest...) }
        setCount(kept)
        fingerprints.shrink(to: numbers)
    }

    /// Replaces the placeholder index `open` with the index of the finished chunk.
    mutating func finish(_ index: LogIndex, open: LogIndex) {
        var position = head + count - 1
        while position >= head, self[position - head].index == open {
            pages[position / Self.pageSize][position % Self.pageSize].index = index
            position -= 1
        }
    }

    private mutating func addFingerprint(of record: IDRecord, at offset: Int) {
        let number = numbers.first &+ UInt32(truncatingIfNeeded: offset)
        fingerprints.insert(number, hash: record.digest.hash(seed: budget.seed), among: numbers)
    }

    private mutating func setCount(_ new: Int) {
        budget.update(from: count, to: new)
        numbers.count = new
        if new == 0 { (pages, head) = ([], 0) }
    }

    /// The number of entries before the first one that fails `isEarly`.
    private func prefixCount(_ isEarly: (IDRecord) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if isEarly(self[middle]) { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
