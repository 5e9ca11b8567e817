public import WiberSubject

/// The part of a topic's subject index that is in files, as the topic's state sees it.
///
/// The node implements this. Neither method blocks, touches the topic's state or answers a read
/// before it returns, so both may be called while that state is being changed.
public protocol StoredRows: AnyObject {
    /// Returns `false` only if the filters in memory prove that the subject has no stored row.
    func mayContain(_ subject: UnsafeRawBufferPointer) -> Bool

    /// Has a read answered in a later turn, after which the topic is marked as dirty.
    ///
    /// A read that needs a damaged file waits until the file has been rebuilt. A read to which
    /// nobody else holds a reference is dropped.
    func start(_ read: IndexRead)
}

/// A query of the index files that is under way, or has ended.
public final class IndexRead {
    /// The query, whose range ends at or before ``TopicState/storedBefore``.
    public let query: IndexQuery
    /// The answer, once it has arrived.
    public private(set) var answer: IndexAnswer?
    /// Whether the read has ended, which it does without an answer if the index was discarded.
    public private(set) var hasEnded = false
    /// Called once when the read ends, at a moment when nobody accesses the topic's state.
    public var onEnd: (() -> Void)?

    /// Whether the node passes the answer to ``TopicState/cache(_:of:)``.
    public var isWorthCaching = false

    /// Creates a read that has not started.
    public init(_ query: IndexQuery) { self.query = query }

    /// Ends the read.
    public func end(with answer: IndexAnswer?) {
        self.answer = answer
        hasEnded = true
        onEnd.take()?()
    }
}
