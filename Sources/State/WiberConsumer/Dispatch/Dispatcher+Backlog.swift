public import WiberBase

/// Shrinking the list of a filtered consumer's unread messages, and refilling it
/// (docs/design/consumers.md#shrinking-backlogs).
///
/// Sizes are in words, which are the groups of 64 sequences that have a match.
extension Dispatcher {
    /// The number of words that ``shrinkBacklog(toWords:)`` could release.
    public var spareWords: Int { backlog?.spareWords ?? 0 }

    /// The sequence from which the matches are only counted, if any are.
    public var countedFrom: Sequence? { backlog?.counted.start }

    /// Whether a scan or a review has work.
    public var needsSearch: Bool { backlog?.needsSearch == true }

    /// Returns the end of the counted range that contains a sequence, if one does.
    ///
    /// The consumer needs exactly those messages in the range that match its filters.
    public func countedEnd(from sequence: Sequence) -> Sequence? {
        backlog?.counted.end(ofRangeWith: sequence)
    }

    /// Replaces the later matches with counts, so that at most `words` spare words are left.
    public mutating func shrinkBacklog(toWords words: Int) { backlog?.shrink(toWords: words) }

    /// Returns the counted range to search next, or `nil` if there is none or the scan goes first.
    ///
    /// A new review covers about `words` words.
    public mutating func nextReview(words: Int) -> Range<Sequence>? {
        backlog?.nextReview(words: words)
    }

    /// Takes the next matches in the range under review, in ascending order.
    ///
    /// - Precondition: They are not deleted. ``advanceReview(to:)`` follows before any other call.
    public mutating func confirmMatches(_ bits: UInt64, inWord word: UInt64) {
        backlog?.confirm(bits, inWord: word)
    }

    /// Records that the review has found all matches before `position`.
    public mutating func advanceReview(to position: Sequence) {
        tracker.counter.add(.deleted, backlog?.advanceReview(to: position) ?? 0)
    }

    /// Asks for the reviews that make ``pendingCount(_:)`` exact, and returns a ticket for them.
    public mutating func requestRecount() -> UInt64 { backlog?.requestRecount() ?? 0 }

    /// Returns whether ``pendingCount(_:)`` has all matches, and none deleted before a ticket.
    public func isCounted(for ticket: UInt64) -> Bool {
        scanPosition == nil && backlog?.counted.isRecounted(for: ticket) != false
    }
}
