import ArgumentParser
import WiberAdminClient

extension TopicCommand {
    struct Promote: ParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Turn a mirror into an ordinary topic.",
            discussion: """
                The topic keeps its messages, stops copying and accepts publishes. This cannot be \
                undone. It captures NAME and NAME.>, which `wiber topic edit` can change.

                Examples:
                  wiber topic promote orders-copy
                """
        )
        @Argument(help: "The mirror.") var topic: ProtocolToken
        @OptionGroup var client: ClientOptions

        func run() throws {
            try client.guarded {
                let session = try JetStreamSession(servers: client.server, name: "wiber topic")
                try session.promoteMirror(topic.text, subjects: [topic.text, "\(topic.text).>"])
                switch client.output {
                case .text: Terminal.say("Promoted \(topic). It now accepts publishes.")
                case .json: Terminal.printJSON(["status": "done"])
                }
            }
        }
    }
}
