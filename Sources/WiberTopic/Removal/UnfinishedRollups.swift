import WiberBase

/// Where the log may have rollups of a subject whose leader did not get to name all that they take along.
///
/// A chunk names some thousand removals; the rest waits in the leader's memory for the next chunks. So
/// if a term ends with chunks that have no room for another removal, something may be left. Every
/// replica sees that from committed headers alone, also at a start.
struct UnfinishedRollups {
    private typealias Messages = (start: Sequence, end: Sequence)

    /// Beyond so many ranges the newest one grows, and is more to read.
    private static let rangesMax = 16

    /// The messages of full chunks since the leader's queue was empty last.
    private var open: (term: Term, messages: Messages)?
    /// Those whose term has ended, oldest first.
    private var ranges: [Messages] = []
    /// Before this message all is finished, as far as this leader has decided.
    var finished = Sequence.zero

    /// The first message from `first` on that is still to be looked at.
    func next(from first: Sequence) -> Sequence? {
        let first = max(first, finished)
        return ranges.first { $0.end > first }.map { max($0.start, first) }
    }

    /// Follows the committed log; chunks that neither have removals nor are full may be left out.
    mutating func committed(_ header: ChunkHeader) {
        if let (term, messages) = open, term != header.term {
            open = nil
            add(messages, from: header.firstSequence)
        }
        guard header.kind == .messages || header.removalCount > 0 else { return }
        if !header.isFullOfRemovals {
            open = nil
        } else if header.kind == .messages {
            let start = open?.messages.start ?? header.baseSequence
            open = (header.term, (start, header.nextSequence))
        }
    }

    private mutating func add(_ messages: Messages, from first: Sequence) {
        ranges.removeAll { $0.end <= first }
        guard ranges.count >= Self.rangesMax else { return ranges.append(messages) }
        ranges[ranges.count - 1].end = messages.end
    }
}

extension ChunkHeader {
    fileprivate var isFullOfRemovals: Bool {
        removalCount >= Self.removalsMax || Int(length) + Removal.size > Self.lengthMax
    }
}
