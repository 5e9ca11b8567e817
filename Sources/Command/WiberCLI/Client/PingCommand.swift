import ArgumentParser
import Foundation
import WiberAdminClient
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

/// The command `wiber ping`.
struct Ping: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "ping",
        abstract: "Measure the round-trip time to a server.",
        discussion: """
            Examples:
              wiber ping
              wiber ping --count 5
            """,
        aliases: ["rtt"]
    )
    private struct Output: Document {
        let node: String
        let rttMs: Double
    }

    @Option(help: "Number of pings.") var count = 1
    @OptionGroup var client: ClientOptions

    func run() throws {
        guard (1...1_000_000).contains(count) else {
            throw ValidationError("--count must be from 1 to 1000000.")
        }
        try client.guarded {
            let server = try TopicClient(servers: client.server)
            for _ in 0..<count {
                let start = ContinuousClock.now
                try server.ping()
                let span = (ContinuousClock.now - start) / .milliseconds(1)
                let node = server.management.info.serverName ?? ""
                switch client.output {
                case .text:
                    Terminal.say("PONG from \(node) in \(String(format: "%.3f", span)) ms")
                case .json: Terminal.printJSON(Output(node: node, rttMs: span))
                }
            }
        }
    }
}
