import ArgumentParser
import WiberAdminClient
import WiberManagementAPI
import WiberTerminal

/// The command `wiber account`.
struct AccountCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "account",
        abstract: "List and describe the accounts.",
        discussion: """
            An account has its own subjects, topics, buckets and users. A command acts in the \
            account of its user. A user who oversees the cluster can choose another account with \
            --account, in `backup`, `restore`, `cluster status`, `cluster transfer`, `mqtt`, \
            `account info`, `user`, and all `topic` commands but `view` and `promote`.

            Examples:
              wiber account ls
              wiber topic ls --account billing
            """,
        subcommands: [List.self, Info.self]
    )

    struct List: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "ls",
            abstract: "List the accounts, with the size of their topics.",
            discussion: """
                This needs a user who oversees the cluster. An account is NOT CONFIGURED if it was \
                removed from the configuration and still has topics.

                SIZE counts each message once. LIMIT USED shows the fullest limit on storage, which \
                counts each message once for every replica.

                Examples:
                  wiber account ls
                  wiber account ls --json
                """,
            aliases: ["list"]
        )

        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let api = try ManagementClient(servers: client.serverWithAccount)
                let reply = try await api.call(API.cluster.accounts)
                guard client.output == .text else { return Terminal.say(reply.text) }
                let heading = ["ACCOUNT", "TOPICS", "MESSAGES", "SIZE", "LIMIT USED", "STATUS"]
                Table(
                    columns: [.text, .number, .number, .number, .number, .label],
                    rows: [heading] + (try reply.value.map(\.row))
                ).print()
            }
        }
    }
}

extension AccountSummary {
    fileprivate var row: [String] {
        let fullest = storage?.max { $0.percent < $1.percent }
        let fill = fullest.flatMap { $0.isAlmostFull ? "\($0.percent)% FULL" : nil }
        let kind = system ? "system" : jetstream ? fill ?? "ok" : "no JetStream"
        return [
            name, Units.count(topics), Units.count(messages), Units.bytes(bytes),
            fullest?.share ?? "-", configured ? kind : "NOT CONFIGURED",
        ]
    }
}

extension AccountStorage {
    /// The use and the limit, such as `3 MiB of 6 MiB`.
    var share: String { "\(Units.bytes(usedBytes)) of \(Units.bytes(limitBytes))" }
}
