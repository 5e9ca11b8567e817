public import WiberBase
import WiberClientProtocols

/// A reply to a direct get that is not a message.
public enum DirectGetStatus: Error, Equatable, Sendable {
    /// A batch has ended; `upTo` is the last sequence that a `multi_last` has considered.
    case endOfBatch(BatchPosition, upTo: Sequence?)
    case messageNotFound, noResults
    case emptyRequest, malformedRequest, badRequest
    case apiLevelRequired, tooManyResults, tooManyRequests
    /// The node cannot confirm that its replica is current, or cannot read it.
    case unavailable

    /// The position of a reply in its batch.
    public struct BatchPosition: Equatable, Sendable {
        /// The number of matching messages that follow.
        public var pending: UInt64
        /// The sequence of the message before this reply, or 0.
        public var previous = Sequence.zero

        /// Creates the position before the first of `pending` messages.
        public init(pending: UInt64) { self.pending = pending }

        func append(to block: inout [UInt8]) {
            block.startLine(of: .pendingCount)
            block.appendDecimal(pending)
            block.startLine(of: .previousSequence)
            block.appendDecimal(previous.rawValue)
        }
    }

    /// The header block, including the empty line that ends it.
    public var headers: [UInt8] {
        var block = Array("NATS/1.0 ".utf8) + line.utf8
        if case .endOfBatch(let position, let last) = self {
            position.append(to: &block)
            if let last { block += "\r\n\(Header.upToSequence): \(last)".utf8 }
        }
        block.appendLiteral("\r\n\r\n")
        return block
    }

    private var line: String {
        switch self {
        case .endOfBatch: "204 EOB"
        case .messageNotFound: "404 Message Not Found"
        case .noResults: "404 No Results"
        case .emptyRequest: "408 Empty Request"
        case .malformedRequest: "408 Malformed Request"
        case .badRequest: "408 Bad Request"
        case .apiLevelRequired: "412 Required Api Level"
        case .tooManyResults: "413 Too Many Results"
        case .tooManyRequests: "429 Too Many Requests"
        case .unavailable: "503 Stream Temporarily Unavailable"
        }
    }
}

extension Message {
    /// Appends the header block with which a direct get returns this message.
    ///
    /// The block has the stored headers, followed by those that describe the message. A
    /// publisher's own headers of those names are left out.
    public func appendDirectHeaders(
        stream: ByteString,
        subject: UnsafeRawBufferPointer,
        position: DirectGetStatus.BatchPosition?,
        to block: inout [UInt8]
    ) {
        block.appendLiteral("NATS/1.0")
        if let headers = body.headers {
            let stored = NATSHeaders.rewritten(
                headers,
                dropping: { body.hops == 0 && NATSHeaders.isDescription($0) },
                adding: []
            )
            // Without the version line and the two final line ends.
            block += stored.drop { $0 != UInt8(ascii: "\r") }.dropLast(4)
        }
        block.startLine(of: .topic)
        block += stream.utf8
        block.startLine(of: .subject)
        block += subject
        block.startLine(of: .sequence)
        block.appendDecimal(sequence.rawValue)
        block.startLine(of: .time)
        // Go leaves out the trailing zeros of a fraction.
        time.appendRFC3339(to: &block)
        block.removeLast()
        while block.last == UInt8(ascii: "0") { block.removeLast() }
        if block.last == UInt8(ascii: ".") { block.removeLast() }
        block.append(UInt8(ascii: "Z"))
        position?.append(to: &block)
        block.appendLiteral("\r\n\r\n")
    }
}
