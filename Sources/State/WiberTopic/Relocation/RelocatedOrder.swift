public import WiberBase

/// Puts the relocated messages of a damaged log in order, over several scans of that log.
///
/// The first scan notes which messages are readable in any entry. Each later scan takes those that
/// come next.
public struct RelocatedOrder {
    /// The sequence after the relocated ones.
    public let end: Sequence
    private let contents: TopicContents
    /// The sequences that are deleted, unreadable or already taken.
    private var absent = SequenceSet()

    /// Creates an order in which no message is readable yet.
    public init(_ contents: TopicContents) {
        self.contents = contents
        end = max(contents.firstSequence, contents.relocations.end)
        absent.insert(.zero..<end)
    }

    /// The next message to take, or `nil` if none is left.
    public var next: Sequence? {
        let next = absent.firstAbsent(from: .zero)
        return next < end ? next : nil
    }

    /// Records that a message is readable.
    public mutating func noteReadable(_ sequence: Sequence) {
        if contents.has(sequence) { absent.remove(sequence) }
    }

    /// Takes a message if it is the next one.
    public mutating func take(_ sequence: Sequence) -> Bool {
        sequence == next && absent.insert(sequence)
    }
}
