import ArgumentParser
import WiberAdminClient
import WiberJSON
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

extension ClusterCommand {
    struct Status: AsyncParsableCommand {
        static let configuration = CommandConfiguration(
            commandName: "status",
            abstract: "Show the health of the nodes and the topics.",
            discussion: """
                The last line is the verdict of `wiber doctor`: Healthy, Degraded or No quorum. \
                The command exits with status 1 if the cluster has no quorum or no node answers.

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
                let api = try ManagementClient(servers: client.serverWithAccount)
                let deadline = ContinuousClock.now + Self.electionWait
                while true {
                    // The node answers without a quorum. The first request may wait, so it goes first.
                    let doctor = try await api.call(API.cluster.doctor)
                    let cluster = try await api.call(API.cluster.status)
                    let report = try cluster.value
                    let seesAll = report.account == nil && api.servers.account == nil
                    let topics = try await api.call(
                        API.topics.list,
                        query: ["account": seesAll ? "*" : nil]
                    )
                    let overview = ClusterOverview(
                        report: report,
                        topics: try topics.value,
                        doctor: try doctor.value
                    )
                    if overview.isChanging, ContinuousClock.now < deadline {
                        try await Task.sleep(for: .milliseconds(100))
                        continue
                    }
                    switch client.output {
                    case .json:
                        let all = JSONObject(fields: [
                            ("cluster", cluster.bytes), ("topics", topics.bytes),
                            ("doctor", doctor.bytes),
                        ])
                        Terminal.say(String(decoding: all.bytes, as: UTF8.self))
                    case .text: overview.print()
                    }
                    guard overview.hasQuorum else { throw ExitCode(1) }
                    return
                }
            }
        }
    }
}
