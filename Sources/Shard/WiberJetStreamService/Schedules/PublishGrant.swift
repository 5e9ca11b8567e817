import WiberAuth
import WiberSubject

/// A user's rules for publishing, on their way to the leader that knows a schedule's subject.
///
/// Each rule is `+` (allow) or `-` (deny) and a pattern. A space precedes and follows each rule.
struct PublishGrant {
    let encoded: [UInt8]

    /// Returns whether the user may publish to a subject.
    func permits(_ subject: String) -> Bool {
        let literal = Array(subject.utf8)
        let signs = encoded.split(separator: UInt8(ascii: " ")).filter { rule in
            rule.dropFirst().withUnsafeBytes { pattern in
                literal.withUnsafeBytes { Subject.fits(pattern, $0) }
            }
        }.compactMap(\.first)
        return !signs.isEmpty && !signs.contains(UInt8(ascii: "-"))
    }
}

extension PublishGrant {
    init(_ rules: SubjectRules) {
        var bytes = Array(" ".utf8)
        let allowed = rules.allow?.map(\.subject) ?? [Array(">".utf8)]
        for (sign, patterns) in [("+", allowed), ("-", rules.deny.map(\.subject))] {
            for pattern in patterns {
                bytes += sign.utf8
                bytes += pattern
                bytes += " ".utf8
            }
        }
        self.init(encoded: bytes)
    }
}
