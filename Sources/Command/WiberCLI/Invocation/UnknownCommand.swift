import ArgumentParser
import WiberConfig
import WiberTerminal

/// A word that is not a subcommand of `parent`.
struct UnknownCommand: Error, CustomStringConvertible {
    let word: String
    /// The commands that precede the word, as they were typed.
    let path: [String]
    let parent: any ParsableCommand.Type

    var description: String {
        let prefix = (["wiber"] + path).joined(separator: " ")
        let unknown = "Unknown command '\(Terminal.safe((path + [word]).joined(separator: " ")))'."
        let guesses = (nested + nearest).map { "`\(prefix) \($0)`" }.joined(separator: " or ")
        let question = guesses.isEmpty ? "" : " Did you mean \(guesses)?"
        return "\(unknown)\(question)\nRun `\(prefix) --help` to list the commands."
    }

    /// The commands of this name one level down, such as `cluster status` for `status`.
    private var nested: [String] {
        parent.visibleSubcommands
            .filter { group in group.visibleSubcommands.contains { $0.names.contains(word) } }
            .map { "\($0._commandName) \(word)" }
    }

    /// The name with the most similar spelling, if it is similar enough to be what was meant.
    private var nearest: [String] {
        let typed = word.lowercased()
        let names = parent.visibleSubcommands.flatMap { $0.names }
        let ranked = names.map { (name: $0, distance: Suggestion.distance(typed, $0)) }
        let distanceMax = typed.count < 5 ? 1 : max(2, typed.count / 3)
        if let best = ranked.min(by: { $0.distance < $1.distance }), best.distance <= distanceMax {
            return [best.name]
        }
        return Array(names.filter { typed.count > 1 && $0.hasPrefix(typed) }.prefix(1))
    }
}
