public import WiberBase
public import WiberSubject

/// A search of the subject index for committed messages, which takes one or more short steps.
///
/// The results come in the order of their sequences. Some may have been deleted since they were
/// found.
public struct MessageSearch {
    /// The matching messages to find.
    public enum Goal: Sendable {
        /// The oldest one.
        case oldest
        /// The newest one.
        case newest
        /// The newest one of each subject.
        case newestOfEach
        /// All of them.
        case all
    }

    private let goal: Goal
    private let range: Range<Sequence>
    /// The walks that are not finished, of which the last one is under way.
    private var walks: [SubjectWalk]
    /// The subject in which the last step has stopped, and the sequences that are left there.
    private var interrupted: (subject: [UInt8], rest: Range<Sequence>)?
    /// The result for ``Goal/oldest`` and ``Goal/newest``.
    private var best: Sequence?
    private var found = FoundSequences()

    /// Creates a search for the messages in `range` whose subjects any of the walks visits.
    public init(_ goal: Goal, walks: [SubjectWalk], in range: Range<Sequence>) {
        self.goal = goal
        self.range = range
        self.walks = walks
    }

    /// Whether all results have been found.
    public var isDone: Bool { walks.isEmpty }
    /// The number of results that have been found and not taken.
    public var count: Int { best == nil ? found.count : 1 }
    /// The approximate memory for the results, in bytes.
    public var byteCount: Int { found.byteCount }

    /// Takes the result with the lowest sequence.
    public mutating func popFirst() -> Sequence? { best.take() ?? found.popFirst() }

    /// Takes the first results, as the bits of a group of 64 sequences that starts at `64 * word`.
    public mutating func popWord() -> (word: UInt64, bits: UInt64)? {
        if let best = best.take() { found.insert(best) }
        return found.popWord()
    }

    /// Continues for about `most` steps of one lookup each, unless the topic's index is incomplete.
    ///
    /// - Returns: The number of steps taken.
    public mutating func advance(in topic: borrowing TopicState, most: Int) -> Int {
        guard topic.isIndexComplete, let index = topic.index else { return 0 }
        let start = max(range.lowerBound, topic.committed.firstSequence)
        let end = min(range.upperBound, topic.committed.nextSequence)
        let removed = topic.removals.committed
        var (subjectSteps, rowSteps) = (0, 0)
        while subjectSteps + rowSteps < most, var walk = walks.popLast() {
            let subjects = max(1, (most - subjectSteps) / MessageIndex.subjectSteps)
            let count = index.advance(&walk, most: subjects) { number in
                var wanted = start..<max(start, end)
                if let (subject, rest) = interrupted.take(), subject == index.subject(number) {
                    wanted = rest.clamped(to: wanted)
                }
                let rows = index.rows(number, from: wanted.lowerBound, before: wanted.upperBound)
                let rest = add(rows, removed, most: most, steps: &rowSteps)
                guard let first = rest.first, let last = rest.last else { return true }
                interrupted = (index.subject(number), first.sequence..<last.sequence.next)
                return false
            }
            subjectSteps += count * MessageIndex.subjectSteps
            if !walk.isDone { walks.append(walk) }
        }
        return subjectSteps + rowSteps
    }

    /// Adds the results among one subject's rows, and returns the rows that are left to look at.
    private mutating func add(
        _ rows: ArraySlice<MessageIndex.Row>,
        _ removed: SequenceSet,
        most: Int,
        steps: inout Int
    ) -> ArraySlice<MessageIndex.Row> {
        var rest = rows
        let isBackwards = goal == .newest || goal == .newestOfEach
        while steps < most,
            let sequence = (isBackwards ? rest.popLast() : rest.popFirst())?.sequence
        {
            steps += 1
            guard !removed.contains(sequence) else { continue }
            switch goal {
            case .oldest: best = min(sequence, best ?? sequence)
            case .newest: best = max(sequence, best ?? sequence)
            case .newestOfEach, .all: found.insert(sequence)
            }
            if goal != .all { return [] }
        }
        return rest
    }
}

/// A set of sequences that are added in any order and taken in ascending order, without a sort.
private struct FoundSequences {
    /// The members of each group of 64 sequences, by the first sequence divided by 64.
    private var words: [UInt64: UInt64] = [:]
    private var keys = Heap<UInt64>()
    private(set) var count = 0

    var byteCount: Int { 48 * words.count }

    mutating func insert(_ sequence: Sequence) {
        let (key, bit) = (sequence.rawValue >> 6, UInt64(1) << (sequence.rawValue & 63))
        let old = Self.set(bit, in: &words[key, default: 0])
        if old == 0 { keys.insert(key) }
        if old & bit == 0 { count += 1 }
    }

    /// Sets a bit with a single lookup of its word, and returns the previous word.
    private static func set(_ bit: UInt64, in word: inout UInt64) -> UInt64 {
        defer { word |= bit }
        return word
    }

    mutating func popWord() -> (word: UInt64, bits: UInt64)? {
        guard let key = keys.popFirst(), let bits = words.removeValue(forKey: key) else {
            return nil
        }
        count -= bits.nonzeroBitCount
        return (key, bits)
    }

    mutating func popFirst() -> Sequence? {
        guard let key = keys.first, let word = words[key] else { return nil }
        let rest = word & (word - 1)
        words[key] = rest == 0 ? nil : rest
        if rest == 0 { keys.popFirst() }
        count -= 1
        return Sequence(key << 6 | UInt64(word.trailingZeroBitCount))
    }
}
