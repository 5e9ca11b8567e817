import WiberBase
public import WiberJSON

/// The place in a topic up to which an event stream has got, as `Last-Event-ID` states it.
///
///     <topic's time of creation, in base 36>-<last sequence>
public struct EventID: Equatable, Sendable, CustomStringConvertible {
    /// The number that tells a topic from an earlier one of the same name.
    public let topic: UInt64
    /// The last sequence that the stream has passed; zero before the first one.
    public let sequence: UInt64

    /// Creates an ID.
    public init(topic: UInt64, sequence: UInt64) { (self.topic, self.sequence) = (topic, sequence) }

    /// Parses an ID, or returns `nil` if it is malformed.
    public init?(_ text: ArraySlice<UInt8>) {
        let parts = text.split(separator: UInt8(ascii: "-"), omittingEmptySubsequences: false)
        guard parts.count == 2, let topic = UInt64(parts[0].shown, radix: 36),
            let sequence = parts[1].decimal
        else { return nil }
        self.init(topic: topic, sequence: sequence)
    }

    /// The text that clients get.
    public var description: String {
        var bytes: [UInt8] = []
        write(into: &bytes)
        return String(decoding: bytes, as: UTF8.self)
    }

    fileprivate func write(into bytes: inout [UInt8]) {
        // The number has at most 13 digits, which the hyphen follows.
        withUnsafeTemporaryAllocation(byteCount: 14, alignment: 1) { text in
            var (rest, start): (UInt64, Int) = (topic, 13)
            text[start] = UInt8(ascii: "-")
            repeat {
                let digit: UInt8 = UInt8(rest % 36)
                (rest, start) = (rest / 36, start - 1)
                text[start] = digit < 10 ? digit + 0x30 : digit + 0x57
            } while rest > 0
            bytes.appendBytes(UnsafeRawBufferPointer(rebasing: text[start...]))
        }
        bytes.appendDecimal(sequence)
    }
}

/// Writes Server-Sent Events (HTML Living Standard §9.2).
public enum EventWriter {
    /// The line that makes a browser reconnect half a second after the end of a stream.
    public static let retryLine = Array("retry: 500\n".utf8)
    /// The end of a body with chunks.
    public static let lastChunk = Array("0\r\n\r\n".utf8)

    /// Returns an event with a JSON object as its data; a message has no `name`.
    public static func event(
        _ name: StaticString?,
        id: EventID?,
        _ write: (inout JSONWriter) -> Void
    ) -> [UInt8] {
        var event: [UInt8] = []
        append(name, id: id, to: &event, write)
        return event
    }

    /// Appends what ``event(_:id:_:)`` returns.
    public static func append(
        _ name: StaticString?,
        id: EventID?,
        to output: inout [UInt8],
        _ write: (inout JSONWriter) -> Void
    ) {
        if let name {
            output.appendLiteral("event: ")
            output.appendLiteral(name)
            output.appendLiteral("\n")
        }
        if let id {
            output.appendLiteral("id: ")
            id.write(into: &output)
            output.appendLiteral("\n")
        }
        output.appendLiteral("data: ")
        JSONWriter.appendObject(to: &output, write)
        output.appendLiteral("\n\n")
    }

    /// Appends the events that `write` writes, as one chunk if the body `isChunked`.
    public static func frame(
        isChunked: Bool,
        into output: inout [UInt8],
        _ write: (inout [UInt8]) -> Void
    ) {
        guard isChunked else { return write(&output) }
        let start = output.count
        output.appendLiteral("00000000\r\n")
        write(&output)
        var size = output.count - start - 10
        // An empty chunk would end the body.
        guard size > 0 else { return output.removeLast(10) }
        for index in (start..<(start + 8)).reversed() {
            let digit = UInt8(size & 15)
            output[index] = digit < 10 ? digit + 0x30 : digit + 0x57
            size >>= 4
        }
        output.appendLiteral("\r\n")
    }
}
