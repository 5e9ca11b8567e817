import ArgumentParser
import WiberManagementAPI
import WiberTerminal

extension UserChangeResult {
    /// Prints the result of a change, and then calls ``conclude(output:)``.
    ///
    /// As text, standard output gets only the generated secrets, so that a script can capture them.
    func report(_ summary: String, output: OutputFormat) throws {
        if output == .json {
            Terminal.printJSON(self)
        } else {
            Terminal.printError(Terminal.safe(summary))
            for password in users.compactMap(\.password) {
                Terminal.printError("Save the password now. It cannot be shown again.")
                Terminal.say(password)
            }
            for user in users {
                guard let id = user.accessKeyId, let secret = user.secretAccessKey else { continue }
                Terminal.printError("Save the access key now. Its secret cannot be shown again.")
                Terminal.say("AWS_ACCESS_KEY_ID=\(id)")
                Terminal.say("AWS_SECRET_ACCESS_KEY=\(secret)")
            }
        }
        try conclude(output: output)
    }

    /// Prints the warnings, and exits with status 2 unless every node has confirmed the change.
    func conclude(output: OutputFormat) throws {
        for warning in warnings where output == .text {
            Terminal.printError("Warning: " + Terminal.safe(warning))
        }
        guard !unconfirmed.isEmpty else { return }
        if output == .text {
            let nodes = Terminal.safe(unconfirmed.joined(separator: ", "))
            Terminal.printError(
                "wiber: The change is stored, but not confirmed by \(nodes). A node that is"
                    + " running but cut off keeps its earlier users for up to five minutes."
                    + " Check the nodes with `wiber doctor`."
            )
        }
        throw ExitCode(2)
    }
}
