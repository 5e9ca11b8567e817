import ArgumentParser
import WiberSimCommand

/// The tool behind `./dev sim`, which is `wiber sim` without the server and the other commands.
@main
struct Simulate: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "./dev",
        subcommands: [SimCommand.self]
    )
}
