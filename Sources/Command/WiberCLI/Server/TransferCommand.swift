import ArgumentParser
import WiberAdminClient
import WiberManagementAPI
import WiberTerminal

extension ClusterCommand {
    struct Transfer: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "transfer",
            abstract: "Transfer a topic's leadership to another replica.",
            discussion: """
                Publishes wait until the new leader has caught up. That usually takes a few \
                milliseconds, and at most 800 ms. A publish that is in flight during the transfer \
                may fail with ERR UNKNOWN.

                The node becomes the topic's preferred leader. The cluster leaves the topic there, \
                and returns it there after a restart. `wiber cluster balance` ends all preferences.

                Examples:
                  wiber cluster transfer notifications n2
                """
        )
        @Argument(help: "The topic.") var topic: ProtocolToken
        @Argument(help: "The node that becomes the leader.") var node: ProtocolToken
        @OptionGroup var client: ClientOptions

        private struct Output: Document {
            let topic, leader: String
        }

        func run() async throws {
            try await client.guarded {
                let api = try ManagementClient(servers: client.serverWithAccount)
                try await api.call(
                    API.topics.transfer,
                    topic.text,
                    body: TopicTransfer(node: node.text)
                )
                switch client.output {
                case .text: Terminal.say("Node \(node) now leads \(topic).")
                case .json: Terminal.printJSON(Output(topic: topic.text, leader: node.text))
                }
            }
        }
    }
}
