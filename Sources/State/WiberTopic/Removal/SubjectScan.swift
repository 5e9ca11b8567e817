public import WiberBase
import WiberSubject

/// The position of a walk over the subjects that match a pattern, which takes several steps.
///
/// Each subject that exists throughout the walk is visited once.
public struct SubjectScan: Sendable {
    /// The maximum number of subjects that one step looks at.
    public static let stepMax = 16_384

    /// The part of a subject's messages that the visitor uses.
    public enum Use: Sendable {
        /// The oldest or the newest message.
        case ends
        /// Their number.
        case count
        /// Any number of them.
        case all
    }

    private var walk: SubjectWalk
    private let use: Use
    /// The subject in which the last step has stopped, and the next sequence to look at there.
    private var interrupted: (subject: [UInt8], next: Sequence)?

    /// Creates a walk that has not started.
    public init(pattern: [UInt8], for use: Use) {
        walk = SubjectWalk(pattern: pattern)
        self.use = use
    }

    /// Whether all subjects have been visited.
    public var isDone: Bool { walk.isDone }

    /// Takes the next step, in which `visit` sees the messages in `range` of each subject.
    ///
    /// If the visitor must look at each message, it gets those of a large subject in several parts.
    /// The walk does not move until the topic's index is complete.
    ///
    /// - Returns: The cost of the step, in lookups.
    public mutating func advance(
        in topic: borrowing TopicState,
        _ range: Range<Sequence>,
        most: Int = stepMax,
        visit: (SubjectMessages) -> Void
    ) -> Int {
        guard topic.isIndexComplete, let index = topic.index else { return 0 }
        let start = max(range.lowerBound, topic.committed.firstSequence)
        let end = min(range.upperBound, topic.committed.nextSequence)
        let removed = topic.removals.committed
        let readsRows = use == .all || use == .count && !removed.isEmpty
        var (walk, rowCount) = (walk, 0)
        let subjects = index.advance(&walk, most: most) { number in
            let subject = index.subject(number)
            let resumed = interrupted.take().flatMap { $0.subject == subject ? $0.next : nil }
            let rows = index.rows(number, from: max(start, resumed ?? start), before: end)
            let part = readsRows ? rows.prefix(most * MessageIndex.subjectSteps - rowCount) : rows
            if readsRows { rowCount += part.count }
            visit(SubjectMessages(subject: subject, rows: part, removed: removed))
            guard part.count < rows.count else { return true }
            interrupted = (subject, rows[part.endIndex].sequence)
            return false
        }
        self.walk = walk
        return subjects * MessageIndex.subjectSteps + rowCount
    }
}

/// The committed messages of one subject.
public struct SubjectMessages {
    /// The subject.
    public let subject: [UInt8]
    let rows: ArraySlice<MessageIndex.Row>
    let removed: SequenceSet

    /// The number of messages.
    public var count: Int {
        removed.isEmpty ? rows.count : rows.count { !removed.contains($0.sequence) }
    }

    /// The sequence of the oldest message, or `nil` if there is none.
    public var oldest: Sequence? { rows.first { !removed.contains($0.sequence) }?.sequence }

    /// Returns the sequences of up to `count` of the newest messages, newest first.
    public func newest(_ count: Int) -> [Sequence] {
        var found: [Sequence] = []
        for row in rows.reversed() where !removed.contains(row.sequence) {
            guard found.count < count else { break }
            found.append(row.sequence)
        }
        return found
    }
}
