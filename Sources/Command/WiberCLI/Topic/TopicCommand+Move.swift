import ArgumentParser
import WiberAdminClient
import WiberManagementAPI
import WiberTerminal

extension TopicCommand {
    struct Move: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "move",
            abstract: "Move a topic's replicas to other nodes.",
            discussion: """
                The new nodes copy the topic first, and then replace the old nodes as voters. \
                Publishing and reading continue. The command shows the progress until the move is \
                complete. The move continues if you interrupt the command.

                Examples:
                  wiber topic move orders n1 n2 n4
                  wiber topic move orders n4 n5 n6 --no-wait
                """
        )
        @Argument(help: "The topic.") var topic: ProtocolToken
        @Argument(help: "All nodes that should have a replica after the move.") var nodes: [String]
        @Flag(inversion: .prefixedNo, help: "Wait until the change is complete.") var wait = true
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                try await MoveProgress(client: client, topic: topic).run(
                    API.topics.move,
                    TopicMove(nodes: nodes),
                    waits: wait
                )
            }
        }
    }

    struct Replicas: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "replicas",
            abstract: "Change a topic's number of replicas.",
            discussion: """
                The cluster chooses the nodes. It prefers nodes that already have a replica, and \
                then the nodes with the fewest topics.

                Examples:
                  wiber topic replicas orders 5
                """
        )
        @Argument(help: "The topic.") var topic: ProtocolToken
        @Argument(help: "Number of replicas. An odd number is best.") var count: Int
        @Flag(inversion: .prefixedNo, help: "Wait until the change is complete.") var wait = true
        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                try await MoveProgress(client: client, topic: topic).run(
                    API.topics.replicas,
                    TopicReplicaCount(replicas: count),
                    waits: wait
                )
            }
        }
    }
}

/// Starts a move and reports its progress.
struct MoveProgress {
    let client: ClientOptions
    let topic: ProtocolToken

    private struct Output: Document {
        let topic: String
        let done: Bool
    }

    func run<Body: Document>(_ route: Route<Body, Done>, _ body: Body, waits: Bool) async throws {
        let api = try ManagementClient(servers: client.serverWithAccount)
        try await api.call(route, topic.text, body: body)
        var last = ""
        var unchanged = 0
        while waits {
            let status = try await api.call(API.topics.info, topic.text).value
            guard let target = status.movingTo else { break }
            let text = "Moving \(topic) to \(target.joined(separator: ", ")): \(progress(status))."
            if text != last, client.output == .text { Terminal.say(text) }
            unchanged = text == last ? unchanged + 1 : 0
            if unchanged == 20 {
                Terminal.printError(
                    "No progress for 10s. Run `wiber cluster status` to check for a node that is"
                        + " down. The move continues in the background. A new move replaces it."
                )
            }
            last = text
            try await Task.sleep(for: .milliseconds(500))
        }
        switch client.output {
        case .text: Terminal.say(waits ? "Moved topic \(topic)." : "Started moving topic \(topic).")
        case .json: Terminal.printJSON(Output(topic: topic.text, done: waits))
        }
    }

    /// How much of the log each new node has.
    private func progress(_ status: TopicReport) -> String {
        let learners = status.replicas.filter { $0.role == "learner" }
        guard !learners.isEmpty, status.endIndex > 0 else { return "changing the voters" }
        return learners.map {
            "\($0.node) has copied \(($0.matchIndex ?? 0) * 100 / status.endIndex)%"
        }
        .joined(separator: ", ")
    }
}
