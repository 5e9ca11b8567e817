import WiberBase
import WiberSubject

/// The parts of a topic's state that one step of a cursor needs.
struct IndexView {
    let index: MessageIndex
    let removed: SequenceSet
    /// The end of the cursor's range, which may lie beyond the end of the topic.
    let end: Sequence
    /// The sequences of the cursor's range that exist now.
    let bounds: Range<Sequence>
    /// The sequence from which the memory has the rows of all subjects.
    let memoryStart: Sequence
    let watchers: RowWatchers
    private let files: (any StoredRows)?

    /// Returns `nil` unless the index is complete.
    init?(_ topic: borrowing TopicState, _ range: Range<Sequence>, seesUncommitted: Bool) {
        guard topic.isIndexComplete, let index = topic.index else { return nil }
        let start = max(range.lowerBound, topic.committed.firstSequence)
        let next = seesUncommitted ? topic.admittedNextSequence : topic.committed.nextSequence
        self.index = index
        removed = topic.removals.committed
        end = range.upperBound
        bounds = start..<max(start, min(range.upperBound, next))
        memoryStart = topic.isIndexInMemory ? .zero : topic.storedBefore
        watchers = topic.rowWatchers
        files = topic.storedRows
    }

    /// The sequences whose rows a walk must read from the files, or `nil` if there are none.
    var storedRange: Range<Sequence>? {
        let end = min(memoryStart, bounds.upperBound)
        return bounds.lowerBound < end ? bounds.lowerBound..<end : nil
    }

    /// Returns a subject's rows in memory, and the sequence from which they are complete.
    func rows(
        of subject: [UInt8],
        in range: Range<Sequence>
    ) -> (rows: ArraySlice<MessageIndex.Row>, start: Sequence) {
        let number = subject.withUnsafeBytes { index.number(of: $0) }
        let start = min(memoryStart, index.completeFrom(number))
        guard let number else { return ([], start) }
        let rows = index.rows(number, from: max(start, range.lowerBound), before: range.upperBound)
        return (rows, start)
    }

    func mayHaveStored(_ subject: [UInt8]) -> Bool {
        subject.withUnsafeBytes { files?.mayContain($0) } != false
    }

    func hasMessage(among rows: ArraySlice<MessageIndex.Row>) -> Bool {
        rows.reversed().contains { !removed.contains($0.sequence) }
    }

    func start(_ query: IndexQuery) -> IndexRead {
        invariant(files != nil, "rows before \(memoryStart) are neither in memory nor in files")
        let read = IndexRead(query)
        read.isWorthCaching = true
        files?.start(read)
        return read
    }
}

extension ArraySlice<MessageIndex.Row> {
    /// The rows in `range`, given that the rows are sorted.
    func within(_ range: Range<Sequence>) -> Self {
        var rows = drop { $0.sequence < range.lowerBound }
        while let last = rows.last, last.sequence >= range.upperBound { rows.removeLast() }
        return rows
    }

    /// These rows and then `newer`, without a copy if either is empty.
    func followed(by newer: Self) -> Self { isEmpty ? newer : newer.isEmpty ? self : self + newer }
}
