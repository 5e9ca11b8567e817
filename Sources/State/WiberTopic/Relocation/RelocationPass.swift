public import WiberBase

/// A leader's progress in repeating a topic's oldest messages and digests at the end of its log
/// (docs/design/segments.md#relocating-old-messages,
/// docs/design/disk-space.md#freeing-space-early).
///
/// The caller reads the chunks that ``needs(_:)`` names, and appends the entries that
/// ``takeEntry(_:header:)`` builds. A pass is valid only in the term in which it began.
public struct RelocationPass {
    /// The facts about a closed segment that decide whether a pass is worthwhile.
    public struct Segment {
        /// The index of the segment's last entry.
        public let lastIndex: LogIndex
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

    /// The rule that decides whether a pass is worthwhile.
    public enum Gain {
        /// The topic is busy, so the pass must free many times its cost, and at least `bytes`.
        case large(bytes: UInt64)

        /// The topic is at rest or short of space, so `bytes` are enough.
        case sufficient(bytes: UInt64)
    }

    /// The bytes that each message of a busy topic counts in addition to its body.
    ///
    /// This exceeds what a message needs in a chunk of its own, so a busy topic without dead entries
    /// never qualifies.
    private static let messageOverhead: UInt64 = 128

    /// The pass of a busy topic must free these multiples of the size of its messages and digests.
    ///
    /// Digests expire by themselves, and often belong to topics that otherwise need no pass.
    private static let gainFactors: (messages: UInt64, digests: UInt64) = (3, 20)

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

    /// The size of the topic's messages after a pass, in bytes.
    public static func messageBytes(_ topic: TopicState) -> UInt64 {
        topic.liveBytes &+ topic.liveMessages &* UInt64(Relocation.rowSize)
    }

    /// The size of the topic's digests after a pass, at most, in bytes.
    public static func digestBytes(_ topic: TopicState) -> UInt64 {
        UInt64(topic.ids.count * (Relocation.rowSize + Digest128.size))
    }

    /// The size that segments must have for a pass to be worthwhile, in bytes.
    public static func gainNeeded(_ topic: TopicState, _ gain: Gain) -> UInt64 {
        switch gain {
        case .sufficient(let bytes): return bytes
        case .large(let bytes):
            let messages = topic.liveBytes &+ topic.liveMessages &* messageOverhead
            let digests = gainFactors.digests &* digestBytes(topic)
            return max(bytes, gainFactors.messages &* messages &+ digests)
        }
    }

    /// Whether the topic has finished all rollups, which only the original chunks can reveal.
    public static func hasFinishedRollups(_ topic: TopicState) -> Bool {
        !topic.configuration.allowsRollup
            || !topic.owesRemovals && topic.unfinishedRollups.next(from: topic.firstSequence) == nil
    }

    /// Plans a pass, or returns `nil` if it would free too little.
    ///
    /// - Parameters:
    ///   - topic: The leader's state.
    ///   - segments: The first segments of the log, as far as only messages and digests keep them.
    ///   - gain: The least that a pass must free.
    ///   - entryBytes: The size at which an entry is closed, at most 128 KiB.
    public init?(_ topic: TopicState, segments: [Segment], gain: Gain, entryBytes: Int) {
        let (first, table) = (topic.firstNeeded, topic.relocations)
        let releases = table.releases(from: first, through: table.lastIndex)
        let lastReleased = segments.lastIndex { segment in
            segment.nextSequence <= first
                || releases.contains {
                    segment.nextSequence <= $0.sequence && segment.lastIndex < $0.index
                }
        }
        let kept = segments[(lastReleased.map { $0 + 1 } ?? 0)...]
        let needed = Self.gainNeeded(topic, gain)
        var counted = first
        if case .sufficient = gain { counted = .zero }
        func endIfWorthwhile(_ segments: ArraySlice<Segment>) -> Sequence? {
            let size = segments.reduce(0) { $0 + $1.size(from: counted) }
            return size >= needed ? segments.last?.nextSequence : nil
        }

        // Prefer to continue a run, which another leader may have left unfinished.
        if let run = table.lastRelease(from: first),
            let end = endIfWorthwhile(kept.prefix { $0.lastIndex < run.index })
        {
            (start, self.end) = (run.sequence, end)
        } else if let end = endIfWorthwhile(kept) {
            // Other replicas know the age of their IDs less exactly, and may need earlier ones.
            (start, self.end) = (Sequence(1), end)
        } else {
            return nil
        }
        next = start
        self.entryBytes = entryBytes
    }

    /// Whether no entries are left to append.
    public func isDone(_ topic: TopicState) -> Bool { max(start, topic.firstNeeded) >= end }

    /// The row from which ``add(_:_:)`` needs chunks next, or `nil` if an entry is ready.
    ///
    /// `message` is the first sequence from there on whose body is needed too.
    public mutating func needs(_ topic: TopicState) -> (row: Sequence, message: Sequence)? {
        guard rowBytes < entryBytes else { return nil }
        let message = topic.removals.firstKept(from: max(next, topic.tail.firstSequence))
        next = min(end, message, max(next, topic.ids.oldestSequence ?? message))
        return next < end ? (next, message) : nil
    }

    /// Moves past sequences that the log no longer has, because their digests have expired.
    public mutating func skip(to sequence: Sequence) { next = min(end, max(next, sequence)) }

    /// Takes the rows of consecutive entries, up to the first message that lacks its body.
    ///
    /// - Returns: Whether the pass has advanced.
    public mutating func add(_ chunks: [Chunk], _ topic: TopicState) -> Bool {
        let (before, first) = (next, topic.tail.firstSequence)
        let windowStart = topic.ids.expiredBefore
        var stop: Sequence?
        for chunk in chunks where stop == nil {
            chunk.forEachStoredRow(from: next) { stored in
                let isKept = stored.sequence >= first && !topic.removals.isTaken(stored.sequence)
                guard stored.sequence < end, !isKept || stored.body != nil else {
                    stop = stored.sequence
                    return false
                }
                var row = Relocation.Row(stored, keepsBody: isKept, windowStart: windowStart)
                if Mutant.digestsNotRelocated.isOn {
                    row = Relocation.Row(stored, keepsBody: isKept, windowStart: Timestamp(.max))
                }
                guard !row.isEmpty else { return true }
                rowBytes += row.byteCount
                rows.append(row)
                return true
            }
            next = min(end, stop ?? chunk.end(ofRowsFrom: next))
        }
        return next > before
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
        while var row = rows.first, taken.isEmpty || bytes + row.byteCount <= entryBytes {
            rows.popFirst()
            rowBytes -= row.byteCount
            if row.hasBody,
                row.sequence < header.firstSequence || topic.removals.isTaken(row.sequence)
            {
                row.dropBody()
            }
            guard !row.isEmpty else { continue }
            bytes += row.byteCount
            taken.append(row)
        }

        let range = start..<(rows.first?.sequence ?? next)
        let first = min(max(start, header.firstSequence), range.upperBound)
        let gone = topic.removals.takenCount(from: first, to: range.upperBound)
        let kept = UInt64(taken.count(where: \.hasBody))
        guard kept + gone == range.upperBound.rawValue - first.rawValue else {
            (next, rows, rowBytes) = (start, RingBuffer(), 0)
            return nil
        }
        start = range.upperBound
        return Relocation.finish(header, range: range, rows: taken)
    }
}
