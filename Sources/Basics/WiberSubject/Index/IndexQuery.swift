public import WiberBase

/// A request for some of the rows in a topic's index files.
///
/// Its answer is a fact about a range of committed sequences, so it stays true when files merge.
public struct IndexQuery: Sendable {
    /// The rows to find.
    public enum Target: Sendable {
        /// The oldest rows of one subject, in which wildcards have no meaning.
        case oldest(of: [UInt8])
        /// The newest rows of one subject, in which wildcards have no meaning.
        case newest(of: [UInt8])
        /// The first rows of the subjects that a walk has yet to visit.
        ///
        /// The subject at the walk's position has only its rows from the given sequence on.
        case walk(SubjectWalk, from: Sequence)
    }

    /// The rows to find.
    public var target: Target
    /// The sequences to look at.
    public var range: Range<Sequence>
    /// The maximum number of rows in the answer, which is at least 1.
    public var rowsMax: Int

    /// Creates a query from its fields.
    public init(_ target: Target, in range: Range<Sequence>, rowsMax: Int) {
        self.target = target
        self.range = range
        self.rowsMax = rowsMax
    }
}

/// The rows that the index files have for an ``IndexQuery``.
public struct IndexAnswer: Sendable {
    /// The rows, oldest first for each subject, even if the query asked for the newest ones.
    public var rows: SubjectRows
    /// The query for the remaining rows, or `nil` if there are none.
    ///
    /// For one subject it has a smaller range. For a walk it has a later position, and the answer
    /// may then be empty, because the work for each answer is limited.
    public var rest: IndexQuery?

    /// Creates an answer from its fields.
    public init(rows: SubjectRows = SubjectRows(), rest: IndexQuery? = nil) {
        self.rows = rows
        self.rest = rest
    }
}
