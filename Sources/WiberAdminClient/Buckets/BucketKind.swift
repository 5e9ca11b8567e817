/// The two kinds of bucket that NATS clients build on a stream.
package enum BucketKind: String, CaseIterable, Sendable {
    case keyValue = "kv"
    case object

    /// The rule for the name of a bucket, for error messages.
    package static let nameRule = "use 1 to 250 letters, digits, `_` or `-`."

    /// The term for a bucket of this kind.
    package var noun: String { self == .keyValue ? "key-value bucket" : "object bucket" }

    var streamPrefix: String { self == .keyValue ? "KV_" : "OBJ_" }
    var subjectPrefix: String { self == .keyValue ? "$KV." : "$O." }

    /// Whether all NATS clients accept this name for a bucket.
    package static func isValidName(_ name: String) -> Bool {
        (1...250).contains(name.utf8.count) && name.isAlphanumeric(or: "_-")
    }

    /// The subjects that a bucket's stream captures.
    func subjects(of bucket: String) -> [String] {
        (self == .keyValue ? [">"] : ["C.>", "M.>"]).map { "\(subjectPrefix)\(bucket).\($0)" }
    }
}

extension StringProtocol {
    /// Whether the text has only ASCII letters, digits and the characters of `others`.
    func isAlphanumeric(or others: String) -> Bool {
        utf8.allSatisfy { byte in
            (48...57).contains(byte) || (97...122).contains(byte | 32) || others.utf8.contains(byte)
        }
    }
}
