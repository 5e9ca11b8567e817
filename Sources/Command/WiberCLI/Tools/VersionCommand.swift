import ArgumentParser
import WiberConfig
import WiberTerminal

/// The command `wiber version`.
struct VersionCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "version",
        abstract: "Print the version of this binary.",
        discussion: """
            To see the version of each node, run `wiber cluster status`.

            Examples:
              wiber version
              wiber version --json
            """
    )
    @OptionGroup var output: OutputOptions

    func run() {
        switch output.format {
        case .text: Terminal.say("wiber \(Version.current)")
        case .json: Terminal.printJSON(["version": Version.current])
        }
    }
}
