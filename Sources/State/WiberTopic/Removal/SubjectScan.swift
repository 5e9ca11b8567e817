public import WiberBase
import WiberSubject

/// The position of a walk over the subjects that match a pattern, which takes several steps.
///
/// Each subject that exists throughout the walk is visited once.
public struct SubjectScan {
    /// The maximum number of subjects that one step looks at.
    public static let stepMax = 16_384

    /// The part of a subject's messages that the visitor uses.
    public enum Use: Sendable {
        /// The newest message.
        case newest
        /// Their number.
        case count
        /// Any number of them.
        case all
    }

    private var cursor: SubjectCursor
    private let use: Use

    /// Creates a walk that has not started, and that skips the subjects before `first`.
    ///
    /// - Precondition: `first` matches the pattern.
    public init(pattern: [UInt8], for use: Use, from first: [UInt8]? = nil) {
        var walk = SubjectWalk(pattern: pattern)
        if let first { walk.resume(at: first) }
        cursor = SubjectCursor(walk, use == .newest ? .newestFirst : .oldestFirst)
        self.use = use
    }

    /// Creates a walk over all messages of one subject or alias, in which wildcards have no meaning.
    public init(literal name: [UInt8], _ order: SubjectCursor.Order = .oldestFirst) {
        cursor = SubjectCursor(SubjectWalk(literal: name), order)
        use = .all
    }

    /// Whether all subjects have been visited.
    public var isDone: Bool { cursor.isDone }

    /// The read of the index files that must end before the walk can continue.
    public var pendingRead: IndexRead? { cursor.pendingRead }

    /// Takes the next step, in which `visit` sees the messages in `range` of each subject.
    ///
    /// A visitor of the newest message sees only that message, once for each subject that has one.
    /// Other visitors may get a subject's messages in several parts, by default oldest first.
    /// The walk does not move until the topic's index is complete.
    ///
    /// - Returns: The cost of the step, in lookups.
    public mutating func advance(
        in topic: borrowing TopicState,
        _ range: Range<Sequence>,
        most: Int = stepMax,
        visit: (SubjectMessages) -> Void
    ) -> Int {
        let (removed, use) = (topic.removals.committed, use)
        return cursor.advance(in: topic, range, most: most * MessageIndex.subjectSteps) {
            part,
            steps in
            var rows = part.rows
            guard use == .newest else {
                if use == .all || !removed.isEmpty { steps += rows.count }
                visit(SubjectMessages(subject: part.subject, rows: rows, removed: removed))
                return .more
            }
            while let row = rows.last {
                guard removed.contains(row.sequence) else {
                    let end = rows.suffix(1)
                    visit(SubjectMessages(subject: part.subject, rows: end, removed: removed))
                    return .nextSubject
                }
                rows = rows.dropLast()
                steps += 1
            }
            return .more
        }
    }
}

/// Some of the committed messages of one subject.
public struct SubjectMessages {
    /// The subject.
    public let subject: [UInt8]
    let rows: ArraySlice<MessageIndex.Row>
    let removed: SequenceSet

    /// The number of messages.
    public var count: Int {
        removed.isEmpty ? rows.count : rows.count { !removed.contains($0.sequence) }
    }

    /// Calls `body` with each message's sequence and the size of its body, oldest first.
    public func forEachRow(_ body: (Sequence, _ length: UInt32) -> Void) {
        for row in rows where !removed.contains(row.sequence) { body(row.sequence, row.length) }
    }

    /// Calls `body` with the sequence of each message, oldest first.
    public func forEachSequence(_ body: (Sequence) -> Void) {
        for row in rows where !removed.contains(row.sequence) { body(row.sequence) }
    }
}
