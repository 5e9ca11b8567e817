public import WiberBase
public import WiberSubject

/// A search of the subject index for committed messages, which takes one or more short steps.
///
/// The results come in the order of their sequences. Some may have been deleted since they were
/// found. A search for the oldest or for all messages skips no match before its last result.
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

    /// The state of a search whose results must all be the newest at one moment.
    private struct Snapshot {
        var newest: [[UInt8]: Sequence] = [:]
        var hasWaited = false
    }

    private let goal: Goal
    private var range: Range<Sequence>
    private let walks: [SubjectWalk]
    /// The walks that the current pass has not started.
    private var unstarted: ArraySlice<SubjectWalk>
    /// The end of the topic when the current pass began.
    private var passStart: Sequence?
    private var cursor: SubjectCursor?
    /// The result for ``Goal/oldest`` and ``Goal/newest``.
    private var best: Sequence?
    private var found = FoundSequences()
    /// The highest sequence that has been added to `found`.
    private var highest = Sequence.zero
    private var snapshot: Snapshot?

    /// Creates a search for the messages in `range` whose subjects any of the walks visits.
    public init(_ goal: Goal, walks: [SubjectWalk], in range: Range<Sequence>) {
        self.goal = goal
        self.range = range
        self.walks = walks
        unstarted = walks[...]
    }

    /// Creates a search for the newest message of each subject, all at the moment of its last step.
    ///
    /// A pass that has waited for the files is followed by one over the messages that arrived
    /// meanwhile. The subjects stay in memory, so the caller must limit ``count``.
    public init(snapshotOf walks: [SubjectWalk], in range: Range<Sequence>) {
        self.init(.newestOfEach, walks: walks, in: range)
        snapshot = Snapshot()
    }

    /// Whether all results have been found.
    public var isDone: Bool { unstarted.isEmpty && cursor == nil }

    /// The read of the index files that must end before the search can continue.
    public var pendingRead: IndexRead? { cursor?.pendingRead }
    /// The number of results that have been found and not taken.
    public var count: Int { snapshot?.newest.count ?? (best == nil ? found.count : 1) }
    /// One of the results, unless there is none or the search is a snapshot.
    public var anyResult: Sequence? { best ?? (found.count > 0 ? highest : nil) }
    /// The approximate memory for the results and for unvisited rows, in bytes.
    public var byteCount: Int { found.byteCount + (cursor?.byteCount ?? 0) }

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
        guard topic.isIndexComplete else { return 0 }
        let (removed, next) = (topic.removals.committed, topic.committed.nextSequence)
        let order: SubjectCursor.Order = isBackwards ? .newestFirst : .oldestFirst
        passStart = passStart ?? next
        var total = 0
        while total < most, pendingRead == nil,
            var moving = cursor.take() ?? unstarted.popFirst().map({ SubjectCursor($0, order) })
        {
            let steps = moving.advance(in: topic, range, most: most - total) { part, steps in
                add(part, removed, steps: &steps)
            }
            total += max(1, steps)
            if !moving.isDone { cursor = moving }
            if let best { narrow(to: best) }
        }
        if pendingRead != nil { snapshot?.hasWaited = true }
        if isDone { finishPass(before: min(next, range.upperBound)) }
        return total
    }

    private var isBackwards: Bool { goal == .newest || goal == .newestOfEach }

    /// Leaves out the sequences that cannot improve the result, and with them most files.
    private mutating func narrow(to best: Sequence) {
        range = (goal == .newest ? best.next..<Sequence(.max) : .zero..<best).clamped(to: range)
    }

    /// Adds the results among some rows of one subject.
    private mutating func add(
        _ part: SubjectCursor.Part,
        _ removed: SequenceSet,
        steps: inout Int
    ) -> SubjectCursor.Next {
        var rest = part.rows
        while let sequence = (isBackwards ? rest.popLast() : rest.popFirst())?.sequence {
            steps += 1
            guard !removed.contains(sequence) else { continue }
            switch goal {
            case .oldest: best = min(sequence, best ?? sequence)
            case .newest: best = max(sequence, best ?? sequence)
            case .newestOfEach where snapshot != nil: snapshot?.newest[part.subject] = sequence
            case .newestOfEach, .all:
                found.insert(sequence)
                highest = max(highest, sequence)
            }
            if goal != .all { return .nextSubject }
        }
        return .more
    }

    /// Starts a pass over the messages that arrived during this one, if the results need that.
    private mutating func finishPass(before end: Sequence) {
        guard let start = passStart.take() else { return }
        guard let pass = snapshot.take() else {
            // A subject that was visited early may have got a message before the last result.
            let last = best ?? highest
            if !isBackwards, start < last { beginPass(over: start..<last) }
            return
        }
        guard pass.hasWaited, start < end else {
            for sequence in pass.newest.values.sorted() { found.insert(sequence) }
            return
        }
        beginPass(over: start..<range.upperBound)
        snapshot = Snapshot(newest: pass.newest)
    }

    private mutating func beginPass(over sequences: Range<Sequence>) {
        range = sequences.clamped(to: range)
        unstarted = walks[...]
    }
}
