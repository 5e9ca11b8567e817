public import WiberBase

/// The number by which a copy tells its origin from other streams of the same name
/// (docs/design/copies.md#external-origins).
///
/// It is the stream's time of creation, which `STREAM.INFO` and Wiber's header
/// `Nats-Stream-Identity` give. nats-server's header has a hash of that time instead, with eight
/// characters. They are kept as they are, and the highest bit marks them.
public enum OriginIdentity {
    private static let hashBit: UInt64 = 1 << 63
    private static let hashLength = 8

    /// Whether an identity is nats-server's hash, which cannot be compared with a time.
    public static func isHash(_ identity: Timestamp) -> Bool { identity.rawValue & hashBit != 0 }

    /// Reads the value of the header, or returns `nil` if it has neither form.
    static func parse(_ header: [UInt8]) -> Timestamp? {
        guard header.allSatisfy({ (48...122).contains($0) }) else { return nil }
        guard header.count != hashLength else {
            return Timestamp(header.reduce(0) { $0 << 8 | UInt64($1) } | hashBit)
        }
        let time = UInt64(String(decoding: header, as: UTF8.self), radix: 36) ?? 0
        return (1..<hashBit).contains(time) ? Timestamp(time) : nil
    }

    /// Returns the value of the header.
    public static func header(for identity: Timestamp) -> String {
        guard isHash(identity) else { return String(identity.rawValue, radix: 36) }
        let bytes = (0..<hashLength).reversed().map {
            UInt8(truncatingIfNeeded: identity.rawValue >> (8 * $0)) & 0x7f
        }
        return String(decoding: bytes, as: UTF8.self)
    }
}
