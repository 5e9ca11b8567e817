public import WiberBase
import WiberSubject

/// Lookups by subject, which see only the committed log and ignore pending deletions.
extension TopicState {
    /// The sequence of a subject's newest message, or `nil` if it has none.
    ///
    /// - Precondition: ``isIndexComplete``.
    public func newest(of subject: [UInt8]) -> Sequence? {
        guard let number = number(of: subject) else { return nil }
        return index?.newest(
            number,
            from: committed.firstSequence,
            before: committed.nextSequence,
            isGone: isRemoved
        )?.sequence
    }

    /// The sequence of a subject's first message from `start` on, or `nil` if it has none.
    ///
    /// - Precondition: ``isIndexComplete``.
    public func first(of subject: [UInt8], from start: Sequence) -> Sequence? {
        guard let number = number(of: subject) else { return nil }
        return index?.oldest(
            number,
            from: max(start, committed.firstSequence),
            before: committed.nextSequence,
            isGone: isRemoved
        )?.sequence
    }

    func number(of subject: [UInt8]) -> Int? {
        subject.withUnsafeBytes { index?.number(of: $0) }
    }
}
