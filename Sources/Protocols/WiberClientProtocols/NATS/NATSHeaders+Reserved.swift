/// The parts of a header block that clients take for the server's own.
extension NATSHeaders {
    private static let version = Array("NATS/1.0".utf8)
    private static let descriptions = [
        "Nats-Stream:", "Nats-Subject:", "Nats-Sequence:", "Nats-Time-Stamp:",
        "Nats-Last-Sequence:", "Nats-Num-Pending:",
    ].map { Array($0.utf8) }

    /// Returns whether a line is one with which a republish or a direct get describes a message.
    public static func isDescription(_ line: Slice<UnsafeRawBufferPointer>) -> Bool {
        descriptions.contains { line.starts(with: $0) }
    }

    /// Returns a header block without the status in its first line, or `nil` if it has none.
    ///
    /// A client would take a stored `409 Consumer Deleted` for the state of its consumer.
    public static func withoutStatus(_ headers: UnsafeRawBufferPointer) -> [UInt8]? {
        let rest = headers.dropFirst(version.count)
        let lineEnd = "\r\n".utf8
        guard !rest.isEmpty, !rest.starts(with: lineEnd), headers.starts(with: version) else {
            return nil
        }
        return version + lineEnd + rest.drop { $0 != UInt8(ascii: "\n") }.dropFirst()
    }
}
