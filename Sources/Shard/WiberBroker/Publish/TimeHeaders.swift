import WiberBase
import WiberClientProtocols
import WiberPeerProtocol

/// The `Wiber-` headers of a publish that set its event time and logical clocks.
struct TimeHeaders {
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

    /// The value of `Wiber-Event-Time`, or `nil` if it is absent.
    private(set) var eventTime: Timestamp?
    /// The values of `Wiber-After` and `Wiber-Lamport`, which the message's clocks must exceed.
    private(set) var after = LogicalTime.zero

    /// Parses a header block, and refuses logical clock values above `limit`.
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
}

extension MessageBody {
    /// Whether the acknowledgement includes the message's logical clocks.
    var wantsStamp: Bool { headers.map(NATSHeaders.hasWiberHeader) ?? false }
}
