/// A range of IP addresses with a common prefix, or a single address.
public struct IPNetwork: Equatable, Sendable {
    private static let colon = UInt8(ascii: ":")
    /// The start of an IPv4 address within IPv6 (RFC 4291 §2.5.5.2).
    private static let mappedPrefix = [UInt8](repeating: 0, count: 10) + [0xff, 0xff]

    /// 4 or 16 bytes, which are 4 for an IPv4 address within IPv6.
    private let bytes: [UInt8]
    /// The length of the prefix, in bits.
    private var length: Int

    /// Parses CIDR notation, such as `10.0.0.0/8` or `fd00::/8`.
    public init?(cidr text: some Collection<UInt8>) {
        let parts = Array(text).split(
            separator: UInt8(ascii: "/"),
            omittingEmptySubsequences: false
        )
        guard parts.count == 2, let base = IPNetwork(address: parts[0]),
            let length = Self.number(parts[1], radix: 10), length <= base.length
        else { return nil }
        self = base
        self.length = length
    }

    /// Parses one IPv4 or IPv6 address, without brackets or a zone.
    public init?(address text: some Collection<UInt8>) {
        let text = Array(text)[...]
        guard let all = text.contains(Self.colon) ? Self.version6(text) : Self.version4(text) else {
            return nil
        }
        bytes = all.starts(with: Self.mappedPrefix) ? Array(all.suffix(4)) : all
        length = 8 * bytes.count
    }

    /// Whether every address of `other` is in this network.
    public func contains(_ other: IPNetwork) -> Bool {
        guard bytes.count == other.bytes.count, length <= other.length else { return false }
        return (0..<length).allSatisfy { bit in
            let difference: UInt8 = bytes[bit / 8] ^ other.bytes[bit / 8]
            return difference << (bit % 8) < 0x80
        }
    }

    private static func version4(_ text: ArraySlice<UInt8>) -> [UInt8]? {
        var bytes: [UInt8] = []
        for part in text.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false) {
            // Some programs read a number with a leading zero as octal.
            guard let value = number(part, radix: 10), value <= 255,
                part.count == 1 || part.first != UInt8(ascii: "0")
            else { return nil }
            bytes.append(UInt8(value))
        }
        return bytes.count == 4 ? bytes : nil
    }

    /// Reads the three forms of RFC 4291 §2.2.
    private static func version6(_ text: ArraySlice<UInt8>) -> [UInt8]? {
        guard let gap = text.indices.first(where: { text[$0...].starts(with: "::".utf8) }) else {
            return groups(text).flatMap { $0.count == 16 ? $0 : nil }
        }
        guard !text[..<gap].contains(UInt8(ascii: ".")), let head = groups(text[..<gap]),
            let tail = groups(text[(gap + 2)...]), head.count + tail.count < 16
        else { return nil }
        let zeros = [UInt8](repeating: 0, count: 16 - head.count - tail.count)
        return head + zeros + tail
    }

    /// Reads hexadecimal groups between colons, of which the last may be an IPv4 address.
    private static func groups(_ text: ArraySlice<UInt8>) -> [UInt8]? {
        guard !text.isEmpty else { return [] }
        var bytes: [UInt8] = []
        for part in text.split(separator: colon, omittingEmptySubsequences: false) {
            if let value = number(part, radix: 16) {
                bytes += [UInt8(value >> 8), UInt8(value & 0xff)]
            } else if part.endIndex == text.endIndex, let last = version4(part) {
                bytes += last
            } else {
                return nil
            }
        }
        return bytes
    }

    /// Reads one to four digits without a sign.
    private static func number(_ text: ArraySlice<UInt8>, radix: Int) -> Int? {
        guard text.count <= 4, let first = text.first, first >= UInt8(ascii: "0") else {
            return nil
        }
        return Int(String(decoding: text, as: UTF8.self), radix: radix)
    }
}
