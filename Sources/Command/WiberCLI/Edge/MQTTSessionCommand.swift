import ArgumentParser
import WiberAdminClient
import WiberBase
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

/// The command `wiber mqtt`.
struct MQTTSessionCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "mqtt",
        abstract: "List and remove MQTT sessions.",
        discussion: """
            A persistent session collects messages while its client is away, until it expires or \
            is removed. These commands need a node that has an MQTT port.

            Examples:
              wiber mqtt sessions --offline
              wiber mqtt rm sensor-17
            """,
        subcommands: [Sessions.self, Remove.self]
    )

    struct Sessions: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "sessions",
            abstract: "List the MQTT sessions of the cluster, with or without a connection.",
            discussion: """
                QUEUED counts the messages that wait for the client. DROPPED counts those that the \
                session has lost, because its queue reached `mqtt.max_queued_bytes`.

                Examples:
                  wiber mqtt sessions
                  wiber mqtt sessions sensor- --offline --json
                """,
            aliases: ["ls", "list"]
        )

        @Argument(help: "List only the client IDs that start with this text.") var prefix: String?
        @Flag(help: "List only the sessions without a connection.") var offline = false
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let api = try ManagementClient(servers: client.serverWithAccount)
                let sessions = try await api.mqttSessions(prefix: prefix ?? "", offline: offline)
                guard client.output == .text else { return Terminal.printJSON(sessions) }
                guard !sessions.isEmpty else { return Terminal.say("No MQTT sessions found.") }
                let heading = [
                    "CLIENT ID", "USER", "NODE", "SUBS", "QUEUED", "DROPPED", "WILL", "EXPIRES",
                    "CONSUMER",
                ]
                Table(
                    columns: [
                        .label, .label, .label, .number, .number, .number, .label, .label, .label,
                    ],
                    rows: [heading] + sessions.map(Self.row)
                ).print()
            }
        }

        private static func row(_ session: MQTTSession) -> [String] {
            let unknown = session.consumer == nil ? "-" : "?"
            return [
                session.clientId, session.user ?? "-", session.connected ? session.node : "offline",
                session.subscriptions.map { Units.count($0) } ?? "-",
                session.queued.map { Units.count($0) } ?? unknown,
                session.dropped.map { Units.count($0) } ?? unknown, session.will ? "yes" : "no",
                expiry(of: session), session.consumer ?? "-",
            ]
        }

        private static func expiry(of session: MQTTSession) -> String {
            if let time = session.expiresAt { return time.prefix(19) + "Z" }
            guard let seconds = session.expirySeconds else { return "never" }
            return seconds == 0 ? "at disconnect" : "after \(seconds)s offline"
        }
    }

    struct Remove: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rm",
            abstract: "Remove an MQTT session, with its subscriptions and its queued messages.",
            discussion: """
                A connected client is disconnected, and may connect again with a new session. If the \
                session has a will, the will is published.

                Examples:
                  wiber mqtt rm sensor-17
                  wiber mqtt rm sensor-17 --owner factory --yes
                """,
            aliases: ["remove"]
        )

        @Argument(help: ArgumentHelp("The session's client ID.", valueName: "client-id")) var name:
            String
        @Option(
            help: ArgumentHelp(
                "The session's user, if several users have this client ID.",
                valueName: "user"
            )
        ) var owner: String?
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let session = try await find()
                let label = "MQTT session \(Terminal.safe(name))"
                try confirmation.require(
                    to: "remove \(label) and its queued messages",
                    output: client.output
                )
                try await ManagementClient(servers: client.serverWithAccount)
                    .call(API.cluster.removeMQTTSession, session.id)
                client.report("Removed \(label).", Output(clientId: name, id: session.id))
            }
        }

        private struct Output: Document {
            let clientId, id: String
        }

        private func find() async throws -> MQTTSession {
            let found = try await ManagementClient(servers: client.serverWithAccount).mqttSessions(
                prefix: name
            ).filter {
                $0.clientId.utf8.elementsEqual(name.utf8)
                    && (owner == nil || owner == ($0.user ?? ""))
            }
            guard let session = found.first else {
                throw ClientError.failed(
                    .notFound,
                    "MQTT session '\(name)'\(owner.map { " of user \($0)" } ?? "") does not exist."
                        + " Run `wiber mqtt sessions` to list the sessions."
                )
            }
            guard found.count == 1 else {
                let users = found.map { "'\(Terminal.safe($0.user ?? ""))'" }.joined(
                    separator: ", "
                )
                throw ClientError.failed(
                    .badArguments,
                    "Several users have the client ID '\(name)'. Add --owner with one of \(users)."
                )
            }
            return session
        }
    }
}

extension ManagementClient {
    /// Returns all sessions whose client IDs start with `prefix`, sorted by client ID and user.
    ///
    /// - Throws: ``ClientError``
    fileprivate func mqttSessions(
        prefix: String,
        offline: Bool = false
    ) async throws -> [MQTTSession] {
        // A session that changes meanwhile appears again on a later page.
        var sessions: [String: MQTTSession] = [:]
        var next: UInt64? = 1
        while let start = next {
            let query = [
                "limit": "500", "from": "\(start)", "prefix": prefix, "offline": "\(offline)",
            ]
            let page = try await call(API.cluster.mqttSessions, query: query).value
            for session in page.sessions { sessions[session.id] = session }
            next = page.next
        }
        return sessions.values.sorted {
            ($0.clientId, $0.user ?? "") < ($1.clientId, $1.user ?? "")
        }
    }
}
