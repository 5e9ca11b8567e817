/// The text form of a user's NKey: unpadded base32 of a prefix, 32 key bytes and a CRC-16.
///
///     public key  A0     key (32)   CRC-16/XMODEM (2, little-endian)   starts with "U"
///     seed        95 00  seed (32)  CRC-16/XMODEM (2, little-endian)   starts with "SU"
///
/// The public keys of accounts, operators, servers and encryption start with A, O, N and X.
package enum NKeyText {
    case publicKey
    case seed
    case accountKey
    case operatorKey
    case serverKey
    case curveKey

    private static let alphabet = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZ234567".utf8)
    private static let keyLength = 32

    private var prefix: [UInt8] {
        switch self {
        case .publicKey: [0xa0]
        case .seed: [0x95, 0]
        case .accountKey: [0]
        case .operatorKey: [0x70]
        case .serverKey: [0x68]
        case .curveKey: [0xb8]
        }
    }

    /// Encodes the 32 bytes of an Ed25519 key.
    package func encode(_ key: [UInt8]) -> String {
        let checksum = Self.checksum(prefix + key)
        let bytes = prefix + key + [UInt8(checksum & 0xff), UInt8(checksum >> 8)]
        let digits = Self.regroup(bytes, from: 8, to: 5)
        return String(decoding: digits.map { Self.alphabet[Int($0)] }, as: UTF8.self)
    }

    /// Returns the 32 bytes of the key, or `nil` if the kind, length or checksum is wrong.
    package func decode(_ text: String) -> [UInt8]? {
        let digits = text.utf8.prefix(64).map { UInt8(Self.alphabet.firstIndex(of: $0) ?? 0) }
        let bytes = Self.regroup(digits, from: 5, to: 8)
        let key = Array(bytes.dropFirst(prefix.count).prefix(Self.keyLength))
        return key.count == Self.keyLength && encode(key).utf8.elementsEqual(text.utf8) ? key : nil
    }

    /// Splits a bit string into groups of another size, and pads the last group with zeros.
    private static func regroup(_ groups: [UInt8], from old: Int, to new: Int) -> [UInt8] {
        var result: [UInt8] = []
        var (bits, count) = (0, 0)
        for group in groups {
            bits = bits << old | Int(group)
            count += old
            while count >= new {
                count -= new
                result.append(UInt8(bits >> count))
                bits &= 1 << count - 1
            }
        }
        return count == 0 ? result : result + [UInt8(bits << (new - count))]
    }

    private static func checksum(_ bytes: [UInt8]) -> UInt16 {
        var crc: UInt16 = 0
        for byte in bytes {
            crc ^= UInt16(byte) << 8
            for _ in 0..<8 { crc = crc << 1 ^ (crc & 0x8000 == 0 ? 0 : 0x1021) }
        }
        return crc
    }
}
