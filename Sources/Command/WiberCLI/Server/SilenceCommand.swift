import ArgumentParser
import WiberAdminClient
import WiberBase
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
            let fields: [String: String?] = [
                "kind": kind, "duration": duration ?? "0s", "node": node, "topic": topic,
                "consumer": consumer, "reason": reason,
                "account": api.servers.account?.description,
            ]
            let json = try await api.post("/api/silences", fields.compactMapValues(\.self))
            guard client.output == .text else { return Terminal.say(json) }
            guard let duration else { return Terminal.say("Ended the silence.") }
            let silenced = try DoctorReport(json: await api.read("/api/doctor")).silenced ?? []
            let count = Units.count(silenced.count { $0.kind == kind }, "finding")
            Terminal.say(
                "Silenced \(kind) for \(duration). Silences now cover \(count) of this kind."
            )
        }
    }
}
