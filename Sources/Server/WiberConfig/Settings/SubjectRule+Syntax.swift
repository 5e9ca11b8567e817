package import WiberAuth

extension SubjectRule {
    /// The end of the error message for an invalid rule.
    package static let syntax =
        "expected one subject or pattern, which a queue name may follow in `subscribe`"

    /// Parses a rule of a configuration file.
    ///
    /// It refuses `a, b`, a list without brackets that would silently deny neither subject.
    package init?(_ text: String, allowsQueue: Bool) {
        self.init(text)
        guard isAcceptable(allowsQueue: allowsQueue) else { return nil }
    }

    fileprivate func isAcceptable(allowsQueue: Bool) -> Bool {
        queue == nil || allowsQueue && subject.last != UInt8(ascii: ",")
    }
}

extension RuleTemplate {
    /// Parses a rule of a user's permissions, which may have placeholders.
    static func parse(_ text: String, allowsQueue: Bool) -> RuleTemplate? {
        guard let template = RuleTemplate(text) else { return nil }
        return template.widest.isAcceptable(allowsQueue: allowsQueue) ? template : nil
    }

    /// The end of the error message for a text that ``parse(_:allowsQueue:)`` refuses.
    static func syntax(for text: String) -> String {
        guard hasBraces(text) else { return SubjectRule.syntax }
        return "expected a subject in quotes, each token of which has at most one of the"
            + " placeholders {{name()}} and {{client-id()}}"
    }
}
