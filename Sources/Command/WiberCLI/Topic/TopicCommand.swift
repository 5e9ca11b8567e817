import ArgumentParser
import WiberAdminClient
import WiberBase
import WiberJSON
import WiberManagementAPI
import WiberTerminal

/// The command `wiber topic`.
struct TopicCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "topic",
        abstract: "List, create, read, change and delete topics.",
        discussion: """
            A topic is a replicated log that stores the messages published to its subjects. \
            JetStream calls it a stream, so `wiber stream` is the same command. Any node accepts \
            these commands.

            Examples:
              wiber topic add orders --subjects 'orders.>' --max-age 7d
              wiber topic ls
              wiber topic info orders
              wiber topic view orders
            """,
        subcommands: [
            List.self, Info.self, Create.self, Update.self, Delete.self, View.self, Get.self,
            Search.self, Export.self, Import.self,
            Purge.self, Remove.self, Removed.self, Move.self, Replicas.self, Source.self,
            Promote.self, Activate.self,
        ],
        aliases: ["stream"]
    )

    struct Create: AsyncParsableCommand, TopicAction {
        static let creates = true
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Create a topic.",
            discussion: """
                By default, a topic called NAME captures the subjects NAME and NAME.> and has no \
                retention limits.

                Examples:
                  wiber topic add orders
                  wiber topic add orders --subjects 'orders.>,returns.>' --max-age 7d
                  wiber topic add settings --max-per-subject 1 --rollup
                  wiber topic add sessions --message-ttl --default-ttl 1h
                  wiber topic add jobs --replicas 1 --dedup content --dedup-window 1h
                  wiber topic add events --local-max-bytes 10GiB --max-age 365d
                  wiber topic add ledger --atomic-batches
                  wiber topic add clicks --counter
                  wiber topic add orders-copy --mirror orders
                  wiber topic add all-orders --source orders-eu --source orders-us
                  wiber topic add fast --tag ssd --spread zone --quota-bytes 100GiB
                """,
            aliases: ["create", "new"]
        )
        @Argument(help: "The topic's name, without spaces, dots or slashes.") var topic:
            ProtocolToken
        @Option(help: "Number of replicas. (default: 3, or 1 with fewer than three nodes)")
        var replicas: Int?
        @OptionGroup var origins: OriginOptions
        @OptionGroup var limits: TopicOptions<Self>
        @OptionGroup var client: ClientOptions

        func run() async throws {
            var fields = origins.fields
            fields.set("name", topic.text)
            fields.set("replicas", replicas)
            let body = TopicCreation(limits.body(defaults: fields))
            try await client.manage { api in
                try await api.call(API.topics.create, body: body)
                if let note = origins.note { return "Created topic \(topic)." + note }
                return await "Created topic \(topic)." + limits.captureNote(for: topic, api)
            }
        }
    }

    struct Update: AsyncParsableCommand, TopicAction {
        static let creates = false
        static let configuration = CommandConfiguration(
            commandName: "edit",
            abstract: "Change a topic's settings.",
            discussion: """
                Settings that you omit stay as they are. The value `none` removes a setting. A \
                lower retention limit deletes the messages beyond it immediately. A quota never \
                deletes messages: it rejects new ones. After a change of --tag or --spread, the \
                topic moves to matching nodes and stays available. A change that can delete \
                messages, such as a lower limit or interest retention, needs a confirmation.

                Examples:
                  wiber topic edit orders --max-age 30d --yes
                  wiber topic edit orders --max-msgs none --description "All orders"
                  wiber topic edit orders --keep-from 120000
                  wiber topic edit orders --local-max-age 7d
                  wiber topic edit orders --tag ssd --spread zone
                  wiber topic edit orders --quota-messages 1000000
                """,
            aliases: ["update"]
        )
        @Argument(help: "The topic.") var topic: ProtocolToken
        @OptionGroup var limits: TopicOptions<Self>
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func validate() throws {
            guard !limits.settings.fields.isEmpty else {
                throw ValidationError("Nothing to change. Pass a setting, such as --max-age 7d.")
            }
        }

        func run() async throws {
            try await client.manage { api in
                try await confirmation.send(for: client) { confirm in
                    let query: [String: String?] = ["confirm": confirm]
                    let body = TopicEdit(limits.body())
                    try await api.call(API.topics.update, topic.text, query: query, body: body)
                }
                await ScheduleWarning.didEdit(topic.text, limits.body(), api)
                return await "Updated topic \(topic)." + limits.captureNote(for: topic, api)
            }
        }
    }

    struct Delete: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rm",
            abstract: "Delete a topic and all its messages.",
            discussion: """
                This cannot be undone. Subscribers are told that the topic was deleted. Each node \
                removes the topic's files a minute later, or sooner if space is short.

                Examples:
                  wiber topic rm orders
                  wiber topic rm orders --yes
                """,
            aliases: ["delete", "del"]
        )
        @Argument(help: "The topic.") var topic: ProtocolToken
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try confirmation.require(
                to: "permanently delete topic \(topic) and all its messages",
                output: client.output
            )
            try await client.manage { api in
                try await api.call(API.topics.delete, topic.text)
                return "Deleted topic \(topic)."
            }
        }
    }
}

extension ClientOptions {
    /// Makes a change through the HTTP API, and prints the text that `change` returns.
    func manage(_ change: (ManagementClient) async throws -> String) async throws {
        try await guarded {
            let text = try await change(ManagementClient(servers: serverWithAccount))
            switch output {
            case .text: Terminal.say(text)
            case .json: Terminal.printJSON(Done())
            }
        }
    }
}
