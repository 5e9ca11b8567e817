import WiberBase

/// The summary of a topic's IDs that are in the window but not in memory.
struct SpilledIDs {
    private var spans: ArraySlice<IDSpan> = []
    /// Whether some IDs are only in the log, so that any message may have one.
    private var isIncomplete = false
    private(set) var count = 0

    init() {}

    init(_ spans: [IDSpan], isIncomplete: Bool) {
        self.spans = spans[...]
        self.isIncomplete = isIncomplete
        count = spans.reduce(0) { $0 + $1.count }
    }

    var firstIndex: LogIndex? { isIncomplete ? LogIndex(1) : spans.first?.firstIndex }
    var firstSequence: Sequence? { isIncomplete ? Sequence(1) : spans.first?.sequences.lowerBound }
    var lastTime: Timestamp? { spans.last?.lastTime }

    /// Whether a message in `start..<end` may have one of the IDs.
    func remembers(from start: Sequence, to end: Sequence) -> Bool {
        var (low, high) = (spans.startIndex, spans.endIndex)
        while low < high {
            let middle = (low + high) / 2
            if spans[middle].sequences.upperBound < start {
                low = middle + 1
            } else {
                high = middle
            }
        }
        return isIncomplete || low < spans.endIndex && spans[low].sequences.lowerBound < end
    }

    mutating func expire(before limit: Timestamp) {
        while let first = spans.first, first.lastTime < limit {
            count -= first.count
            spans = spans.count == 1 ? [] : spans.dropFirst()
        }
    }
}
