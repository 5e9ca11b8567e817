package import WiberBase

/// The IDs of messages and of requests, which clients expect to be UUIDs (RFC 9562).
package enum MessageID {
    /// Returns a UUID with the bits of a digest, in the version 8 for custom formats.
    package static func uuid(_ digest: Digest128) -> [UInt8] { uuid(digest, version: 8) }

    /// Returns the ID of the message for a job whose own ID is not ``isRandomUUID(_:)``.
    ///
    /// It has the version for names, so no tenant can get it by using it as the ID of another job.
    static func derived(from id: [UInt8], key: [UInt8]?, _ hashes: Hashes) -> [UInt8] {
        uuid(((key ?? []) + [0x20] + id).withUnsafeBytes(hashes.digest), version: 5)
    }

    private static func uuid(_ digest: Digest128, version: UInt64) -> [UInt8] {
        let high = digest.high & ~0xf000 | version << 12
        let low = digest.low >> 2 | 1 << 63
        return JobUUID(high: high, low: low).text
    }

    /// Whether a job's ID can be that of a message, because no other tenant can predict it.
    static func isRandomUUID(_ id: [UInt8]) -> Bool {
        isUUID(id) && (id[14] == 0x34 || id[14] == 0x37 || id[14] == 0x38)
    }

    static func isUUID(_ id: [UInt8]) -> Bool {
        id.count == JobUUID.textLength
            && id.indices.allSatisfy { index in
                index == 8 || index == 13 || index == 18 || index == 23
                    ? id[index] == UInt8(ascii: "-") : Hexadecimal.value(of: id[index]) != nil
            }
    }
}
