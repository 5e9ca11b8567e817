import ArgumentParser
import WiberAdminClient
import WiberManagementAPI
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
                `permissions`, and does not change an active topic. If the settings can delete \
                messages, a script must pass --yes.

                Examples:
                  wiber topic activate orders-old
                """
        )

        @Argument(help: "The topic.") var topic: ProtocolToken
        @OptionGroup var confirmation: Confirmation
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let api = try ManagementClient(servers: client.serverWithAccount)
                let report = try await api.call(API.topics.info, topic.text).value
                let own = report.onActivation
                let all = (own ?? []) + ["runs any consumers and delayed messages that it has"]
                let activities = Terminal.safe(all.joined(separator: "; "))
                let action = "activate \(topic), which then \(activities)"
                if report.activationDeletes == true {
                    try confirmation.require(to: action, output: client.output)
                } else if own != nil {
                    try confirmation.ask(to: action, output: client.output)
                }
                let reply = try await api.call(
                    API.topics.activate,
                    topic.text,
                    body: EmptyRequest()
                ).value
                switch client.output {
                case .json: Terminal.printJSON(reply)
                case .text where reply.activated:
                    Terminal.say("Activated \(topic). It now \(activities).")
                case .text: Terminal.say("Topic \(topic) is already active. Nothing was changed.")
                }
            }
        }
    }
}
