public import WiberBase

/// A position in event-time order, from which any replica can continue.
///
/// Its text is the four fields in decimal, separated by dots.
public struct ReorderCursor: Equatable, Sendable, CustomStringConvertible {
    /// The sequence at which to read the log again.
    ///
    /// No earlier message is still held.
    public var start: Sequence
    /// The first sequence that had not been read.
    public var next: Sequence
    /// All messages before `next` with an event time up to this had been delivered.
    public var watermark: Timestamp
    /// How many messages the client has received beyond this position.
    public var skip: UInt64 = 0

    /// Creates the position before the message with sequence `start`.
    public init(start: Sequence) {
        self.start = start
        next = start
        watermark = .zero
    }

    /// Parses ``description``; `nil` if the text is not a cursor.
    public init?(_ text: String) {
        let fields = text.split(separator: ".", omittingEmptySubsequences: false)
        let numbers = fields.compactMap { UInt64($0) }
        guard fields.count == 4, numbers.count == 4, numbers[0] <= numbers[1],
            numbers[1] < .max / 2, numbers[3] < .max / 2
        else { return nil }
        start = Sequence(numbers[0])
        next = Sequence(numbers[1])
        watermark = Timestamp(numbers[2])
        skip = numbers[3]
    }

    /// The text that the protocol uses.
    public var description: String { "\(start).\(next).\(watermark.rawValue).\(skip)" }
}
