import ArgumentParser

/// Finds the command that a command line names, before ArgumentParser parses it.
///
/// ArgumentParser neither suggests commands nor accepts a command's options before its name.
enum Invocation {
    /// The options that may precede the command, as in `wiber -s URL topic ls`.
    private static let leadingOptions: Set<String> = [
        "-s", "--server", "-o", "--output", "--user", "--password", "--token", "--nkey", "--tlsca",
        "--tlscert", "--tlskey", "--httpca", "--context",
    ]
    private static let leadingFlags: Set<String> = ["--json", "--tlsfirst"]

    /// Returns the arguments with the leading options moved behind the command's name.
    ///
    /// - Throws: ``UnknownCommand`` if a word in the position of a command is not one.
    static func arguments(
        from typed: [String],
        root: any ParsableCommand.Type
    ) throws(UnknownCommand) -> [String] {
        var command = root
        var path: [String] = []
        var options: [String] = []
        var isHelp = false
        var rest = typed[...]
        while !command.configuration.subcommands.isEmpty, let word = rest.first {
            if word.hasPrefix("-") {
                guard let length = lengthOfLeadingOption(in: rest) else { break }
                options += rest.prefix(length)
                rest.removeFirst(length)
                continue
            }
            rest.removeFirst()
            if word == "help" {
                isHelp = true
                continue
            }
            let subcommands = command.configuration.subcommands
            guard let next = subcommands.first(where: { $0.names.contains(word) }) else {
                throw UnknownCommand(word: word, path: path, parent: command)
            }
            command = next
            path.append(word)
        }
        if isHelp { return ["help"] + path }
        // A group of commands only prints its help, so the options have no effect on it.
        guard command.configuration.subcommands.isEmpty else { return path + Array(rest) }
        return path + options + Array(rest)
    }

    /// Follows the names of commands at the start of `arguments`, and returns the words after them.
    static func resolve(
        _ arguments: [String],
        root: any ParsableCommand.Type
    ) -> (type: any ParsableCommand.Type, path: [String], rest: ArraySlice<String>) {
        var (type, path, rest) = (root, [String](), arguments[...])
        while let word = rest.first,
            let next = type.configuration.subcommands.first(where: { $0.names.contains(word) })
        {
            type = next
            path.append(next._commandName)
            rest.removeFirst()
        }
        return (type, path, rest)
    }

    /// Parses only the command that `arguments` name, which is much faster than the whole tree.
    ///
    /// - Returns: `nil` for help and for errors, whose texts need the commands above this one.
    static func command(
        in arguments: [String],
        root: any ParsableCommand.Type
    ) -> (any ParsableCommand)? {
        let (named, _, rest) = resolve(arguments, root: root)
        guard named.configuration.subcommands.isEmpty, !rest.contains("--version"),
            let command = try? named.parseAsRoot(Array(rest)), type(of: command) == named
        else { return nil }
        return command
    }

    /// The number of words in the first option, or `nil` if it may not precede the command.
    private static func lengthOfLeadingOption(in words: ArraySlice<String>) -> Int? {
        guard let word = words.first else { return nil }
        if leadingFlags.contains(word) { return 1 }
        if leadingOptions.contains(word) { return words.count > 1 ? 2 : nil }
        return leadingOptions.contains { word.hasPrefix($0 + "=") } ? 1 : nil
    }
}

extension ParsableCommand {
    /// The command's main name, followed by its aliases.
    static var names: [String] { [_commandName] + configuration.aliases }

    /// The subcommands that the help lists.
    static var visibleSubcommands: [any ParsableCommand.Type] {
        configuration.subcommands.filter { $0.configuration.shouldDisplay }
    }
}
