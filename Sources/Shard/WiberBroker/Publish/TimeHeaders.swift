import WiberBase
import WiberPeerProtocol

/// The `Wiber-` headers of a publish that set its event time and logical clocks.
struct TimeHeaders {
    static let eventTimeText =
        "Invalid \(Header.eventTime): use RFC 3339, such as 2026-01-31T12:00:00.250Z, or"
        + " nanoseconds since 1970. The message was not stored."
    static let afterText =
        "Invalid \(Header.after): use the hlc of an acknowledgement, which must be at most 500 ms"
        + " ahead of cluster time. The message was not stored."
    static let lamportText =
        "Invalid \(Header.lamport): use the lamport value of an acknowledgement or a message. The"
        + " message was not stored."
    static let untrustedClockText =
        "The clock policy is strict, and the leader's clock is not confirmed by a majority of the"
        + " nodes. The message was not stored. Run `wiber time`, and correct the clocks."

    /// The value of `Wiber-Event-Time`, or `nil` if it is absent.
    private(set) var eventTime: Timestamp?
    /// The values of `Wiber-After` and `Wiber-Lamport`, which the message's clocks must exceed.
    private(set) var after = LogicalTime.zero

    /// Parses the values, and refuses logical clocks above `limit`.
    init(
        _ options: PublishOptions,
        in headers: UnsafeRawBufferPointer?,
        limit: LogicalTime
    ) throws(PublishRefusal) {
        func text(of option: PublishOptions.Option) -> String? {
            options.valueOrEmpty(of: option, in: headers).map {
                String(decoding: $0, as: UTF8.self)
            }
        }
        if let text = text(of: .eventTime) {
            eventTime = Timestamp(eventTime: text)
            guard eventTime != nil else { throw PublishRefusal(.eventTimeInvalid) }
        }
        if let text = text(of: .after) {
            guard let value = UInt64(text), value <= limit.hlc.rawValue else {
                throw PublishRefusal(.afterInvalid)
            }
            after.hlc = Timestamp(value)
        }
        if let text = text(of: .lamport) {
            guard let value = UInt64(text), value <= limit.lamport else {
                throw PublishRefusal(.lamportInvalid)
            }
            after.lamport = value
        }
    }
}
