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
        guard queue == nil || allowsQueue && subject.last != UInt8(ascii: ",") else { return nil }
    }
}
