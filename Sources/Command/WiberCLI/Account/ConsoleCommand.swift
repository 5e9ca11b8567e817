import ArgumentParser
import WiberAdminClient
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

/// The command `wiber console`.
struct ConsoleCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "console",
        abstract: "Print a link that opens the web console as your user.",
        discussion: """
            The link logs a browser in with the credentials of this command, such as an NKey or a \
            credentials file. It works once, within two minutes, and only on the node that has \
            issued it. The user needs a role. Treat the link like a password.

            Examples:
              wiber console --nkey alice.nk
              wiber console --creds alice.creds --json
            """
    )

    @OptionGroup var client: ClientOptions

    private struct Output: Document {
        let url: String
        @Nullable var expiresIn: UInt64?
    }

    func run() async throws {
        try await client.guarded {
            let (url, lifetime) = try await ManagementClient(servers: client.server).consoleURL()
            guard client.output == .json else {
                if let lifetime {
                    Terminal.say("Open this link within \(lifetime / 60) minutes. It works once.")
                }
                return Terminal.say(url)
            }
            Terminal.printJSON(Output(url: url, expiresIn: lifetime))
        }
    }
}
