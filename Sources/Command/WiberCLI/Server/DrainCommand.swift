import ArgumentParser
import WiberAdminClient
import WiberBase
import WiberConfig
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

extension ClusterCommand {
    struct Drain: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "drain",
            abstract: "Move all replicas and leaders off a node.",
            discussion: """
                Use this before maintenance. Other nodes take over the node's leaders. They also \
                take over its replicas if there are enough nodes, because a topic never loses a \
                replica. New topics are not placed on a drained node. The node stays up and serves \
                clients.

                Examples:
                  wiber cluster drain n2
                  wiber cluster drain n2 --undo
                """
        )
        @Argument(help: "The node.") var node: ProtocolToken
        @Flag(help: "Allow replicas and leaders on the node again.") var undo = false
        @Flag(inversion: .prefixedNo, help: "Wait until nothing more can move.") var wait = true
        @OptionGroup var client: ClientOptions

        private struct Output: Document {
            let node, text: String
            let done: Bool
            let topicsLeft: Int?
        }

        func run() async throws {
            try await client.guarded {
                let api = try ManagementClient(servers: client.server)
                try await api.call(
                    API.cluster.drainNode,
                    node.text,
                    body: DrainRequest(drained: !undo)
                )
                guard !undo else {
                    return say("Node \(node) is no longer drained.", isDone: true)
                }
                guard wait else { return say("Started draining \(node).", isDone: false) }
                let left = try await settled(api)
                say(
                    left == 0
                        ? "Drained \(node). It has no replicas and leads no topics."
                        : "Drained \(node). It leads no topics, but keeps"
                            + " \(Plural.of(left, "replica")) that no other node can take.",
                    isDone: left == 0,
                    left: left
                )
            }
        }

        private func say(_ text: String, isDone: Bool, left: Int? = nil) {
            switch client.output {
            case .text: Terminal.say(text)
            case .json:
                Terminal.printJSON(
                    Output(node: node.text, text: text, done: isDone, topicsLeft: left)
                )
            }
        }

        /// Waits until no more replicas can move, and returns the number left on the node.
        private func settled(_ api: ManagementClient) async throws -> Int {
            var last = ""
            var leastLacking = Int.max
            var unchanged = 0
            while true {
                let rest = try await Remaining(of: node.text, api)
                let text = "Node \(node) \(rest)."
                if text != last {
                    if client.output == .text { Terminal.say(text) }
                    leastLacking = .max
                }
                unchanged = text == last && rest.lacking >= leastLacking ? unchanged + 1 : 0
                leastLacking = min(leastLacking, rest.lacking)
                last = text
                let isAtRest =
                    rest.moving == 0 && rest.leads == 0 && unchanged >= (rest.others == 0 ? 4 : 60)
                if rest.holds == 0 && rest.leads == 0 || isAtRest { return rest.holds }
                if unchanged == 60 && rest.moving == 0 || unchanged == 1_200 {
                    throw ClientError.failed(
                        .unknown,
                        "The drain is stuck. \(text) Either no other node can take the rest, or a"
                            + " node is down. Run `wiber cluster status` to check. The drain"
                            + " continues in the background."
                    )
                }
                if unchanged == 60 {
                    Terminal.printError(
                        "No progress for 30s. Run `wiber cluster status` to check for a node that"
                            + " is down. The drain continues if you interrupt this command."
                    )
                }
                try await Task.sleep(for: .milliseconds(500))
            }
        }

        /// The remaining work of a drain, as the cluster reports it.
        private struct Remaining: CustomStringConvertible {
            let holds: Int
            let leads: Int
            /// The number of topics that are moving away from the node.
            let moving: Int
            /// The number of other moving topics.
            ///
            /// This node's moves may be queued behind them, and they may be waiting for a node that
            /// is down.
            let others: Int
            /// The total number of entries that the new replicas still lack.
            let lacking: Int

            init(of node: String, _ api: ManagementClient) async throws {
                let cluster = try await api.confirmedCluster().value
                let own = cluster.nodes.first { $0.id == node }
                (holds, leads) = (own?.replicas ?? 0, own?.leaders ?? 0)
                var moving = 0
                var lacking = 0
                var others = 0
                for topic in try await api.confirmedTopics().value {
                    guard let target = topic.movingTo else { continue }
                    let isHere = topic.replicas.contains { $0.node == node }
                    if isHere && !target.contains(node) { moving += 1 } else { others += 1 }
                    for name in target {  // A node that is not a member yet lacks the whole log.
                        let replica = topic.replicas.first { $0.node == name }
                        lacking += topic.endIndex - (replica?.matchIndex ?? 0)
                    }
                }
                (self.moving, self.lacking, self.others) = (moving, lacking, others)
            }

            var description: String {
                "has \(Plural.of(holds, "replica")) (\(moving) moving)"
                    + " and leads \(Plural.of(leads, "topic"))"
            }
        }
    }
}
