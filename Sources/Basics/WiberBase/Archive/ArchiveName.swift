/// The name of an object in a topic's folder of the archive.
///
/// A name has the term of the leader that wrote the object, and a number that this leader never
/// repeats. No object is therefore ever overwritten (docs/design/backups.md#the-archive). As a file
/// name, both are 16 hexadecimal digits: `<term>-<attempt>.messages`, followed by the suffix of its
/// key.
public struct ArchiveName: Hashable, Comparable, Sendable {
    /// The contents of an object.
    public enum Kind: String, Sendable {
        /// A range of the topic's messages.
        case messages
        /// The topic's settings, and the list of its other objects.
        case manifest
    }

    /// The contents of the object.
    public var kind: Kind
    /// The term of the leader that wrote the object.
    public var term: Term
    /// The number of the upload in that leader's process.
    public var attempt: UInt64
    /// The key with which the object is encrypted.
    public var key: ArchiveKeyID
    /// The number of the borrowed folder that has the object, or 0 for the topic's own folder.
    public var lender = 0

    /// Creates a name from its fields.
    public init(_ kind: Kind, term: Term, attempt: UInt64, key: ArchiveKeyID) {
        (self.kind, self.term, self.attempt, self.key) = (kind, term, attempt, key)
    }

    /// Parses a file name, or returns `nil` if Wiber does not write such names.
    public init?(file: String) {
        let parts = file.split { $0 == "-" || $0 == "." }
        guard parts.count >= 3, let term = UInt64(parts[0], radix: 16),
            let attempt = UInt64(parts[1], radix: 16), let kind = Kind(rawValue: String(parts[2]))
        else { return nil }
        self.init(kind, term: Term(term), attempt: attempt, key: ArchiveKeyID(path: file))
        guard self.file == file else { return nil }
    }

    /// The name within the topic's folder.
    public var file: String {
        "\(term.rawValue.paddedHex)-\(attempt.paddedHex).\(kind.rawValue)\(key.suffix)"
    }

    /// Whether the upload of `left` began before that of `right`.
    public static func < (left: Self, right: Self) -> Bool {
        (left.term, left.attempt) < (right.term, right.attempt)
    }

    /// Returns the folder of a topic's objects, relative to the archive's root.
    ///
    /// The cluster and group IDs identify the topic. Its name is included only for readability, and
    /// is filtered and truncated to suit every file system. So is an account other than the global
    /// one, which follows after `@`.
    public static func folder(cluster: UniqueID, group: GroupID, topic: TopicName) -> String {
        let name = TopicConfiguration.pathComponent(for: topic.name)
        guard !topic.account.isGlobal else { return "\(cluster)/\(group)-\(name)" }
        let account = TopicConfiguration.pathComponent(for: topic.account)
        return "\(cluster)/\(group)-\(name.prefix(100))@\(account.prefix(100))"
    }

    /// Returns the group of a topic's folder, given the last part of the folder's path.
    public static func group(ofFolder name: String) -> GroupID? {
        name.firstIndex(of: "-").flatMap { UInt64(name[..<$0]) }.map { GroupID($0) }
    }
}

/// The fingerprint of an encryption key, which the names of encrypted objects include.
public struct ArchiveKeyID: Hashable, Sendable, CustomStringConvertible {
    /// The ID in the name of an object that is not encrypted.
    public static let plain = ArchiveKeyID(0)

    /// The fingerprint, which is zero only for ``plain``.
    public let rawValue: UInt64

    /// Creates an ID from a fingerprint.
    public init(_ rawValue: UInt64) { self.rawValue = rawValue }

    /// Reads the ID from the end of an object's path.
    public init(path: String) {
        let parts = path.split(separator: ".").suffix(2)
        let digits = parts.last == "enc" ? parts.first : nil
        rawValue = digits.flatMap { $0.utf8.count == 16 ? UInt64($0, radix: 16) : nil } ?? 0
    }

    /// The end of the name of an object with this key: `.<16 hexadecimal digits>.enc`, or nothing.
    public var suffix: String { self == .plain ? "" : ".\(self).enc" }

    /// The fingerprint as 16 hexadecimal digits.
    public var description: String { rawValue.paddedHex }
}

extension UInt64 {
    fileprivate var paddedHex: String {
        let digits = String(self, radix: 16)
        return String(repeating: "0", count: 16 - digits.utf8.count) + digits
    }
}
