import WiberBase

/// How long a message stays, as the header `Nats-TTL` says it.
public enum NATSTimeToLive: Equatable, Sendable {
    /// As long as the topic keeps it, whatever its default is.
    case never
    /// So many nanoseconds.
    case nanoseconds(UInt64)

    private static let second: UInt64 = 1_000_000_000

    /// Reads whole seconds, as `60`, a duration as Go writes it, as `1h30m` or `1.5s`, or `never`.
    ///
    /// - Returns: `nil` if it is none of them, shorter than a second, or longer than 292 years.
    public init?(_ text: some Collection<UInt8>) {
        guard text.count <= 64 else { return nil }
        let bytes = Array(text)
        if bytes.map({ $0 | 0x20 }).elementsEqual("never".utf8) {
            self = .never
            return
        }
        let isNumber = !bytes.isEmpty && bytes.allSatisfy(DurationText.isDigit)
        let unit = isNumber ? [UInt8(ascii: "s")] : []
        guard let length = DurationText.parse(bytes + unit)?.nanoseconds,
            length >= Self.second, length <= UInt64(Int64.max)
        else { return nil }
        self = .nanoseconds(length)
    }
}
