/// Validates and parses node tags such as `ssd` or `zone:a`, which constrain placement.
///
/// A tag has 1 to 63 of `A-Z a-z 0-9 _ - . /`, with at most one colon between a key and its value.
public enum NodeTag {
    /// The maximum length of a tag, in bytes.
    public static let lengthMax = 63
    /// The maximum number of tags on a node or in a topic's placement.
    public static let countMax = 16

    /// Whether `text` is a valid tag.
    public static func isValid(_ text: String) -> Bool {
        let parts = text.utf8.split(separator: colon, omittingEmptySubsequences: false)
        return text.utf8.count <= lengthMax && parts.count <= 2 && parts.allSatisfy(isWord)
    }

    /// Whether `text` is a valid key, which is the part of a tag before its colon.
    public static func isValidKey(_ text: String) -> Bool {
        text.utf8.count < lengthMax && isWord(Substring(text).utf8)
    }

    /// Explains why `tags` is not a valid set of tags, or returns `nil` if it is.
    public static func refusal(of tags: [String]) -> String? {
        guard tags.count <= countMax else {
            return "Too many tags (\(tags.count)): use at most \(countMax)."
        }
        var keys: Set<String> = []
        for tag in tags {
            guard isValid(tag) else {
                return
                    "Invalid tag: use 1 to \(lengthMax) letters, digits, `_`, `-`, `.` or"
                    + " `/`, with at most one colon, such as ssd or zone:a."
            }
            guard keys.insert(key(of: tag) ?? ":" + tag).inserted else {
                return "Duplicate tag '\(key(of: tag) ?? tag)': use each tag or key only once."
            }
        }
        return nil
    }

    /// Returns the value for a key, such as `a` for `zone:a`, or `nil` if no tag has the key.
    public static func value(of key: String, in tags: [String]) -> String? {
        guard let tag = tags.first(where: { self.key(of: $0) == key }) else { return nil }
        return String(tag.dropFirst(key.count + 1))
    }

    private static let colon = UInt8(ascii: ":")

    private static func key(of tag: String) -> String? {
        tag.utf8.firstIndex(of: colon).map { String(tag[..<$0]) }
    }

    private static func isWord(_ text: Substring.UTF8View) -> Bool {
        !text.isEmpty
            && text.allSatisfy { byte in
                switch byte {
                case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                    UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "_"), UInt8(ascii: "-"),
                    UInt8(ascii: "."), UInt8(ascii: "/"):
                    true
                default: false
                }
            }
    }

    /// Returns the failure zone of a node: the value of its tag `zone`, or else of its tag `az`.
    public static func zone(in tags: [String]) -> String? {
        value(of: "zone", in: tags) ?? value(of: "az", in: tags)
    }
}
