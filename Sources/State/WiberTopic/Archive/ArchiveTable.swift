public import WiberBase

/// The ranges of a topic's messages that are in the archive, by the applied log
/// (docs/design/backups.md#the-archive).
///
/// The ranges continue each other, from the topic's first message on. Only a replica whose log
/// starts with a snapshot can lack some, until later entries have repeated them.
public struct ArchiveTable: Sendable {
    private struct Row {
        let range: ArchivedRange
        /// The newest entry that has the range.
        let entry: LogIndex
        /// The first entry that may have a deletion in the range which `entry` does not repeat.
        let keptFrom: LogIndex
        /// The range's share of that entry, in bytes.
        let recordBytes: Int
    }

    /// Sums over the ranges, including any deleted messages that their objects still have.
    public struct Totals: Equatable, Sendable {
        /// The number of objects.
        public var objects = 0
        /// The number of messages.
        public var messages: UInt64 = 0
        /// The total size of their bodies, in bytes.
        public var bodyBytes: UInt64 = 0
        /// The total size of the objects, in bytes.
        public var size: UInt64 = 0

        /// Creates the totals of no ranges.
        public init() {}
    }

    private var rows: [Row] = []
    private var hasHoles = false
    /// The index of the last archive entry, or zero if there is none.
    public private(set) var lastIndex = LogIndex.zero
    /// The last entry that erased any message, or deleted an archived one from the middle.
    public internal(set) var lastDeletion = LogIndex.zero
    /// The first entry that a replica needs to rebuild this table and the deletions in it.
    public private(set) var keptFrom = LogIndex(.max)
    /// The approximate size of the entries that would repeat all ranges and their gaps, in bytes.
    public private(set) var recordBytes = 0
    /// The sums over all ranges.
    public private(set) var totals = Totals()

    /// Creates an empty table.
    public init() {}

    /// The sequence after the last range, or zero if there is none.
    public var end: Sequence { rows.last?.range.sequences.upperBound ?? .zero }

    /// Returns the first sequence from `start` on that the archive is not known to cover.
    public func end(from start: Sequence) -> Sequence {
        guard !hasHoles, let first = first, first.sequences.lowerBound <= start else {
            return start
        }
        return Swift.max(start, end)
    }

    /// Returns the position of the first range that ends after `sequence`, or ``endIndex``.
    public func position(from sequence: Sequence) -> Int {
        rows.partitionPoint { $0.range.sequences.upperBound <= sequence }
    }

    /// Returns the position of the range that has `sequence`.
    public func position(of sequence: Sequence) -> Int? {
        let position = position(from: sequence)
        return position < count && self[position].sequences.contains(sequence) ? position : nil
    }

    /// Returns the position of the first range that may have a message from `time` on.
    public func position(since time: Timestamp) -> Int? {
        self[rows.partitionPoint { $0.range.lastTime < time }...].firstIndex { $0.messages > 0 }
    }

    /// Returns the position of the first range that depends on an entry up to `index`.
    public func firstPosition(needing index: LogIndex) -> Int? {
        keptFrom <= index ? rows.firstIndex { $0.keptFrom <= index } : nil
    }

    /// Returns the newest entry with a range that lies outside `sequences`, or zero.
    public func newestEntry(besides sequences: Range<Sequence>) -> LogIndex {
        rows.lazy.filter { !$0.range.sequences.overlaps(sequences) }.map(\.entry).max() ?? .zero
    }

    // MARK: Following the log

    /// Applies a committed entry, unless a later one is applied already.
    mutating func add(_ entry: ArchiveEntry, at index: LogIndex) {
        guard index > lastIndex else { return }
        lastIndex = index
        let sequences = entry.sequences
        let start = position(from: sequences.lowerBound)
        let end = rows.partitionPoint { $0.range.sequences.lowerBound < sequences.upperBound }
        let share = entry.approximateSize / Swift.max(1, entry.ranges.count)
        let added = entry.ranges.map {
            Row(range: $0, entry: index, keptFrom: entry.asOf.next, recordBytes: share)
        }
        rows.replaceSubrange(start..<end, with: added)
        summarize()
    }

    /// Notes a committed removal, which may make an object out of date.
    mutating func note(_ removal: Removal, at index: LogIndex) {
        if removal.isErasing || removal.first < end { lastDeletion = index }
    }

    /// Forgets the ranges before the topic's first sequence.
    mutating func drop(before first: Sequence) {
        guard let oldest = rows.first, oldest.range.sequences.upperBound <= first else { return }
        rows.removeFirst(position(from: first))
        summarize()
    }

    private mutating func summarize() {
        var (totals, keptFrom, hasHoles) = (Totals(), LogIndex(.max), false)
        var next = first?.sequences.lowerBound
        for row in rows {
            totals.objects += row.range.messages > 0 ? 1 : 0
            totals.messages += UInt64(row.range.messages)
            totals.bodyBytes += UInt64(row.range.bodyBytes)
            totals.size += UInt64(row.range.size)
            keptFrom = Swift.min(keptFrom, row.keptFrom)
            hasHoles = hasHoles || row.range.sequences.lowerBound != next
            next = row.range.sequences.upperBound
        }
        (self.totals, self.keptFrom, self.hasHoles) = (totals, keptFrom, hasHoles)
        recordBytes = rows.reduce(0) { $0 + $1.recordBytes }
    }
}

extension ArchiveTable: RandomAccessCollection {
    /// The position of the oldest range.
    public var startIndex: Int { 0 }
    /// The number of ranges.
    public var endIndex: Int { rows.count }

    /// Accesses a range.
    public subscript(position: Int) -> ArchivedRange { rows[position].range }
}
