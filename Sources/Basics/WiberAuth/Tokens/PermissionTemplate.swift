import WiberBase

/// Fills in the placeholders of a signing key's template, such as `{{name()}}` and `{{tag(team)}}`.
struct PermissionTemplate {
    /// The most rules that all templates of one user may yield, because tags multiply.
    private static let rulesMax = 4_096
    /// The most bytes that they may copy, because each rule repeats its values.
    private static let bytesMax = 4 << 20

    private let token: UserToken
    private let issuer: AccountIssuer
    private var remaining = rulesMax
    private var remainingBytes = bytesMax

    init(for token: UserToken, of issuer: AccountIssuer) {
        self.token = token
        self.issuer = issuer
    }

    /// Returns one rule for each combination of values; `nil` if a value is missing or invalid.
    mutating func expand(_ template: String) -> [SubjectRule]? {
        var texts: [[UInt8]] = [[]]
        var rest = Array(template.utf8)[...]
        while let found = Placeholder(firstIn: rest) {
            let values = values(of: found.call).map { Array($0.utf8) }
            // A space in a value would turn the rest of the rule into a queue group.
            guard !values.isEmpty, values.count <= remaining / texts.count,
                values.allSatisfy({ !$0.isEmpty && $0.allSatisfy { $0 > 0x20 } })
            else { return nil }
            let literal = Array(rest[..<found.range.lowerBound])
            let longest = [texts, values].reduce(rest.count) { $0 + ($1.map(\.count).max() ?? 0) }
            remainingBytes -= texts.count * values.count * longest
            guard remainingBytes >= 0 else { return nil }
            texts = texts.flatMap { start in values.map { start + literal + $0 } }
            rest = rest[found.range.upperBound...]
        }
        remaining -= texts.count - 1
        let rules = texts.compactMap { SubjectRule(String(decoding: $0 + rest, as: UTF8.self)) }
        return rules.count == texts.count ? rules : nil
    }

    private func values(of call: String) -> [String] {
        switch call {
        case "name()": return Self.literal(token.name)
        case "subject()": return [token.key]
        case "account-name()": return Self.literal(issuer.name)
        case "account-subject()": return [token.account.description]
        case _: break
        }
        for (start, tags) in [("tag(", token.tags), ("account-tag(", issuer.tags)]
        where call.utf8.starts(with: start.utf8) && call.utf8.last == UInt8(ascii: ")") {
            let key = Array(call.utf8.dropFirst(start.utf8.count).dropLast()) + ":".utf8
            return tags.filter { $0.utf8.starts(with: key) }.map {
                String(decoding: $0.utf8.dropFirst(key.count), as: UTF8.self)
            }
        }
        return []
    }

    /// Returns no value for a name with a wildcard token, such as `>`.
    ///
    /// Users often choose their own names. Tags come from the issuer, which may mean a wildcard.
    private static func literal(_ name: String) -> [String] {
        let tokens = name.utf8.split(separator: UInt8(ascii: "."))
        let hasWildcard = tokens.contains {
            $0.elementsEqual("*".utf8) || $0.elementsEqual(">".utf8)
        }
        return hasWildcard ? [] : [name]
    }
}
