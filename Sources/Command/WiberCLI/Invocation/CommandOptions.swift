import ArgumentParser
import Foundation

/// The options that a command has, and those that a command line passes to it.
struct CommandOptions {
    /// The part of ArgumentParser's description of an argument that says how to pass it.
    struct Definition: Decodable {
        struct Name: Decodable { let kind, name: String }

        let names: [Name]?
        let kind: String
        let parsingStrategy: String
        let isRepeating: Bool
        let shouldDisplay: Bool

        /// The names with their dashes.
        var words: [String] { (names ?? []).map { ($0.kind == "long" ? "--" : "-") + $0.name } }
    }

    /// One occurrence of an option on the command line.
    struct Passed {
        /// The name as it was typed.
        let name: String
        /// `nil` if the command has no such option.
        let definition: Definition?
        /// `nil` for a flag.
        var value: String?
    }

    private struct Help: Decodable {
        struct Command: Decodable { let arguments: [Definition]? }

        let command: Command
    }

    /// The names of the command, such as `topic edit`.
    let command: String
    let definitions: [Definition]
    private let words: ArraySlice<String>

    /// Reads arguments that start with the names of a command; `nil` for a group of commands.
    init?(in arguments: [String], root: any ParsableCommand.Type) {
        let (type, path, rest) = Invocation.resolve(arguments, root: root)
        guard type.configuration.subcommands.isEmpty,
            let help = try? JSONDecoder().decode(Help.self, from: Data(type._dumpHelp().utf8))
        else { return nil }
        command = path.joined(separator: " ")
        definitions = help.command.arguments ?? []
        words = rest
    }

    /// The options on the command line, in their order.
    var passed: [Passed] {
        var (all, rest) = ([Passed](), words)
        while let word = rest.popFirst(), word != "--" {
            let name = String(word.prefix { $0 != "=" })
            // Any other word with a dash may be a negative number, or several short flags.
            guard
                name.hasPrefix("--")
                    || name.count == 2 && name.first == "-" && name.last?.isLetter == true
            else { continue }
            let definition: Definition? = definitions.first { $0.words.contains(name) }
            var option = Passed(name: name, definition: definition)
            if name != word {
                option.value = String(word.dropFirst(name.count + 1))
            } else if definition?.parsingStrategy == "unconditional" {
                // The value of such an option is a secret, and may start with dashes.
                option.value = rest.popFirst()
            } else if definition?.kind == "option" {
                option.value = rest.first
            }
            all.append(option)
        }
        return all
    }
}
