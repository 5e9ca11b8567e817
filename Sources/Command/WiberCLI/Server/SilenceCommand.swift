import ArgumentParser
import WiberAdminClient
import WiberBase
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

/// The command `wiber silence`.
struct SilenceCommand: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "silence",
        abstract: "Keep findings out of the doctor's list and the alerts for a time.",
        discussion: """
            `wiber doctor` prints the kind of each finding in brackets, and lists the silences. A \
            silence covers all findings of its kind, unless options narrow it. It also covers \
            their consequences, except for critical ones. To end it early, repeat its options \
            with --end.

            Examples:
              wiber silence node_down --node n2 --for 2h --reason "new disk"
              wiber silence consumer_stuck --topic orders --consumer mail --for 30m
              wiber silence node_down --node n2 --end
            """
    )

    @Argument(help: "The kind of finding, such as node_down.") var kind: String
    @Option(name: .customLong("for"), help: "The duration, such as 2h, of up to 90 days.")
    var duration: String?
    @Flag(help: "End the silence now.") var end = false
    @Option(help: "Cover only the findings about this node.") var node: String?
    @Option(help: "Cover only the findings about this topic.") var topic: String?
    @Option(help: "Cover only the findings about this consumer.") var consumer: String?
    @Option(help: "An explanation for other operators.") var reason: String?
    @OptionGroup var client: ClientOptions

    func validate() throws {
        guard (duration == nil) == end else {
            throw ValidationError("Pass either --for with a duration, such as 2h, or --end.")
        }
    }

    func run() async throws {
        try await client.guarded {
            let api = try ManagementClient(servers: client.serverWithAccount)
            var request = SilenceRequest(kind: kind, duration: duration ?? "0s")
            request.node = node
            request.topic = topic
            request.consumer = consumer
            request.reason = reason
            request.account = api.servers.account?.description
            let reply = try await api.call(API.cluster.silence, body: request)
            guard client.output == .text else { return Terminal.say(reply.text) }
            guard let duration else { return Terminal.say("Ended the silence.") }
            let silenced = try await api.call(API.cluster.doctor).value.silenced
            let count = Units.count(silenced.count { $0.kind == kind }, "finding")
            Terminal.say(
                "Silenced \(kind) for \(duration). Silences now cover \(count) of this kind."
            )
        }
    }
}
