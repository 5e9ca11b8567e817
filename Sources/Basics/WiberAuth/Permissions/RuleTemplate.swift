/// A rule of a configuration file, whose subject may contain `{{name()}}` and `{{client-id()}}`.
///
/// A template matches no subject. Only the ``SubjectRule`` that results from filling it does.
///
/// 1. A value stays within one token. It is written as MQTT writes a topic level: a dot as `//`,
///    and a space as `/%20`. Different values therefore give different tokens.
///
/// 2. A token has at most one placeholder, or two users could fill it in the same way.
///
/// 3. A value counts as missing if it is empty or too long, or contains a wildcard of NATS or MQTT,
///    a slash, a control character or double braces. It also does if it would start the subject
///    with `$` or `_`, as the subjects of the server and of inboxes do.
public struct RuleTemplate: Equatable, Sendable {
    private enum Field: Equatable, Sendable {
        case name
        case clientID
    }

    /// A token of the subject, with the text around its placeholder.
    private struct Token: Equatable, Sendable {
        var start: [UInt8] = []
        var field: Field?
        var end: [UInt8] = []
    }

    /// The longest value, in bytes, which is that of the longest client ID.
    private static let valueLengthMax = 1_024
    private static let forbidden = Array("*>+#/".utf8)
    private static let dot = UInt8(ascii: ".")

    /// The rule with `*` for each token that has a placeholder.
    public let widest: SubjectRule
    private let tokens: [Token]

    /// Parses `subject` or `subject queue`.
    ///
    /// - Returns: `nil` for an invalid rule, for a placeholder that is unknown, incomplete or in
    ///   the queue, and for a token with two placeholders.
    public init?(_ text: String) {
        // A placeholder may contain spaces, which would otherwise end the subject.
        var compact: [UInt8] = []
        var rest = Array(text.utf8)[...]
        while let found = Placeholder(firstIn: rest) {
            compact.append(contentsOf: rest[..<found.range.lowerBound])
            compact.append(contentsOf: "{{\(found.call)}}".utf8)
            rest = rest[found.range.upperBound...]
        }
        compact.append(contentsOf: rest)
        guard let rule = SubjectRule(String(decoding: compact, as: UTF8.self)),
            !Placeholder.hasBraces(ArraySlice(rule.queue ?? []))
        else { return nil }
        let parts = rule.subject.split(separator: Self.dot)
        let parsed = parts.compactMap { Self.token($0) }
        guard parsed.count == parts.count else { return nil }
        let wide: [[UInt8]] = parsed.map { $0.field == nil ? $0.start : [UInt8(ascii: "*")] }
        let subject = Array(wide.joined(separator: [Self.dot]))
        tokens = parsed
        widest = SubjectRule(subject: subject, queue: rule.queue, isFilled: false)
    }

    /// Whether a text contains double braces, and so is meant to have a placeholder.
    public static func hasBraces(_ text: String) -> Bool {
        Placeholder.hasBraces(ArraySlice(text.utf8))
    }

    var hasPlaceholder: Bool { tokens.contains { $0.field != nil } }

    /// Returns the rule for one client.
    ///
    /// If a value is missing, its token becomes `*` in a `deny` rule, and an `allow` rule is `nil`.
    func filled(user: [UInt8], clientID: [UInt8]?, isDeny: Bool) -> SubjectRule? {
        var subject: [UInt8] = []
        for token in tokens {
            let isAtStart = subject.isEmpty && token.start.isEmpty
            if !subject.isEmpty { subject.append(Self.dot) }
            guard let field = token.field else {
                subject.append(contentsOf: token.start)
                continue
            }
            let value: [UInt8] = field == .name ? user : (clientID ?? [])
            if Self.isUsable(value, isAtStart: isAtStart) {
                subject.append(contentsOf: token.start)
                Self.append(escaping: value, to: &subject)
                subject.append(contentsOf: token.end)
            } else if isDeny {
                subject.append(UInt8(ascii: "*"))
            } else {
                return nil
            }
        }
        return SubjectRule(subject: subject, queue: widest.queue, isFilled: true)
    }

    private static func token(_ text: ArraySlice<UInt8>) -> Token? {
        guard let found = Placeholder(firstIn: text) else {
            return Placeholder.hasBraces(text) ? nil : Token(start: Array(text))
        }
        let (start, end) = (text[..<found.range.lowerBound], text[found.range.upperBound...])
        guard !Placeholder.hasBraces(start), !Placeholder.hasBraces(end) else { return nil }
        switch found.call {
        case "name()": return Token(start: Array(start), field: .name, end: Array(end))
        case "client-id()": return Token(start: Array(start), field: .clientID, end: Array(end))
        case _: return nil
        }
    }

    private static func isUsable(_ value: [UInt8], isAtStart: Bool) -> Bool {
        guard let first = value.first, value.count <= valueLengthMax else { return false }
        if isAtStart, "$_".utf8.contains(first) { return false }
        for byte in value where byte < 0x20 || byte == 0x7f || forbidden.contains(byte) {
            return false
        }
        return !Placeholder.hasBraces(value[...])
    }

    private static func append(escaping value: [UInt8], to subject: inout [UInt8]) {
        for byte in value {
            if byte == dot {
                subject.append(contentsOf: "//".utf8)
            } else if byte == 0x20 {
                subject.append(contentsOf: "/%20".utf8)
            } else {
                subject.append(byte)
            }
        }
    }
}
