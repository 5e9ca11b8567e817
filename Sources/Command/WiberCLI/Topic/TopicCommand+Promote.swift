import ArgumentParser
import WiberAdminClient
import WiberClient

extension TopicCommand {
    struct Promote: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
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
                try await client.connected(as: "topic") { try await promote(on: $0) }
                switch client.output {
                case .text: Terminal.say("Promoted \(topic). It now accepts publishes.")
                case .json: Terminal.printJSON(["status": "done"])
                }
            }
        }

        private func promote(on server: WiberClient) async throws {
            let bucket = Bucket.Kind(topic: topic.text).flatMap { kind in
                let name = String(topic.text.dropFirst(kind.topicPrefix.count))
                return try? Bucket(kind, name, in: server.jetStream)
            }
            do {
                try await server.jetStream.topic(topic.text).update { settings in
                    guard settings.mirror != nil else {
                        throw ClientError.refused("Topic \(topic) is not a mirror.")
                    }
                    settings.mirror = nil
                    settings.subjects = [topic.text, "\(topic.text).>"]
                    bucket?.makeWritable(&settings)
                    if let subjects {
                        settings.subjects = subjects.split(separator: ",").map(String.init)
                    }
                }
            } catch let error as WiberError where !error.mayBeStored {
                guard let reason = error.serverDescription else { throw error }
                throw ClientError.refused("Cannot promote \(topic): \(reason).")
            }
        }
    }
}
