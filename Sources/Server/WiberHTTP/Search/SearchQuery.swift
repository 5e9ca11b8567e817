import WiberBase
import WiberManagementAPI
import WiberNodeClient
import WiberOperations

/// The parameters of a search through a topic's messages.
struct SearchQuery: Sendable {
    static let limitMax = 200
    static let textLengthMax = 1_024
    /// Above every real sequence, and low enough for the text protocol.
    static let sequenceMax: UInt64 = 1 << 59

    let matcher: TextMatcher
    let subject: SubjectFilter?
    /// The sequences to search, inclusive.
    let from, to: UInt64
    /// The times to search; `until` is exclusive.
    let since, until: Timestamp?
    let isNewestFirst: Bool
    /// The most matches in one page.
    let limit: Int
    /// The position at which an earlier page ended; it replaces the sequences and the times.
    let cursor: SearchCursor?

    init(_ parameters: [(name: String, value: String)]) throws(APIFailure) {
        var values = Dictionary(parameters.map { ($0.name, $0.value) }) { $1 }
        func take<Value>(
            _ name: String,
            _ expected: String,
            _ parse: (String) -> Value?
        ) throws(APIFailure) -> Value? {
            guard let text = values.removeValue(forKey: name) else { return nil }
            if let value = parse(text) { return value }
            throw APIFailure(.badArguments, "Invalid `\(name)`: expected \(expected).")
        }
        let text = try take("text", "at most \(Self.textLengthMax) bytes") {
            $0.utf8.count <= Self.textLengthMax ? $0 : nil
        }
        let scope = try take("in", "all, payload or headers") { TextMatcher.Scope(rawValue: $0) }
        let matchesCase = try take("match_case", "true or false") { Bool($0) }
        matcher = TextMatcher(text ?? "", in: scope ?? .all, ignoresCase: matchesCase != true)
        subject = try take("subject", "a subject, such as orders.*") { SubjectFilter($0) }
        from = min(try take("from", "a sequence") { UInt64($0) } ?? 1, Self.sequenceMax)
        to = min(try take("to", "a sequence") { UInt64($0) } ?? .max, Self.sequenceMax)
        let time = "a time such as 2026-11-23T08:00:00Z"
        since = try take("since", time) { Timestamp(rfc3339: $0) }
        until = try take("until", time) { Timestamp(rfc3339: $0) }
        let orders = ["oldest": false, "newest": true]
        isNewestFirst = try take("order", "oldest or newest") { orders[$0] } ?? false
        limit =
            try take("limit", "1 to \(Self.limitMax)") { text in
                Int(text).flatMap { (1...Self.limitMax).contains($0) ? $0 : nil }
            } ?? 50
        cursor = try take("cursor", "the `cursor` of the previous response") { SearchCursor($0) }
        if let name = values.keys.min() {
            throw APIFailure(
                .badArguments,
                "Unknown parameter '\(name)'. Use text, in, match_case, subject, from,"
                    + " to, since, until, order, limit and cursor."
            )
        }
        guard text?.isEmpty == false || subject != nil else {
            throw APIFailure(.badArguments, "Give a `text` to search for, a `subject`, or both.")
        }
    }
}
