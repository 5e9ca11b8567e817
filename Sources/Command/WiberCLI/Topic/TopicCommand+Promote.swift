import ArgumentParser
import WiberBase
import WiberClient
import WiberManagementAPI
import WiberNodeClient
import WiberOperations
import WiberTerminal

extension TopicCommand {
    struct Promote: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "promote",
            abstract: "Turn a mirror into an ordinary topic.",
            discussion: """
                The topic keeps its messages, stops copying and accepts publishes. This cannot be \
                undone. It recognizes duplicates of the messages in its deduplication window. \
                A topic named KV_NAME or OBJ_NAME gets the subjects and the settings of a bucket.

                Examples:
                  wiber topic promote orders-copy
                  wiber topic promote orders --subjects 'orders.>,returns.>'
                  wiber topic promote KV_settings
                """
        )
        @Argument(help: "The mirror.") var topic: ProtocolToken
        @Option(
            help: ArgumentHelp(
                "Capture these subjects, separated by commas. (default: NAME,NAME.>)",
                valueName: "list"
            )
        )
        var subjects: String?
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                // The promotion itself reports a failure to connect, or a missing topic.
                if let found = try? TopicClient(servers: client.server).findTopic(topic.text),
                    found.standbyOf == nil, let reason = found.inertReason
                {
                    throw ClientError.failed(.badState, reason)
                }
                try await client.connected(as: "topic") { server in
                    try await server.jetStream.topic(topic.text).promote(
                        subjects: subjects?.split(separator: ",").map(String.init)
                    )
                }
                switch client.output {
                case .text: Terminal.say("Promoted \(topic). It now accepts publishes.")
                case .json: Terminal.printJSON(Done())
                }
            }
        }
    }
}
