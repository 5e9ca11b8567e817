import ArgumentParser
import Foundation
import WiberConfig
import WiberTerminal

/// An option that a command does not have.
///
/// ArgumentParser validates a command before it looks for unknown options. Its error would then
/// describe a consequence of the mistake, such as a missing setting.
struct UnknownOption: Error, CustomStringConvertible {
    /// The part of ArgumentParser's description of a command that names its options.
    private struct Help: Decodable {
        struct Command: Decodable { let arguments: [Argument]? }
        struct Argument: Decodable {
            let names: [Name]?
            let parsingStrategy: String
            let shouldDisplay: Bool

            var words: [String] { (names ?? []).map { ($0.kind == "long" ? "--" : "-") + $0.name } }
        }
        struct Name: Decodable { let kind, name: String }

        let command: Command
    }

    /// The commands for the settings that have no option in an edit command.
    private static let elsewhere = [
        "topic edit --replicas": "topic replicas", "topic edit --source": "topic source add",
        "topic edit --mirror": "topic add",
    ]

    let description: String

    /// Finds the first unknown option in arguments that start with the names of a command.
    init?(in arguments: [String], root: any ParsableCommand.Type) {
        var (command, path, rest) = (root, [String](), arguments[...])
        while let word = rest.first,
            let next = command.configuration.subcommands.first(where: { $0.names.contains(word) })
        {
            command = next
            path.append(next._commandName)
            rest.removeFirst()
        }
        guard command.configuration.subcommands.isEmpty,
            let help = try? JSONDecoder().decode(Help.self, from: Data(command._dumpHelp().utf8)),
            let option = Self.firstUnknown(in: rest, among: help.command.arguments ?? [])
        else { return nil }

        let name = path.joined(separator: " ")
        let listed = (help.command.arguments ?? []).filter(\.shouldDisplay).flatMap(\.words)
        let nearest = listed.map { (word: $0, distance: Suggestion.distance(option, $0)) }
            .filter { option.count > 2 && $0.distance <= max(1, option.count / 4) }
            .min { $0.distance < $1.distance }
        let advice =
            Self.elsewhere["\(name) \(option)"].map { " Use `wiber \($0)` instead." }
            ?? nearest.map { " Did you mean \($0.word)?" } ?? ""
        description =
            "Unknown option '\(Terminal.safe(option))'.\(advice)\n"
            + "Run `wiber \(name) --help` to list the options."
    }

    private static func firstUnknown(
        in words: ArraySlice<String>,
        among known: [Help.Argument]
    ) -> String? {
        var rest = words
        while let word = rest.popFirst(), word != "--" {
            let name = String(word.prefix { $0 != "=" })
            // Any other word with a dash may be a negative number, or several short flags.
            guard
                name.hasPrefix("--")
                    || name.count == 2 && name.first == "-" && name.last?.isLetter == true
            else { continue }
            guard let option = known.first(where: { $0.words.contains(name) }) else { return name }
            // The value of such an option is a secret, and may start with dashes.
            if option.parsingStrategy == "unconditional", name == word { _ = rest.popFirst() }
        }
        return nil
    }
}
