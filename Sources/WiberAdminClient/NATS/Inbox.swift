/// Generates unique names.
package enum Inbox {
    /// A new reply subject.
    package static func new() -> String { "_INBOX." + unique() }

    /// 24 random letters and digits.
    static func unique() -> String {
        let letters = Array("0123456789abcdefghijklmnopqrstuvwxyz")
        return String((0..<24).map { _ in letters.randomElement() ?? "0" })
    }
}
