/// Tab completion for the shell.
struct Completion: Sendable {
    /// The commands of the text protocol; those that take arguments end in a space.
    static let commands = [
        "PING", "PUB ", "PUBID ", "PUBAT ", "SUB ", "UNSUB ", "HISTORY ", "TOPICS", "STATS ",
        "HELP", "QUIT",
    ]

    /// The topic names to complete.
    var topics: [String]

    /// The possible completions of the partial line `before`.
    func lines(for before: String) -> [String] {
        let words = before.split(separator: " ", omittingEmptySubsequences: false)
        guard let command = words.first, words.count > 1 else {
            return Self.commands.filter { $0.hasPrefix(before.uppercased()) }
        }
        let takesTopic = Self.commands.contains(command.uppercased() + " ")
        guard takesTopic, words.count == 2, let start = words.last else { return [] }
        return topics.filter { $0.hasPrefix(start) }.map { "\(command) \($0) " }
    }

    /// The longest common prefix of the lines.
    static func shared(_ lines: [String]) -> String {
        guard let first = lines.first else { return "" }
        return lines.dropFirst().reduce(first) { shared, line in
            String(zip(shared, line).prefix { $0 == $1 }.map(\.0))
        }
    }
}
