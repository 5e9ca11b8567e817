import ArgumentParser
import WiberAdminClient
import WiberTerminal

/// The command `wiber remote`.
struct RemoteCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remote",
        abstract: "List the other clusters that topics can copy from.",
        discussion: """
            Examples:
              wiber remote ls
            """,
        subcommands: [List.self]
    )

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls",
            abstract: "List the configured remotes, and check each of them.",
            discussion: """
                The node that answers tries to connect to each remote of the account. STATE is \
                reachable, UNREACHABLE, or DENIED if the credentials or TLS fail.

                Examples:
                  wiber remote ls
                  wiber remote ls --json
                """,
            aliases: ["list"]
        )

        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let reply = try await ManagementClient(servers: client.serverWithAccount).read(
                    "/api/remotes"
                )
                guard client.output == .text else { return Terminal.say(reply) }
                let remotes = try Remotes(json: reply).remotes
                Listing(
                    columns: [.text, .text, .label, .label, .label],
                    heading: ["REMOTE", "URLS", "LOGIN", "TLS", "STATE"],
                    whenEmpty: "There are no remotes. Add them to `remotes` in the configuration."
                ).print(remotes.map(\.row), json: [], as: .text)
                for remote in remotes {
                    if let error = remote.error {
                        Terminal.say("\n" + Terminal.safe("\(remote.name): \(error)"))
                    }
                }
            }
        }
    }

    private struct Remotes: JSONReply { let remotes: [Remote] }

    private struct Remote: JSONReply {
        let name, login, state: String
        let urls: [String]
        let tls: Bool
        let error: String?

        var row: [String] {
            [
                name, urls.joined(separator: ","), login, tls ? "yes" : "no",
                state == "reachable" ? state : state.uppercased(),
            ]
        }
    }
}
