/// The value of a `Nats-TTL` header.
public enum NATSTimeToLive: Equatable, Sendable {
    /// The message never expires, whatever the default TTL and `max_age` of its topic are.
    case never
    /// The message expires after this many nanoseconds.
    case nanoseconds(UInt64)

    private static let second: UInt64 = 1_000_000_000

    /// The value of ``MessageBody/timeToLive``.
    public var stored: UInt64 {
        if case .nanoseconds(let length) = self { length } else { MessageBody.timeToLiveMax }
    }

    /// Parses whole seconds (`60`), a Go duration (`1h30m`, `1.5s`) or `never`.
    ///
    /// - Returns: `nil` for other text, and for a TTL under a second or over 292 years.
    public init?(_ text: some Collection<UInt8>) {
        guard text.count <= 64 else { return nil }
        let bytes = Array(text)
        if bytes.map({ $0 | 0x20 }).elementsEqual("never".utf8) {
            self = .never
            return
        }
        let isNumber = !bytes.isEmpty && bytes.allSatisfy(DurationText.isDigit)
        let unit = isNumber ? [UInt8(ascii: "s")] : []
        guard let length = DurationText.parseGo(bytes + unit)?.nanoseconds,
            length >= Self.second, length <= UInt64(Int64.max)
        else { return nil }
        self = .nanoseconds(length)
    }
}
