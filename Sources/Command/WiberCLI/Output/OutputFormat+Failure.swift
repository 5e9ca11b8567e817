import ArgumentParser
import WiberBase
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

extension OutputFormat {
    /// Prints an error in this format, and returns the exit status for the caller to throw.
    func failure(_ code: ErrorCode, _ message: String) -> ExitCode {
        switch self {
        case .text: Terminal.printError("wiber: \(message)")
        case .json: Terminal.printJSON(APIFailure(code, message))
        }
        return ExitCode(1)
    }

    /// Prints the error of a client, with the command that helps unless its text names one.
    func failure(_ error: ClientError) -> ExitCode {
        var error = error
        if case .failed(.noTopic, let text) = error, !text.contains("`wiber ") {
            error = .failed(.noTopic, text + " List the topics with `wiber topic ls`.")
        }
        return failure(error.failure.code, self == .text ? "\(error)" : error.failure.error)
    }
}
