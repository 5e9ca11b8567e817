public import WiberBase

/// A copy of the rows for one index file, which is made in several short steps.
public struct RowExtraction: Sendable {
    /// The sequences whose rows are copied.
    public let range: Range<Sequence>
    /// The rows that have been copied so far.
    public private(set) var rows = SubjectRows()
    /// The place at which the next step starts, or `nil` at the end.
    var position: (subject: [UInt8], next: Sequence)?
    private var lastSubject: [UInt8]?

    /// Creates a copy that has not started.
    public init(_ range: Range<Sequence>) {
        self.range = range
        position = ([], range.lowerBound)
    }

    /// Whether all rows have been copied.
    public var isDone: Bool { position == nil }

    mutating func add(
        _ part: ArraySlice<MessageIndex.Row>,
        of subject: [UInt8],
        isGone: (Sequence) -> Bool
    ) {
        for row in part where !isGone(row.sequence) {
            if lastSubject == subject {
                rows.append(row)
            } else {
                subject.withUnsafeBytes { rows.append($0, row) }
                lastSubject = subject
            }
        }
    }
}
