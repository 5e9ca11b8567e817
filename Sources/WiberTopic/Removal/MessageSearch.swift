public import WiberBase
import WiberSubject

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

    /// The maximum number of subjects that one step looks at.
    public static let subjectsPerStep = 4_096
    /// The maximum number of messages that one step looks at for ``Goal/all``.
    public static let messagesPerStep = 16_384

    private let goal: Goal
    private let range: Range<Sequence>
    /// The walks that are not finished, of which the last one is under way.
    private var walks: [SubjectWalk]
    /// The subject in which the last step has stopped, and the next sequence to look at there.
    private var interrupted: (subject: [UInt8], next: Sequence)?
    /// The result for ``Goal/oldest`` and ``Goal/newest``.
    private var best: Sequence?
    private var found = FoundSequences()

    /// Creates a search for the messages in `range` whose subjects match any of the patterns.
    public init(_ goal: Goal, matching patterns: [[UInt8]], in range: Range<Sequence>) {
        self.goal = goal
        self.range = range
        walks = patterns.map { SubjectWalk(pattern: $0) }
    }

    /// Whether all results have been found.
    public var isDone: Bool { walks.isEmpty }
    /// The number of results that have been found and not taken.
    public var count: Int { best == nil ? found.count : 1 }
    /// The approximate memory for the results, in bytes.
    public var byteCount: Int { found.byteCount }

    /// Takes the result with the lowest sequence.
    public mutating func popFirst() -> Sequence? { best.take() ?? found.popFirst() }

    /// Takes the next step, unless the topic's index is incomplete.
    ///
    /// - Returns: The number of subjects and messages that the step has looked at.
    public mutating func advance(in topic: borrowing TopicState) -> Int {
        guard topic.isIndexComplete, let index = topic.index else { return 0 }
        let start = max(range.lowerBound, topic.committed.firstSequence)
        let end = min(range.upperBound, topic.committed.nextSequence)
        let removed = topic.removals.committed
        var (subjects, messages) = (0, 0)
        while subjects < Self.subjectsPerStep, messages < Self.messagesPerStep,
            var walk = walks.popLast()
        {
            subjects += index.advance(&walk, most: Self.subjectsPerStep - subjects) { number in
                var from = start
                if let (subject, next) = interrupted.take(), subject == index.subject(number) {
                    from = max(start, next)
                }
                let rows = index.rows(number, from: from, before: end)
                let taken = goal == .all ? rows.prefix(Self.messagesPerStep - messages) : rows
                messages += add(taken, removed)
                guard taken.count < rows.count else { return true }
                interrupted = (index.subject(number), rows[taken.endIndex].sequence)
                return false
            }
            if !walk.isDone { walks.append(walk) }
        }
        return subjects + messages
    }

    /// Adds the results among one subject's rows, and returns how many rows that has cost.
    private mutating func add(_ rows: ArraySlice<MessageIndex.Row>, _ removed: SequenceSet) -> Int {
        func isKept(_ row: MessageIndex.Row) -> Bool { !removed.contains(row.sequence) }
        switch goal {
        case .oldest:
            if let first = rows.first(where: isKept)?.sequence { best = min(first, best ?? first) }
        case .newest:
            if let last = rows.last(where: isKept)?.sequence { best = max(last, best ?? last) }
        case .newestOfEach:
            if let last = rows.last(where: isKept)?.sequence { found.insert(last) }
        case .all:
            for row in rows where isKept(row) { found.insert(row.sequence) }
            return rows.count
        }
        return 0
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
        let word = words[key] ?? 0
        guard word & bit == 0 else { return }
        if word == 0 { keys.insert(key) }
        words[key] = word | bit
        count += 1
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
