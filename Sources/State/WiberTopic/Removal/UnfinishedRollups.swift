import WiberBase

/// The ranges of the log that may contain subject rollups whose removals were not all logged.
///
/// A chunk holds a few thousand removals. The rest wait in the leader's memory for later chunks. If
/// a term ends with chunks that are full of removals, some may therefore have been lost. Every
/// replica can tell this from the committed headers alone, even at startup.
///
/// A chunk also counts as full while the leader reads a rollup's rows from the index files. The
/// chunk of such a rollup always has a removal.
struct UnfinishedRollups {
    private typealias Messages = (start: Sequence, end: Sequence)

    /// The maximum number of ranges.
    ///
    /// Beyond it the newest range grows, which costs extra reads.
    private static let rangesMax = 16

    /// The messages in full chunks since the leader's queue was last empty.
    private var open: (term: Term, messages: Messages)?
    /// The ranges whose term has ended, oldest first.
    private var ranges: [Messages] = []
    /// The sequence before which this leader has queued all missing removals.
    var finished = Sequence.zero

    /// The first sequence from `first` on that still has to be checked.
    func next(from first: Sequence) -> Sequence? {
        let first = max(first, finished)
        return ranges.first { $0.end > first }.map { max($0.start, first) }
    }

    /// Tracks a committed chunk; the caller may skip chunks that have no removals and are not full.
    mutating func committed(_ header: ChunkHeader) {
        if let (term, messages) = open, term != header.term {
            open = nil
            add(messages, from: header.firstSequence)
        }
        guard header.kind == .messages || header.removalCount > 0 else { return }
        if !header.isFullOfRemovals, !header.continuesRollup {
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

/// The encoding in a ``TopicCheckpoint``, which omits the progress of a leader.
extension UnfinishedRollups {
    init(from reader: inout ByteReader) throws(CodecError) {
        self.init()
        let term = try reader.identifier(Term.self)
        let messages = try reader.sequences()
        if term > .zero { open = (term, (messages.lowerBound, messages.upperBound)) }
        let count = try reader.integer(UInt8.self)
        guard count <= Self.rangesMax else {
            throw .invalid(field: "rollups", value: UInt64(count))
        }
        for _ in 0..<count {
            let range = try reader.sequences()
            ranges.append((range.lowerBound, range.upperBound))
        }
    }

    func encode(into bytes: inout [UInt8]) {
        bytes.appendInteger(open?.term.rawValue ?? 0)
        bytes.appendInteger(open?.messages.start.rawValue ?? 0)
        bytes.appendInteger(open?.messages.end.rawValue ?? 0)
        bytes.append(UInt8(ranges.count))
        for range in ranges {
            bytes.appendInteger(range.start.rawValue)
            bytes.appendInteger(range.end.rawValue)
        }
    }
}

extension ChunkHeader {
    fileprivate var isFullOfRemovals: Bool {
        removalCount >= Self.removalsMax || Int(length) + Removal.size > Self.lengthMax
    }
}
