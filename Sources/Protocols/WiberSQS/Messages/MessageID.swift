import WiberAppProtocol
package import WiberBase

/// The IDs of messages and of requests, which clients expect to be UUIDs (RFC 9562).
package enum MessageID {
    /// Returns a UUID with the bits of a digest, in the version 8 for custom formats.
    package static func uuid(_ digest: Digest128) -> [UInt8] {
        let high = digest.high & ~0xf000 | 0x8000
        let low = digest.low >> 2 | 1 << 63
        var text = withUnsafeBytes(of: (high.bigEndian, low.bigEndian)) {
            Hexadecimal.encode(Array($0))
        }
        for position in dashes { text.insert(UInt8(ascii: "-"), at: position) }
        return text
    }

    /// Returns the `SequenceNumber` of a job with a UUID, which is its first timestamp.
    package static func sequenceNumber(ofJob id: [UInt8]) -> [UInt8]? {
        JobUUID(text: id).map { Array("\($0.created.rawValue)".utf8) }
    }

    /// Whether a job's ID can be that of a message.
    static func isUUID(_ id: [UInt8]) -> Bool {
        id.count == 36
            && id.indices.allSatisfy { index in
                dashes.contains(index)
                    ? id[index] == UInt8(ascii: "-")
                    : id[index].isAlphanumeric && id[index].lowercased <= UInt8(ascii: "f")
            }
    }

    private static let dashes = [8, 13, 18, 23]
}
