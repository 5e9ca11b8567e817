public import WiberBase

/// A leader's progress in repeating a topic's oldest messages at the end of its log (decision 38).
///
/// The caller reads the chunks that ``needs(_:)`` names, and appends the entries that
/// ``takeEntry(_:header:)`` builds. A pass is valid only in the term in which it began.
public struct RelocationPass {
    /// The facts about a closed segment that decide whether a pass is worthwhile.
    public struct Segment {
        let lastIndex: LogIndex
        let baseSequence: Sequence
        let nextSequence: Sequence
        let size: Int

        /// Describes a segment that takes `size` bytes on disk.
        public init(lastIndex: LogIndex, baseSequence: Sequence, nextSequence: Sequence, size: Int)
        {
            self.lastIndex = lastIndex
            self.baseSequence = baseSequence
            self.nextSequence = nextSequence
            self.size = size
        }

        /// The approximate bytes from `first` on, because retention will delete the others anyway.
        fileprivate func size(from first: Sequence) -> UInt64 {
            guard baseSequence < first, first < nextSequence else { return UInt64(size) }
            let all = Double(nextSequence.rawValue - baseSequence.rawValue)
            return UInt64(Double(size) * Double(nextSequence.rawValue - first.rawValue) / all)
        }
    }

    /// The bytes that each message counts in addition to its body.
    ///
    /// This exceeds what a message needs in a chunk of its own, so a topic without dead entries
    /// never qualifies.
    private static let messageOverhead: UInt64 = 128
    /// A pass must free this many times the size of all the topic's messages.
    private static let gainFactor: UInt64 = 3

    /// The sequence at which the next entry starts.
    private var start: Sequence
    /// The sequence after those that have been read.
    private var next: Sequence
    /// The sequence after the last one to relocate.
    private let end: Sequence
    /// The size at which an entry is closed, in bytes.
    private let entryBytes: Int
    /// The messages from ``start`` to ``next``.
    private var rows = RingBuffer<Relocation.Row>()
    private var rowBytes = 0

    /// The most that a pass can add to the log, in bytes.
    public static func cost(_ topic: TopicState) -> UInt64 {
        topic.liveBytes &+ topic.liveMessages &* messageOverhead
    }

    /// The size that segments must have for a pass to be worthwhile, in bytes.
    public static func gainNeeded(_ topic: TopicState) -> UInt64 { gainFactor &* cost(topic) }

    /// Whether the topic has finished all rollups, which only the original chunks can reveal.
    public static func hasFinishedRollups(_ topic: TopicState) -> Bool {
        !topic.configuration.allowsRollup
            || !topic.owesRemovals && topic.unfinishedRollups.next(from: topic.firstSequence) == nil
    }

    /// Plans a pass, or returns `nil` if it would free too little.
    ///
    /// - Parameters:
    ///   - topic: The leader's state.
    ///   - segments: The first segments of the log, as far as only messages keep them.
    ///   - gainMin: The least that a pass must free, in bytes.
    ///   - entryBytes: The size at which an entry is closed, at most 128 KiB.
    public init?(_ topic: TopicState, segments: [Segment], gainMin: Int, entryBytes: Int) {
        let (first, table) = (topic.firstSequence, topic.relocations)
        let releases = table.releases(from: first, through: table.lastIndex)
        let lastReleased = segments.lastIndex { segment in
            segment.nextSequence <= first
                || releases.contains {
                    segment.nextSequence <= $0.sequence && segment.lastIndex < $0.index
                }
        }
        let kept = segments[(lastReleased.map { $0 + 1 } ?? 0)...]
        let needed = max(UInt64(gainMin), Self.gainNeeded(topic))
        func endIfWorthwhile(_ segments: ArraySlice<Segment>) -> Sequence? {
            let gain = segments.reduce(0) { $0 + $1.size(from: first) }
            return gain >= needed ? segments.last?.nextSequence : nil
        }
        // Prefer to continue a run, which another leader may have left unfinished.
        if let run = table.lastRelease(from: first),
            let end = endIfWorthwhile(kept.prefix { $0.lastIndex < run.index })
        {
            (start, self.end) = (run.sequence, end)
        } else if let end = endIfWorthwhile(kept) {
            (start, self.end) = (first, end)
        } else {
            return nil
        }
        next = start
        self.entryBytes = entryBytes
    }

    /// Whether no entries are left to append.
    public func isDone(_ topic: TopicState) -> Bool { max(start, topic.firstSequence) >= end }

    /// The message whose chunk ``add(_:)`` needs next, or `nil` if an entry is ready.
    public mutating func needs(_ topic: TopicState) -> Sequence? {
        guard rowBytes < entryBytes else { return nil }
        next = min(end, topic.removals.firstKept(from: max(next, topic.tail.firstSequence)))
        return next < end ? next : nil
    }

    /// Takes the messages of a chunk from the one that is needed on.
    public mutating func add(_ chunk: Chunk, _ topic: TopicState) {
        chunk.forEachMessage(from: next) { message in
            guard message.sequence < end else { return false }
            guard !topic.removals.isTaken(message.sequence) else { return true }
            let row = Relocation.Row(message)
            rowBytes += row.byteCount
            rows.append(row)
            return true
        }
        next = min(end, max(next, chunk.header.nextSequence))
    }

    /// Builds the next entry for the end of the log, from the header of a control entry.
    ///
    /// It leaves out the messages that the log has deleted since they were read. An erasure
    /// therefore never precedes a copy of its message.
    ///
    /// - Precondition: ``needs(_:)`` has returned `nil`, and the pass is not done.
    /// - Returns: `nil` if a message is missing. The pass then reads the same range again.
    public mutating func takeEntry(_ topic: TopicState, header: ChunkHeader) -> Chunk? {
        var taken: [Relocation.Row] = []
        var bytes = 0
        while let row = rows.first, taken.isEmpty || bytes + row.byteCount <= entryBytes {
            rows.popFirst()
            rowBytes -= row.byteCount
            guard row.sequence >= header.firstSequence, !topic.removals.isTaken(row.sequence)
            else { continue }
            bytes += row.byteCount
            taken.append(row)
        }
        let range = start..<(rows.first?.sequence ?? next)
        let first = min(max(start, header.firstSequence), range.upperBound)
        let gone = topic.removals.takenCount(from: first, to: range.upperBound)
        guard UInt64(taken.count) + gone == range.upperBound.rawValue - first.rawValue else {
            (next, rows, rowBytes) = (start, RingBuffer(), 0)
            return nil
        }
        start = range.upperBound
        return Relocation.finish(header, range: range, rows: taken)
    }
}
