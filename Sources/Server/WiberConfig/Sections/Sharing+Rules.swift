import WiberAuth
import WiberBase
import WiberSubject

extension Export {
    /// The reason to refuse the export, without a final period; `nil` if it is valid.
    var refusal: String? {
        guard subject.utf8.withUnsafeBytes(Subject.isValid) else {
            let shown = ConfigurationReader.shown(subject.text)
            return "'\(shown)' is not a valid subject. Check it for empty tokens and spaces"
        }
        guard let position = accountTokenPosition,
            subject.text.split(separator: ".").dropFirst(position - 1).first != "*"
        else { return nil }
        return "token \(position) of the subject is not `*`. Correct `account_token_position`"
    }
}

extension Import {
    /// Sets the local subject from `prefix` or `to`.
    ///
    /// - Returns: The reason to refuse these keys, without a final period.
    mutating func rename(prefix: String?, to subject: String?) -> String? {
        localSubject = subject.map { ByteString($0) }
        guard let prefix else { return nil }
        guard subject == nil else { return "it has both `prefix` and `to`. Keep only one" }
        let stem = prefix.hasSuffix(".") ? String(prefix.dropLast()) : prefix
        guard SubjectPattern.isLiteral(stem) else {
            return "the `prefix` must be a subject without wildcards"
        }
        localSubject = ByteString("\(stem).\(self.subject)")
        return nil
    }
}

/// The ranges of the rate limits.
extension AccountLimits {
    static let messagesPerSecondRange = 1...1_000_000_000
    static let bytesPerSecondRange = 1...(1 << 40)
}
