import WiberNodeClient

/// Generates the subjects on which a benchmark receives replies.
enum Inbox {
    /// A new reply subject below the user's inbox prefix.
    static func new(for servers: Servers) -> String {
        "\(servers.inboxPrefix ?? "_INBOX").\(token(length: 24))"
    }

    /// Random letters and digits.
    static func token(length: Int) -> String {
        let letters = Array("0123456789abcdefghijklmnopqrstuvwxyz")
        return String((0..<length).map { _ in letters[.random(in: letters.indices)] })
    }
}
