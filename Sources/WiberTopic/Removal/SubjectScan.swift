public import WiberBase
import WiberSubject

/// The position of a walk over the subjects that match a pattern, which takes several steps.
///
/// Subjects are visited from last to first, so every subject that exists throughout the walk is
/// visited. A subject is visited twice if it takes the number of a dropped one between two steps.
public struct SubjectScan: Sendable {
    /// The maximum number of subjects that one step visits.
    public static let stepMax = 16_384

    let pattern: [UInt8]
    /// The number of subjects left to visit, or `nil` before the first step.
    var left: Int?

    /// Creates a walk that has not started.
    public init(pattern: [UInt8]) { self.pattern = pattern }

    /// Whether all subjects have been visited.
    public var isDone: Bool { left == 0 }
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

extension TopicState {
    /// Takes the next step of a walk, in which `visit` sees the messages in `range` of each subject.
    ///
    /// The walk does not move until the index is complete.
    public func advance(
        _ scan: inout SubjectScan,
        in range: Range<Sequence>,
        visit: (SubjectMessages) -> Void
    ) {
        guard isIndexComplete, let index else { return }
        let start = max(range.lowerBound, committed.firstSequence)
        let end = min(range.upperBound, committed.nextSequence)
        func show(_ number: Int) {
            let rows = index.rows(number, from: start, before: end)
            visit(
                SubjectMessages(
                    subject: index.subject(number),
                    rows: rows,
                    removed: removals.committed
                )
            )
        }
        let left = min(scan.left ?? .max, index.subjectCount)
        scan.left = scan.pattern.withUnsafeBytes { pattern in
            guard !Subject.isLiteral(pattern) else {
                if let number = index.number(of: pattern) { show(number) }
                return 0
            }
            let stop = max(0, left - SubjectScan.stepMax)
            for number in (stop..<left).reversed() where index.matches(number, pattern) {
                show(number)
            }
            return stop
        }
    }
}
