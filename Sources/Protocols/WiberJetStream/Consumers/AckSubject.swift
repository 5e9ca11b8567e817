public import WiberBase
public import WiberConsumer

/// The reply subject of a delivered message, to which the client sends its acknowledgement.
///
///     $JS.ACK.<stream>.<consumer>.<count>.<sequence>.<consumer sequence>.<time>.<pending>
public enum AckSubject {
    /// The start of every ack subject.
    public static let start = Endpoint.acknowledge.subjectStart
    /// The length of five numbers of 20 digits, each with a dot.
    private static let numbersLengthMax = 105

    /// Returns the part that all of a consumer's ack subjects share, with its final dot.
    public static func prefix(stream: ByteString, consumer: ByteString) -> [UInt8] {
        var bytes: [UInt8] = []
        bytes.reserveCapacity(start.count + stream.utf8.count + consumer.utf8.count + 2)
        bytes += start
        bytes += stream.utf8
        bytes.append(UInt8(ascii: "."))
        bytes += consumer.utf8
        bytes.append(UInt8(ascii: "."))
        return bytes
    }

    /// Appends the five numbers that follow the prefix.
    public static func append(_ delivery: Delivery, to bytes: inout [UInt8]) {
        withUnsafeTemporaryAllocation(byteCount: numbersLengthMax, alignment: 1) { text in
            // Writing from the end needs no count of each number's digits.
            var start = numbersLengthMax
            prepend(delivery.pending, to: text, at: &start)
            prepend(delivery.time.rawValue, to: text, at: &start)
            prepend(delivery.consumerSequence, to: text, at: &start)
            prepend(delivery.sequence.rawValue, to: text, at: &start)
            prepend(delivery.count, to: text, at: &start)
            bytes.append(
                contentsOf: UnsafeRawBufferPointer(rebasing: text[(start + 1)..<numbersLengthMax])
            )
        }
    }

    /// Parses the tokens after the prefix, and ignores any after the fifth.
    ///
    /// Returns `nil` if a token is missing, is not decimal or does not fit into 64 bits.
    public static func parse(_ numbers: UnsafeRawBufferPointer) -> Delivery? {
        var tokens = NumberTokens(numbers)
        guard let count = tokens.next(), let sequence = tokens.next(),
            let consumerSequence = tokens.next(), let time = tokens.next(),
            let pending = tokens.next()
        else { return nil }
        return Delivery(
            count: count,
            sequence: Sequence(rawValue: sequence),
            consumerSequence: consumerSequence,
            time: Timestamp(rawValue: time),
            pending: pending
        )
    }

    /// Writes a dot and a number before `start`, two digits at a time.
    @inline(__always)
    private static func prepend(
        _ number: UInt64,
        to text: UnsafeMutableRawBufferPointer,
        at start: inout Int
    ) {
        var rest = number
        while rest >= 10 {
            let pair = UInt8(truncatingIfNeeded: rest % 100)
            rest /= 100
            start &-= 2
            text[start] = UInt8(ascii: "0") &+ pair / 10
            text[start &+ 1] = UInt8(ascii: "0") &+ pair % 10
        }
        if rest > 0 || number == 0 {
            start &-= 1
            text[start] = UInt8(ascii: "0") &+ UInt8(truncatingIfNeeded: rest)
        }
        start &-= 1
        text[start] = UInt8(ascii: ".")
    }
}

/// The reply subject of a flow control request: `$JS.FC.<stream>.<consumer>.<number>`.
public enum FlowControlSubject {
    /// Returns the subject of the request with this number.
    public static func make(stream: ByteString, consumer: ByteString, number: UInt64) -> [UInt8] {
        Array(Endpoint.flowControl.subject(stream, consumer, String(number)).utf8)
    }

    /// Parses the token after the consumer, which must be the last one.
    public static func parse(_ rest: UnsafeRawBufferPointer) -> UInt64? {
        var tokens = NumberTokens(rest)
        let number = tokens.next()
        return tokens.isAtEnd ? number : nil
    }
}

/// Reads decimal numbers that are separated by dots.
struct NumberTokens {
    private let text: UnsafeRawBufferPointer
    private var offset = 0

    init(_ text: UnsafeRawBufferPointer) { self.text = text }

    /// Whether the last number that was read ended the text.
    var isAtEnd: Bool { offset > text.count }

    @inline(__always)
    mutating func next() -> UInt64? {
        let start = offset
        var number: UInt64 = 0
        while offset < text.count, text[offset] != UInt8(ascii: ".") {
            let digit = text[offset] &- UInt8(ascii: "0")
            guard digit < 10, number <= UInt64.max / 10 else { return nil }
            let (sum, isOver) = (number &* 10).addingReportingOverflow(UInt64(digit))
            guard !isOver else { return nil }
            number = sum
            offset &+= 1
        }
        guard offset > start else { return nil }
        offset &+= 1
        return number
    }
}
