import ArgumentParser
import WiberAdminClient
import WiberManagementAPI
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
                let reply = try await ManagementClient(servers: client.serverWithAccount)
                    .call(API.topics.remotes)
                guard client.output == .text else { return Terminal.say(reply.text) }
                let remotes = try reply.value.remotes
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
}

extension RemoteReport {
    fileprivate var row: [String] {
        [
            name, urls.joined(separator: ","), login, tls ? "yes" : "no",
            state == "reachable" ? state : state.uppercased(),
        ]
    }
}
