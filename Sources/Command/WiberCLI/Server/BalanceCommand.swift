import ArgumentParser
import WiberAdminClient
import WiberConfig
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

extension ClusterCommand {
    struct Balance: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "balance",
            abstract: "Add missing replicas, and spread replicas and leaders evenly.",
            discussion: """
                Run this after you add nodes or end a drain. Topics that were created while too few \
                nodes were available get their missing replicas. A count that you chose, such as 1, \
                is kept. Replicas then move from full nodes to emptier ones, four topics at a time. \
                Finally, the leaders are spread. Each leader change pauses its topic for a few \
                milliseconds.

                Without this command, the cluster moves no replicas, but it slowly spreads the \
                leaders, except those that you chose with `wiber cluster transfer`. This command \
                moves those too, and ends their preferences.

                If you interrupt the command, the moves that have started still finish.

                Examples:
                  wiber cluster balance
                  wiber cluster balance --leaders-only
                """
        )
        @Flag(help: "Spread only the leaders, and move no data.") var leadersOnly = false
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let api = try ManagementClient(servers: client.server)
                try await Self.run(api, leadersOnly: leadersOnly, output: client.output)
            }
        }

        /// Returns when the cluster is balanced.
        ///
        /// If topics still lack replicas and the caller `willRetry`, it prints no result, and returns
        /// `false`.
        @discardableResult
        static func run(
            _ api: ManagementClient,
            leadersOnly: Bool,
            output: OutputFormat,
            willRetry: Bool = false
        ) async throws -> Bool {
            let body = BalanceRequest(leadersOnly: leadersOnly ? true : nil)
            while true {
                let received = try await api.call(API.cluster.balance, body: body)
                let reply = try received.value
                guard let moving = reply.topicsMoving else {
                    if willRetry, reply.topicsMissingReplicas != nil { return false }
                    if output == .text {
                        report(reply, leadersOnly)
                    } else {
                        Terminal.say(received.text)
                    }
                    return true
                }
                if output == .text {
                    Terminal.say("Moving the replicas of \(Plural.of(max(1, moving), "topic")).")
                }
            }
        }

        private static func report(_ reply: BalanceProgress, _ leadersOnly: Bool) {
            Terminal.say(
                "The \(leadersOnly ? "leaders" : "replicas and leaders") are spread evenly."
            )
            guard let short = reply.topicsMissingReplicas else { return }
            Terminal.printError(
                "Warning: too few nodes are available for the replicas of"
                    + " \(Plural.of(short, "topic")). Start, add or undrain nodes, then run the"
                    + " command again."
            )
        }
    }
}
