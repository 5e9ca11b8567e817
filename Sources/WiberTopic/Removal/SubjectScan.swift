public import WiberBase
import WiberSubject

/// The position of a walk over the subjects that match a pattern, which takes several steps.
///
/// Each subject that exists throughout the walk is visited once.
public struct SubjectScan: Sendable {
    /// The maximum number of subjects that one step looks at.
    public static let stepMax = 16_384

    private var walk: SubjectWalk

    /// Creates a walk that has not started.
    public init(pattern: [UInt8]) { walk = SubjectWalk(pattern: pattern) }

    /// Whether all subjects have been visited.
    public var isDone: Bool { walk.isDone }

    /// Takes the next step, in which `visit` sees the messages in `range` of each subject.
    ///
    /// The walk does not move until the topic's index is complete.
    public mutating func advance(
        in topic: borrowing TopicState,
        _ range: Range<Sequence>,
        most: Int = stepMax,
        visit: (SubjectMessages) -> Void
    ) {
        guard topic.isIndexComplete, let index = topic.index else { return }
        let start = max(range.lowerBound, topic.committed.firstSequence)
        let end = min(range.upperBound, topic.committed.nextSequence)
        let removed = topic.removals.committed
        index.advance(&walk, most: most) { number in
            let rows = index.rows(number, from: start, before: end)
            visit(SubjectMessages(subject: index.subject(number), rows: rows, removed: removed))
            return true
        }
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
