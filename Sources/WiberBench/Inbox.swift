/// Generates the subjects on which a benchmark receives replies.
enum Inbox {
    /// A new reply subject, which ends in 24 random letters and digits.
    static func new() -> String {
        let letters = Array("0123456789abcdefghijklmnopqrstuvwxyz")
        return "_INBOX." + (0..<24).map { _ in letters[.random(in: letters.indices)] }
    }
}
