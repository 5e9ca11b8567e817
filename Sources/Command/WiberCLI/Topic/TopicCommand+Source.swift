import ArgumentParser
import WiberAdminClient
import WiberBase
import WiberManagementAPI

extension TopicCommand {
    struct Source: ParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "source",
            abstract: "Add, change and remove the sources of a topic.",
            discussion: """
                A topic appends the messages of its sources. `wiber topic info` lists them.

                Examples:
                  wiber topic source add all-orders orders-eu
                  wiber topic source rm all-orders orders-eu
                """,
            subcommands: [AddSource.self, EditSource.self, RemoveSource.self]
        )
    }

    struct AddSource: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "add",
            abstract: "Copy another topic's messages into a topic.",
            discussion: """
                A source that you have removed continues where it stopped.

                Examples:
                  wiber topic source add all-orders orders-eu
                  wiber topic source add all-orders orders --remote east --filter 'orders.us.>'
                """
        )

        @OptionGroup var source: SourceNames
        @OptionGroup var start: OriginStart
        @OptionGroup var effect: OriginEffect
        @OptionGroup var client: ClientOptions

        func validate() throws { try effect.validate(hasPlace: source.remote != nil) }

        func run() async throws {
            var body = start.body
            body.name = source.origin.text
            body.remote = source.remote
            body.filter = source.filter
            body.consume = effect.consume
            try await client.manage { api in
                try await api.call(API.topics.addSource, source.topic.text, body: body)
                return "Added the source \(source.origin) to topic \(source.topic)."
            }
        }
    }

    struct EditSource: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "edit",
            abstract: "Change a source's filter, remote, start or mode.",
            discussion: """
                --remote and --filter choose among several sources of the same name. A new \
                filter or remote resets the source's position, so also give --from or --since.

                Examples:
                  wiber topic source edit all-orders orders-eu --new-filter '*.paid' --from 1501
                """
        )

        @OptionGroup var source: SourceNames
        @Option(
            help: ArgumentHelp(
                "Copy the messages that match this, or none for all.",
                valueName: "subject"
            )
        )
        var newFilter: String?
        @Option(help: ArgumentHelp("Copy from this remote or domain, or none.", valueName: "name"))
        var newRemote: String?
        @OptionGroup var start: OriginStart
        @OptionGroup var effect: OriginEffect
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        private var body: SourceRequest {
            var body = start.body
            body.filter = newFilter.map { $0 == "none" ? "" : $0 }
            body.remote = newRemote.map { $0 == "none" ? "" : $0 }
            if let consume = effect.consume {
                body.remote = body.remote ?? source.remote
                body.consume = consume
            }
            return body
        }

        func validate() throws {
            try effect.validate(hasPlace: newRemote ?? source.remote != nil)
            guard body == SourceRequest() else { return }
            throw ValidationError("Pass --new-filter, --new-remote, --from, --since or --consume.")
        }

        func run() async throws {
            try await client.manage { api in
                try await confirmation.send(for: client) { confirm in
                    _ = try await api.call(
                        API.topics.editSource,
                        source.topic.text,
                        source.origin.text,
                        query: source.query(confirm: confirm),
                        body: body
                    )
                }
                return "Changed the source \(source.origin) of topic \(source.topic)."
            }
        }
    }

    struct RemoveSource: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "rm",
            abstract: "Stop copying from a source.",
            discussion: """
                The topic keeps the messages that it has copied. --remote and --filter choose \
                among several sources of the same name. An origin with interest retention deletes \
                the messages that only this source still needs, so that needs a confirmation.

                Examples:
                  wiber topic source rm all-orders orders-eu
                """,
            aliases: ["delete", "del"]
        )

        @OptionGroup var source: SourceNames
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.manage { api in
                try await confirmation.send(for: client) { confirm in
                    _ = try await api.call(
                        API.topics.removeSource,
                        source.topic.text,
                        source.origin.text,
                        query: source.query(confirm: confirm)
                    )
                }
                return "Removed the source \(source.origin) from topic \(source.topic)."
            }
        }
    }
}

/// The arguments that identify a source of a topic.
struct SourceNames: ParsableArguments {
    @Argument(help: "The topic that copies.") var topic: ProtocolToken
    @Argument(help: "The topic to copy from.") var origin: ProtocolToken
    @Option(
        name: [.long, .customLong("domain")],
        help: ArgumentHelp("The origin's remote cluster or JetStream domain.", valueName: "name")
    )
    var remote: String?
    @Option(help: ArgumentHelp("The pattern of the copied subjects.", valueName: "subject"))
    var filter: String?

    /// Returns the parameters of a change, which also choose among sources of the same name.
    func query(confirm: String?) -> [String: String?] {
        ["remote": remote, "filter": filter, "confirm": confirm]
    }
}
