import ArgumentParser
import WiberAdminClient
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

/// The command `wiber user`.
struct UserCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "user",
        abstract: "List the users.",
        discussion: """
            Users are defined in the configuration file, by JWTs, or by an auth callout.

            Examples:
              wiber user ls
            """,
        subcommands: [List.self]
    )

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls",
            abstract: "List an account's users, with their roles, permissions and connections.",
            discussion: """
                This needs the role operator. A user with a JWT or from an auth callout is listed \
                only while it is connected. The list never has passwords, hashes or tokens.

                Examples:
                  wiber user ls
                  wiber user ls --account billing
                  wiber user ls --all-accounts --json
                """,
            aliases: ["list"]
        )

        @Flag(help: "List the users of all accounts.") var allAccounts = false
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let api = try ManagementClient(servers: client.serverWithAccount)
                let reply = try await api.call(
                    API.access.users,
                    query: ["account": allAccounts ? "*" : nil]
                )
                guard client.output == .text else { return Terminal.say(reply.text) }
                let listing = try reply.value
                let heading = [
                    "USER", "ACCOUNT", "CREDENTIAL", "ROLE", "CONNECTIONS", "PERMISSIONS",
                ]
                Table(
                    columns: [.text, .text, .label, .label, .number, .text],
                    rows: [heading] + listing.users.map(\.row)
                ).print()
                for note in listing.notes { Terminal.say(Terminal.safe(note)) }
            }
        }
    }
}

extension UserListing {
    fileprivate var notes: [String] {
        var notes = unreachable.map {
            "Node \($0) did not answer, so its connections are missing."
        }
        if authentication == "none" {
            notes.append("Authentication is off, so every client may do everything.")
        } else if authentication == "operator" || callout {
            let source = callout ? "from the auth callout" : "with a JWT"
            notes.append("A user \(source) is listed only while it is connected.")
        }
        return notes
    }
}

extension UserEntry.Rules {
    fileprivate var text: String {
        let allowed = allow.map { $0.isEmpty ? "nothing" : $0.joined(separator: ", ") }
        return (allowed ?? "all")
            + (deny.isEmpty ? "" : " except " + deny.joined(separator: ", "))
    }
}

extension UserEntry {
    fileprivate var row: [String] {
        let grants = permissions.map {
            "publish \($0.publish.text); subscribe \($0.subscribe.text)"
                + ($0.responses ? "; reply to requests" : "")
        }
        return [
            label.map { "\($0) (\(name))" } ?? (name.isEmpty ? "(anonymous)" : name), account,
            credential, role?.wrappedValue ?? "-", Units.count(UInt64(clamping: connections)),
            grants ?? "all",
        ]
    }
}
