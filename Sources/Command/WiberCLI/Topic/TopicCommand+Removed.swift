import ArgumentParser
import WiberAdminClient
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

extension TopicCommand {
    struct Removed: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "removed",
            abstract: "List the sequences deleted from the middle of a topic.",
            discussion: """
                Prints one range of sequences per line. Such gaps come from `wiber topic rmm`, \
                `wiber topic purge --subject`, per-subject limits and message TTLs. Messages \
                before the topic's first sequence are not listed.

                Examples:
                  wiber topic removed orders
                  wiber topic removed orders --from 120000 --json
                """
        )
        @Argument(help: "The topic.") var topic: ProtocolToken
        @Option(help: "Start at this sequence.") var from: UInt64 = 1
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let api = try ManagementClient(servers: client.serverWithAccount)
                var next: UInt64? = from
                while let start = next {
                    let reply = try await api.call(
                        API.messages.removed,
                        topic.text,
                        query: ["from": "\(start)"]
                    )
                    let answer = try reply.value
                    for run in answer.removed {
                        guard run.count == 2 else { throw ClientError.unexpected(reply.text) }
                        show(run[0], run[1])
                    }
                    next = answer.next.flatMap { $0 > start ? $0 : nil }
                }
            }
        }

        private struct Gap: Document { let first, last: UInt64 }

        private func show(_ first: UInt64, _ last: UInt64) {
            switch client.output {
            case .json: Terminal.printJSON(Gap(first: first, last: last))
            case .text: Terminal.say(first == last ? "\(first)" : "\(first) to \(last)")
            }
        }
    }
}
