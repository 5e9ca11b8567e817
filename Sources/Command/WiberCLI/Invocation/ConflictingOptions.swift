import ArgumentParser

/// Two options on one command line, of which only one could take effect.
///
/// ArgumentParser would keep the last one, and drop the other silently.
struct ConflictingOptions: Error, CustomStringConvertible {
    let description: String

    /// Finds the first conflict in arguments that start with the names of a command.
    init?(in arguments: [String], root: any ParsableCommand.Type) {
        guard Self.isPossible(in: arguments),
            let options = CommandOptions(in: arguments, root: root)
        else { return nil }
        var first: [String: (name: String, value: String)] = [:]
        for option in options.passed {
            guard let (setting, value) = Self.effect(of: option) else { continue }
            let earlier = first[setting] ?? (option.name, value)
            first[setting] = earlier
            guard earlier.value != value else { continue }
            // The values are left out, because they can be secrets.
            description =
                earlier.name == option.name
                ? "The option \(option.name) is given more than once, but takes only one value."
                : "The options \(earlier.name) and \(option.name) contradict each other. Pass only"
                    + " one of them."
            return
        }
        return nil
    }

    /// Rules a conflict out without the definitions of the options, which take long to get.
    ///
    /// Two different names can conflict only as a flag and its negation, as `--json` and
    /// `--output`, or if both have a value. The only other name of `--server` is `-s`.
    private static func isPossible(in arguments: [String]) -> Bool {
        var (names, valueCount): ([Substring], Int) = ([], 0)
        for (position, word) in arguments.enumerated() where word.hasPrefix("-") {
            let typed = word.prefix { $0 != "=" }
            let name: Substring =
                switch typed {
                case "-s": "--server"
                case "-o", "--json": "--output"
                case _: typed
                }
            let next = arguments.dropFirst(position + 1).first
            let hasValue = typed.count < word.count || next?.hasPrefix("--") == false
            if names.contains(name) { return true }
            names.append(name)
            if hasValue, name != "--server" { valueCount += 1 }
        }
        return valueCount > 1 || names.count > 1 && names.contains { $0.hasPrefix("--no-") }
    }

    /// Returns the setting that an option changes, and its value; `nil` if it can be repeated.
    private static func effect(
        of option: CommandOptions.Passed
    ) -> (setting: String, value: String)? {
        guard let definition = option.definition, !definition.isRepeating,
            let name = definition.words.first(where: { $0.hasPrefix("--") })
                ?? definition.words.first
        else { return nil }
        if name == "--json" { return ("--output", "json") }
        guard definition.kind == "flag" else { return (name, option.value ?? "") }
        let negation: String = "--no-"
        return name.hasPrefix(negation)
            ? ("flag --" + name.dropFirst(negation.count), "false") : ("flag " + name, "true")
    }
}
