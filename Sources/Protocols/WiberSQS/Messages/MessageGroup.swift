import WiberAppProtocol
import WiberBase

/// Translates between the `MessageGroupId` of a message and the key of its job.
enum MessageGroup {
    /// The key of the jobs without a group, which no group has because it is a broken escape.
    static let noKey = Array("~".utf8)
    /// The start of a key that is the digest of a group.
    private static let digestStart = Array("~~".utf8)

    /// Checks a group, a deduplication ID or the ID of a receive.
    static func check(_ text: [UInt8], of name: StaticString) throws(Problem) {
        guard (1...128).contains(text.count), text.allSatisfy({ (0x21...0x7e).contains($0) }) else {
            throw .invalid("Invalid \(name): use 1 to 128 ASCII letters, digits or punctuation.")
        }
    }

    static func key(of group: [UInt8], _ hashes: Hashes) -> [UInt8] {
        let key: [UInt8] = JobIdentity.escaped(group)
        guard key.count > JobIdentity.keyLengthMax else { return key }
        return digestStart + Hexadecimal.encode(group.withUnsafeBytes(hashes.sha256))
    }

    /// Whether a job needs a header for its group, because the key does not reveal it.
    static func needsHeader(key: [UInt8]?) -> Bool { key?.starts(with: digestStart) != false }

    /// Returns the group of a job with a key that any publisher may have chosen.
    static func group(ofKey key: [UInt8]) -> [UInt8]? {
        key == noKey ? nil : Escaping.tilde.decode(key[...]) ?? key
    }
}
