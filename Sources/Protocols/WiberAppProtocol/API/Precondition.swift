/// The fields `If-Match` and `If-None-Match` of a request for a key (RFC 9110 §13.1).
///
/// The entity tag of a key is its revision in quotes. A proxy that compresses a response marks its
/// tag as weak. The tag still names one revision, so unlike in §13.1.1, `If-Match` accepts it.
public struct Precondition: Sendable {
    private enum Tags: Equatable {
        case any
        case revisions([UInt64])

        func contains(_ revision: UInt64?) -> Bool {
            guard let revision else { return false }
            guard case .revisions(let listed) = self else { return true }
            return listed.contains(revision)
        }
    }

    private let match: Tags?
    private let noneMatch: Tags?

    /// Reads the fields.
    ///
    /// - Throws: A problem if a field has anything but `*` or entity tags.
    public init(_ head: RequestHead) throws(Problem) {
        match = try Self.tags("If-Match", in: head)
        noneMatch = try Self.tags("If-None-Match", in: head)
    }

    /// Whether the request has neither field.
    public var isEmpty: Bool { match == nil && noneMatch == nil }

    /// The only revision that the request accepts, if it names just one.
    public var onlyRevision: UInt64? {
        guard noneMatch == nil, case .revisions(let listed) = match, listed.count == 1 else {
            return nil
        }
        return listed[0]
    }

    /// Whether the request accepts only a key that does not exist.
    public var isCreation: Bool { match == nil && noneMatch == .any }

    /// Whether `If-Match` holds for a key's revision, which is `nil` if the key does not exist.
    public func matches(_ revision: UInt64?) -> Bool { match?.contains(revision) != false }

    /// Whether `If-None-Match` holds for a key's revision.
    public func differs(from revision: UInt64?) -> Bool { noneMatch?.contains(revision) != true }

    private static func tags(_ name: StaticString, in head: RequestHead) throws(Problem) -> Tags? {
        guard head.has(name) else { return nil }
        let elements = head.list(name)
        if elements == [[UInt8(ascii: "*")]] { return .any }
        var revisions: [UInt64] = []
        // An empty field, as from an unset variable in a script, must not pass for no condition.
        for element in elements.isEmpty ? [[]] : elements {
            let isWeak = element.starts(with: "W/".utf8)
            guard let tag = element.dropFirst(isWeak ? 2 : 0).unquoted else {
                throw .malformed(
                    "Invalid \(name): use * or an ETag with its quotes, such as \"7\"."
                )
            }
            if let revision = tag.decimal, revision > 0 {
                revisions.append(revision)
            }
        }
        return .revisions(revisions)
    }
}
