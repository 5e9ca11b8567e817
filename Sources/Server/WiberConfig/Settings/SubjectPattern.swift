package import WiberBase

/// The syntax of the subjects that a topic captures.
package enum SubjectPattern {
    /// Whether `subject` is 1 to 255 bytes of dot-separated ASCII tokens, `*`, or a final `>`.
    package static func isValid(_ subject: some UTF8Text) -> Bool {
        let tokens = subject.description.split(separator: ".", omittingEmptySubsequences: false)
        guard subject.utf8.count <= 255, !tokens.isEmpty else { return false }
        return tokens.enumerated().allSatisfy { index, token in
            if token == ">" { return index == tokens.count - 1 }
            if token == "*" { return true }
            return !token.isEmpty
                && token.utf8.allSatisfy { $0 > 32 && $0 < 127 && $0 != 42 && $0 != 62 }
        }
    }

    /// Whether `subject` is valid and has no wildcard.
    static func isLiteral(_ subject: String) -> Bool {
        isValid(subject) && !subject.contains { $0 == "*" || $0 == ">" }
    }
}
