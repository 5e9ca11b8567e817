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
        while let open = Self.pair(of: "{", in: rest),
            let close = Self.pair(of: "}", in: rest[open...])
        {
            let call = String(
                decoding: rest[(open + 2)..<close].filter { $0 != 0x20 },
                as: UTF8.self
            )
            let values = values(of: call.lowercased()).map { Array($0.utf8) }
            // A space in a value would turn the rest of the rule into a queue group.
            guard !values.isEmpty, values.count <= remaining / texts.count,
                values.allSatisfy({ !$0.isEmpty && $0.allSatisfy { $0 > 0x20 } })
            else { return nil }
            let literal = Array(rest[..<open])
            let longest = [texts, values].reduce(rest.count) { $0 + ($1.map(\.count).max() ?? 0) }
            remainingBytes -= texts.count * values.count * longest
            guard remainingBytes >= 0 else { return nil }
            texts = texts.flatMap { start in values.map { start + literal + $0 } }
            rest = rest[(close + 2)...]
        }
        remaining -= texts.count - 1
        let rules = texts.compactMap { SubjectRule(String(decoding: $0 + rest, as: UTF8.self)) }
        return rules.count == texts.count ? rules : nil
    }

    private func values(of call: String) -> [String] {
        switch call {
        case "name()": return [token.name]
        case "subject()": return [token.key]
        case "account-name()": return [issuer.name]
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

    private static func pair(of brace: Unicode.Scalar, in bytes: ArraySlice<UInt8>) -> Int? {
        let byte = UInt8(ascii: brace)
        return bytes.indices.dropLast().first { bytes[$0] == byte && bytes[$0 + 1] == byte }
    }
}
