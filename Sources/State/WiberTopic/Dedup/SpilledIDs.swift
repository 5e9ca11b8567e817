import WiberBase

/// The summary of a topic's IDs that are in the window but not in memory.
struct SpilledIDs {
    private var spans: ArraySlice<IDSpan> = []
    /// Whether some IDs are only in the log, so that any message may have one.
    private(set) var isIncomplete = false
    private(set) var count = 0

    init() {}

    init(_ spans: [IDSpan], isIncomplete: Bool) {
        self.spans = spans[...]
        self.isIncomplete = isIncomplete
        count = spans.reduce(0) { $0 + $1.count }
    }

    var firstSequence: Sequence? { isIncomplete ? Sequence(1) : spans.first?.sequences.lowerBound }
    var lastTime: Timestamp? { spans.last?.lastTime }

    mutating func expire(before limit: Timestamp) {
        while let first = spans.first, first.lastTime < limit {
            count -= first.count
            spans = spans.count == 1 ? [] : spans.dropFirst()
        }
    }
}
