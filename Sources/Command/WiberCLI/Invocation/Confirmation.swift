import ArgumentParser
import CSignals
import Foundation
import Glibc
import WiberBase
import WiberTerminal

/// The `--yes` flag of a destructive command, and the question that is asked without it.
struct Confirmation: ParsableArguments {
    @Flag(
        name: [.customShort("y"), .customLong("yes"), .customShort("f"), .customLong("force")],
        help: "Do not ask for confirmation. Scripts need this to delete or overwrite."
    )
    var isGiven = false

    // Piped input is not an answer, and the user cannot see a question that is redirected.
    var canAsk: Bool { isatty(STDIN_FILENO) == 1 && Terminal.isInteractive }

    /// Asks on a terminal, and lets a script go ahead.
    ///
    /// This is for actions that cannot be undone, but keep every message.
    func ask(to action: String, output: OutputFormat) throws {
        if canAsk { try require(to: action, output: output) }
    }

    /// Returns once the user has agreed to `action`, a phrase such as "delete topic orders".
    ///
    /// - Throws: `ExitCode` 1 if the user declines, or if there is no terminal to ask on.
    func require(to action: String, output: OutputFormat) throws {
        if isGiven { return }
        guard canAsk else {
            throw output.failure(
                .badArguments,
                "This command would \(action). To confirm, add --yes."
            )
        }
        wiber_silence_interruption(true)
        defer { wiber_silence_interruption(false) }
        Terminal.write("Really \(Terminal.safe(action))? [y/N] ")
        let answer = readLine()
        if answer == nil { Terminal.write("\n") }
        guard
            ["y", "yes"].contains(answer?.trimmingCharacters(in: .whitespaces).lowercased() ?? "")
        else { throw output.failure(.badState, "Canceled. Nothing was changed.") }
    }
}
