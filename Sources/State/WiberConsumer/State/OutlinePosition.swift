public import WiberBase

/// The boundary between two pages of a topic's consumers.
///
/// Its text is a consumer's name. Inside a consumer, a space and a sequence follow.
public struct OutlinePosition: Sendable {
    let name: ByteString
    private let sequence: Sequence?

    /// Parses a boundary, of which the empty one is the start or the end of all consumers.
    public init(_ text: ByteString) {
        let parts = text.utf8.split(separator: UInt8(ascii: " ")).map { ByteString(bytes: $0) }
        let number = parts.count == 2 ? UInt64(parts[1].text) : nil
        name = number == nil ? text : parts[0]
        sequence = number.map { Sequence(min($0, UInt64.max / 2)) }
    }

    /// Whether the boundary divides a consumer.
    var isInsideConsumer: Bool { sequence != nil }

    /// Returns whether a page from here to `end` deletes the consumer of this name if it lacks it.
    public func covers(_ other: ByteString, before end: OutlinePosition) -> Bool {
        !(other < name) && (end.name.isEmpty || other < end.name)
    }

    static func text(_ name: ByteString, at sequence: Sequence) -> ByteString {
        ByteString(bytes: name.utf8 + Array(" \(sequence.rawValue)".utf8))
    }

    /// Returns the sequence at which the boundary divides a consumer, if it does.
    func sequence(in consumer: ByteString) -> Sequence? { consumer == name ? sequence : nil }
}
