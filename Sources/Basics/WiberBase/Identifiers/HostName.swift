/// Validates a host, which is a DNS name or an IPv4 or IPv6 address without a port.
public enum HostName {
    /// The maximum length of a host, in bytes (RFC 1035 §2.3.4).
    public static let lengthMax = 253

    /// Whether `text` has only the characters of a host.
    ///
    /// A valid host can be written into protocol lines and HTTP headers without escaping.
    public static func isValid(_ text: String) -> Bool {
        guard (1...lengthMax).contains(text.utf8.count) else { return false }
        let isAddress = text.utf8.count { $0 == UInt8(ascii: ":") } > 1
        return text.utf8.allSatisfy { byte in
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "."), UInt8(ascii: "-"),
                UInt8(ascii: "_"):
                true
            case UInt8(ascii: ":"), UInt8(ascii: "%"): isAddress
            default: false
            }
        }
    }
}
