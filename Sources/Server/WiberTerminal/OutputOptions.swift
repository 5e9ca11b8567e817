import ArgumentParser

/// How a command prints its result.
package enum OutputFormat: String, ExpressibleByArgument, CaseIterable {
    case text
    case json
}

/// `--output` and its shorthand `--json`.
package struct OutputOptions: ParsableArguments {
    @Option(name: [.short, .long], help: ArgumentHelp("Output format.", valueName: "format"))
    private var output: OutputFormat = .text
    @Flag(help: "Same as --output json.") private var json = false

    /// Creates the options for the parser.
    package init() {}

    /// The format that the options select.
    package var format: OutputFormat { json ? .json : output }
}
