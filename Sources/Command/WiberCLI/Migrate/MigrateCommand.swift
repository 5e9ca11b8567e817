import ArgumentParser
import WiberAdminClient
import WiberBase
import WiberClient
import WiberConfig
import WiberRemote

/// The command `wiber migrate`.
struct MigrateCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "migrate",
        abstract: "Move streams, buckets and consumers from nats-server to this cluster.",
        discussion: """
            The origin is a remote in the nodes' configuration. It keeps serving its clients \
            until the last step, and is never changed. Each step can be interrupted and run again.

            One migration moves the account of the remote's user into the account of this \
            command's user.

            Examples:
              wiber migrate plan old --config cluster.yaml
              wiber migrate copy old --config cluster.yaml
              wiber migrate finish old --config cluster.yaml
            """,
        subcommands: [Plan.self, Copy.self, Finish.self]
    )

    struct Plan: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "plan",
            abstract: "Show what would move, and what cannot be carried over.",
            discussion: """
                This changes nothing. It exits with status 1 if a stream cannot move.

                Examples:
                  wiber migrate plan old --config cluster.yaml
                """
        )
        @OptionGroup var options: MigrationOptions

        func run() async throws {
            try await options.run { migration, _, _ in
                migration.report.conclude("Nothing was changed. Next, run `wiber migrate copy`.")
            }
        }
    }

    struct Copy: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "copy",
            abstract: "Start a mirror of each stream, and verify it.",
            discussion: """
                The command ends once every mirror has caught up and matches its origin. The \
                mirrors then keep following the origin. Run it again to remove the messages that \
                the origin has deleted meanwhile.

                Examples:
                  wiber migrate copy old --config cluster.yaml
                  wiber migrate copy old --config cluster.yaml --stream ORDERS --replicas 1
                """
        )
        @OptionGroup var options: MigrationOptions

        func run() async throws {
            try await options.run { migration, items, _ in
                try await migration.copy(items)
                migration.report.conclude(
                    "The mirrors keep following the origin. To cut over, stop its clients, and run"
                        + " `wiber migrate finish`."
                )
            }
        }
    }

    struct Finish: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "finish",
            abstract: "Cut over: move the consumers, and turn the mirrors into ordinary topics.",
            discussion: """
                Stop the origin's publishers and consumers first. The command copies the last \
                messages, removes those that the origin has deleted, and verifies what `copy` has \
                not. It promotes no mirror while the origin is still in use.

                Examples:
                  wiber migrate finish old --config cluster.yaml
                  wiber migrate finish old --config cluster.yaml --without mqtt-sessions
                """
        )
        @Flag(
            help: ArgumentHelp(
                "Ignored. Release 0.1 needed it for a short pause.",
                visibility: .hidden
            )
        )
        var quick = false
        @OptionGroup var options: MigrationOptions

        func run() async throws {
            try await options.run { migration, items, mqtt in
                try await migration.finish(items, mqtt: mqtt)
                migration.report.conclude("Done. Point the clients at this cluster.")
            }
        }
    }
}

/// The options that all steps of a migration share.
struct MigrationOptions: ParsableArguments {
    @Argument(help: "The name of the remote to move from.") private var remote: String
    @Option(
        name: [.short, .long],
        help: ArgumentHelp("A YAML file with the nodes' `remotes`.", valueName: "file")
    )
    private var config: String
    @Option(help: ArgumentHelp("Move only this stream. (repeatable)", valueName: "name"))
    private var stream: [String] = []
    @Option(help: ArgumentHelp("Leave this stream out. (repeatable)", valueName: "name"))
    private var exclude: [String] = []
    @Option(
        help: ArgumentHelp(
            "Keep the mirrors and sources that use this imported API. (repeatable)",
            valueName: "prefix"
        )
    )
    private var keepImport: [String] = []
    @Option(help: "Number of replicas of each topic. (default: as at the origin)")
    private var replicas: UInt64?
    @Option(
        help: ArgumentHelp(
            "Leave out mqtt-sessions, delayed-messages or placement. (repeatable)",
            valueName: "what"
        )
    )
    private var without: [Omission] = []
    @OptionGroup private var client: ClientOptions

    /// Connects to both clusters and prints the plan, then runs `step` unless a stream cannot move.
    func run(
        _ step: (Migration, [Migration.Item], MQTTMigration?) async throws -> Void
    ) async throws {
        try await client.guarded {
            let settings = try readRemote()
            let origin = MigrationOrigin(
                jetStream: try await connect(to: settings),
                choices: .init(replicas: replicas, imports: keepImport, omissions: Set(without))
            )
            try await client.connected(as: "migrate") { target in
                guard target.server.isWiber else {
                    throw ClientError.notWiber(address: target.server.address)
                }
                try await checkAccount(of: target, against: settings)
                let migration = Migration(
                    remote: remote,
                    origin: origin,
                    target: target.jetStream,
                    report: MigrationReport(format: client.output)
                )
                let names = try await origin.explained(as: remote) {
                    try await origin.streamNames(chosen: stream, excluded: exclude)
                }
                let items = try await migration.survey(
                    names.filter { !$0.hasPrefix(MQTTMigration.prefix) }
                )
                let mqtt = try await origin.explained(as: remote) {
                    try await MQTTMigration(among: names, on: origin.jetStream)
                }
                let isBlocked = mqtt?.loss != nil && !without.contains(.mqttSessions)
                migration.report.show(items)
                if let mqtt { migration.report.show(mqtt, isBlocked: isBlocked) }
                guard !isBlocked else {
                    throw ClientError.refused(
                        "MQTT sessions cannot move. \(Omission.mqttSessions.advice)"
                    )
                }
                guard items.allSatisfy(\.plan.obstacles.isEmpty) else {
                    throw ClientError.refused(
                        "Some streams cannot move. Follow the advice above, or leave them out with --exclude."
                    )
                }
                if stream.isEmpty { try await migration.reportOrphans(besides: names + exclude) }
                try await step(migration, items, mqtt)
            }
        }
    }

    /// Refuses a user whose account cannot copy from the remote.
    private func checkAccount(of target: WiberClient, against settings: RemoteSettings) async throws
    {
        // If the user's permissions forbid the question, the mirrors report the problem later.
        guard let reply = try? await target.request("$SYS.REQ.USER.INFO"),
            let account = EncodedObject(reply.payload.bytes)?.object("data")?.text("account"),
            account != settings.account.description
        else { return }
        throw ClientError.refused(
            "The remote \(remote) belongs to the account \(settings.account), but this user is in"
                + " \(account). Log in as a user of \(settings.account), or change the remote's `account`."
        )
    }

    private func readRemote() throws -> RemoteSettings {
        let remotes: [RemoteSettings]
        do {
            remotes = try ClusterConfiguration.remotes(in: config)
        } catch {
            throw ClientError.refused(
                "\(error)\n--config needs the nodes' cluster.yaml, or their `remotes_file`."
            )
        }
        guard let settings = remotes.first(where: { $0.name == remote }) else {
            throw ClientError.refused("\(config) has no remote '\(remote)'. Add it to `remotes`.")
        }
        return settings
    }

    private func connect(to settings: RemoteSettings) async throws -> JetStream {
        do {
            return try await settings.connect(as: "wiber migrate", reconnectTimeout: .seconds(60))
        } catch let error as WiberError {
            throw ClientError.refused("Cannot use the remote \(remote): \(error.message)")
        }
    }
}
