import ArgumentParser
import WiberTerminal

extension OutputFormat {
    /// Prints an error in this format, and returns the exit status for the caller to throw.
    func failure(_ message: String) -> ExitCode {
        switch self {
        case .text: Terminal.printError("wiber: \(message)")
        case .json: Terminal.printJSON(["error": message])
        }
        return ExitCode(1)
    }
}
