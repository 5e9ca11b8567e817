import WiberBase
import WiberWire

/// The `Wiber-` headers of a publish that are about time.
struct TimeHeaders {
    /// From `Wiber-Event-Time`.
    private(set) var eventTime: Timestamp?
    /// From `Wiber-After` and `Wiber-Lamport`: the message must get higher values than these.
    private(set) var after = LogicalTime.zero

    /// Reads a header block, and refuses logical clock values above `limit`.
    init(_ headers: UnsafeRawBufferPointer, limit: LogicalTime) throws(PublishHeaders.Refusal) {
        if let text = Self.text(of: "Wiber-Event-Time", in: headers) {
            eventTime = Timestamp(eventTime: text)
            guard eventTime != nil else { throw PublishHeaders.Refusal(.eventTimeInvalid) }
        }
        if let text = Self.text(of: "Wiber-After", in: headers) {
            guard let value = UInt64(text), value <= limit.hlc.rawValue else {
                throw PublishHeaders.Refusal(.afterInvalid)
            }
            after.hlc = Timestamp(value)
        }
        if let text = Self.text(of: "Wiber-Lamport", in: headers) {
            guard let value = UInt64(text), value <= limit.lamport else {
                throw PublishHeaders.Refusal(.lamportInvalid)
            }
            after.lamport = value
        }
    }

    private static func text(of name: StaticString, in headers: UnsafeRawBufferPointer) -> String? {
        NATSHeaders.valueOrEmpty(of: name, in: headers).map { String(decoding: $0, as: UTF8.self) }
    }

    static let eventTimeText =
        "Invalid Wiber-Event-Time: use RFC 3339, such as 2026-01-31T12:00:00.250Z, or"
        + " nanoseconds since 1970. The message was not stored."
    static let afterText =
        "Invalid Wiber-After: use the hlc of an acknowledgement, which must be at most 500 ms"
        + " ahead of cluster time. The message was not stored."
    static let lamportText =
        "Invalid Wiber-Lamport: use the lamport value of an acknowledgement or a message. The"
        + " message was not stored."
    static let untrustedClockText =
        "The clock policy is strict, and the leader's clock is not confirmed by a majority of the"
        + " nodes. The message was not stored. Run `wiber time`, and correct the clocks."
}

extension MessageBody {
    /// Whether the acknowledgement includes the message's logical clocks.
    var wantsStamp: Bool { headers.map(NATSHeaders.hasWiberHeader) ?? false }
}
