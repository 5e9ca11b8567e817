/// The parts of a header block that clients take for the server's own.
extension NATSHeaders {
    private static let version = Array("NATS/1.0".utf8)
    private static let descriptions = Header.all(with: .describesMessage)

    /// Returns whether a line is one with which a republish or a direct get describes a message.
    public static func isDescription(_ line: Slice<UnsafeRawBufferPointer>) -> Bool {
        line.isHeader(among: descriptions)
    }

    /// Whether the first line of a header block has a status.
    ///
    /// A client would take a stored `409 Consumer Deleted` for the state of its consumer.
    public static func hasStatus(_ headers: UnsafeRawBufferPointer) -> Bool {
        guard headers.count > 8 else { return false }
        if headers.count > 9, headers[8] == 13, headers[9] == 10 { return false }
        return headers.starts(with: version)
    }

    /// Returns a block of the same size, in which the rest of the status is a header named `_`.
    ///
    /// The result is `nil` if the first line is too short for that, which no valid status is.
    public static func maskingStatus(_ headers: UnsafeRawBufferPointer) -> [UInt8]? {
        let start = version + "\r\n_:".utf8
        guard headers.prefix(while: { $0 != 10 && $0 != 13 }).count >= start.count else {
            return nil
        }
        return start + headers.dropFirst(start.count)
    }

    /// Returns a header block that ``hasStatus(_:)`` without that status.
    public static func withoutStatus(_ headers: UnsafeRawBufferPointer) -> [UInt8] {
        version + "\r\n".utf8 + headers.drop { $0 != UInt8(ascii: "\n") }.dropFirst()
    }
}
