/// Subjects that no topic may capture.
///
/// A topic acknowledges every message that it captures. On these subjects a client would mistake
/// that acknowledgement for the real reply (docs/design/metadata.md#creating-topics).
public enum ReservedSubjects {
    /// Explains why a topic cannot capture `pattern`, or returns `nil` if it can.
    ///
    /// A pattern is refused if it starts with a wildcard, or overlaps `$SYS.>`, `_INBOX.>` or the
    /// part of `$JS.>` that is outside `$JS.EVENT.>`.
    public static func refusal(of pattern: some UTF8Text) -> String? {
        let tokens = pattern.utf8.split(separator: UInt8(ascii: "."))
            .map { ByteString(bytes: $0) }
        guard let first = tokens.first else { return nil }
        if first == "*" || first == ">" {
            return
                "A topic cannot capture '\(pattern)': a leading wildcard also matches replies and "
                + "system subjects. Start with a fixed token, such as 'events.>'."
        }
        guard tokens.count > 1, ["$JS", "$SYS", "_INBOX"].contains(first) else { return nil }
        if first == "$JS", tokens[1] == "EVENT", tokens.count > 2 { return nil }
        return "A topic cannot capture '\(pattern)': '\(first).>' is reserved for "
            + (first == "_INBOX" ? "replies" : "the server")
            + ". Choose another subject."
    }

    /// The refusal of the first reserved pattern, or `nil` if a topic can capture all of them.
    public static func refusal(ofAny patterns: [ByteString]) -> String? {
        patterns.lazy.compactMap { refusal(of: $0) }.first
    }
}
