import ArgumentParser
import WiberAdminClient
import WiberTerminal

extension TopicCommand {
    struct Activate: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "activate",
            abstract: "Start an inert topic, such as the copy of a trial restore.",
            discussion: """
                The topic gets its settings, and accepts publishes. Its consumers, schedules, \
                delays, republishing, sources and limits start. This cannot be undone. `wiber \
                topic info` shows what will start. The command needs a user without \
                `permissions`, and does not change an active topic.

                Examples:
                  wiber topic activate orders-old
                """
        )

        private struct Reply: JSONReply { let activated: Bool }

        @Argument(help: "The topic.") var topic: ProtocolToken
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let api = try ManagementClient(servers: client.serverWithAccount)
                let path = "/api/topics/\(topic.inPath)"
                let own = try await TopicReport(json: api.read(path)).onActivation
                let all = (own ?? []) + ["runs any consumers and delayed messages that it has"]
                let activities = Terminal.safe(all.joined(separator: "; "))
                if own != nil {
                    try confirmation.ask(
                        to: "activate \(topic), which then \(activities)",
                        output: client.output
                    )
                }
                let reply = try await Reply(
                    json: api.send("POST", path + "/activate", json: Array("{}".utf8))
                )
                switch client.output {
                case .json: Terminal.printJSON(["status": "done", "activated": reply.activated])
                case .text where reply.activated:
                    Terminal.say("Activated \(topic). It now \(activities).")
                case .text: Terminal.say("Topic \(topic) is already active. Nothing was changed.")
                }
            }
        }
    }
}
