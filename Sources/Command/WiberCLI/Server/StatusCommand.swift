import ArgumentParser
import WiberAdminClient

extension ClusterCommand {
    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            abstract: "Show the health of the nodes and the topics.",
            discussion: """
                The last line is the verdict: Healthy, Degraded or No quorum. The command exits \
                with status 1 if the cluster has no quorum or no node answers.

                A node is SUSPECT when it stops answering, and DEAD after 5 seconds. A topic is \
                UNDER-REPLICATED while one of its replicas is missing, down or behind. A topic \
                with NO LEADER accepts no messages. META is the node's role in the Raft group \
                that manages nodes and topics. TOPICS counts the node's replicas, and LEADS counts \
                the topics that it leads. CLOCK is the state of its clock, which `wiber time` \
                explains.

                Examples:
                  wiber cluster status
                  wiber cluster status --json
                """,
            aliases: ["info"]
        )

        /// How long to wait for an election, which normally takes less than a second.
        private static let electionWait = Duration.seconds(2)

        @OptionGroup var client: ClientOptions

        func run() async throws {
            try await client.guarded {
                let line = try LineClient(servers: client.serverWithAccount)
                let deadline = ContinuousClock.now + Self.electionWait
                while true {
                    // The node answers both requests from its own state, without a quorum.
                    let cluster = try await line.read("/api/cluster")
                    let seesAll =
                        try ClusterReport(json: cluster).account == nil
                        && line.servers.account == nil
                    let topics = try await line.read(
                        seesAll ? LineClient.topicsOfAllAccounts : "/api/topics"
                    )
                    let overview = try ClusterOverview(cluster: cluster, topics: topics)
                    if overview.isElecting, ContinuousClock.now < deadline {
                        try await Task.sleep(for: .milliseconds(100))
                        continue
                    }
                    switch client.output {
                    case .json: Terminal.say("{\"cluster\":\(cluster),\"topics\":\(topics)}")
                    case .text: overview.print()
                    }
                    guard overview.hasQuorum else { throw ExitCode(1) }
                    return
                }
            }
        }
    }
}
