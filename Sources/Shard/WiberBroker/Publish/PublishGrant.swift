package import WiberAuth
import WiberSubject

/// A user's rules for publishing, on their way to a leader that knows the subjects to check.
///
/// These are the subject of a schedule, and those that delete the copies of an erased message.
/// Each rule is `+` (allow) or `-` (deny) and a pattern. A space precedes and follows each rule.
package struct PublishGrant {
    package let encoded: [UInt8]

    package init(encoded: [UInt8]) { self.encoded = encoded }

    /// Returns whether the user may publish to a subject.
    package func permits(_ subject: String) -> Bool {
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
    package init(_ rules: SubjectRules) {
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
