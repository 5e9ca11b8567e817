public import WiberBase

/// Matches and deletions in bulk, for the cases in which single messages would cost too much.
extension Dispatcher {
    /// Whether the consumer has any message that is open, waiting, exhausted or known to match its filters.
    public var holdsMessages: Bool {
        tracker.progress.unfinishedCount > 0 || !tracker.progress.exhausted.isEmpty
            || backlog?.count ?? 0 > 0
    }

    /// Returns the first of these messages from `start` on, except for those that are only counted.
    public func firstHeld(from start: Sequence) -> Sequence? {
        tracker.progress.firstNotDone(from: start) ?? backlog?.candidates.first(from: start)
    }

    /// Returns the bits of these messages in a word.
    public func heldBits(inWord word: UInt64) -> UInt64 {
        (backlog?.candidates.bits(inWord: word) ?? 0) | tracker.progress.bitsNotDone(inWord: word)
    }

    /// The sequence from which the consumer may need every message, if there is one.
    public var needsAllFrom: Sequence? {
        let cursor = tracker.progress.marks.cursor
        return backlog == nil ? cursor : scanPosition.map { max($0, cursor) }
    }

    /// Adds messages that match the filters, and are not replaced by later ones.
    ///
    /// - Precondition: They are not deleted, and are at or after ``scanPosition``.
    public mutating func addMatches(_ bits: UInt64, inWord word: UInt64) {
        let unread = tracker.progress.marks.cursor.bitsOnward(inWord: word)
        backlog?.add(bits & unread, inWord: word)
    }

    /// Starts another scan, because the matches from `start` on have not been added.
    public mutating func resumeScan(from start: Sequence, _ host: any DispatchHost) {
        let start = max(start, tracker.progress.marks.cursor)
        if start < host.nextSequence { backlog?.resumeScan(from: start) }
    }

    /// Forgets the messages in `range` that `deleted` lists for their word.
    ///
    /// - Returns: The number of words and messages that this has looked at.
    public mutating func didDelete(in range: Range<Sequence>, deleted: (UInt64) -> UInt64) -> Int {
        let unread = backlog?.candidates.count ?? 0
        var steps = backlog?.remove(in: range, deleted: deleted) ?? 0
        tracker.counter.add(.deleted, unread - (backlog?.candidates.count ?? 0))
        steps += tracker.forget(in: range, deleted: deleted)
        return steps
    }
}
