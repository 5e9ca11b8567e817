import ArgumentParser
import WiberManagementAPI
import WiberNodeClient
import WiberTerminal

/// The command `wiber demo failover`.
struct FailoverDemo: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "failover",
        abstract: "Kill a topic's leader, and watch another node take over.",
        discussion: """
            Starts three nodes on free ports, and removes them and their data at the end. The \
            demo measures how long publishing is interrupted, and exits with status 1 if a \
            message is lost.

            Examples:
              wiber demo failover
            """
    )

    private static let orders = (1...4).map { "order \($0) paid" }

    func run() async throws {
        try DemoCommand.say("Starting three nodes. Each has a replica of the topic 'orders'.")
        try await DemoCommand.perform(settings: "topics: [{ name: orders }]") { cluster in
            let demo = DemoSession(cluster: cluster)
            try await demo.waitUntilHealthy()
            try Self.publish(demo)
            let leader = try await demo.leader(of: "orders", among: cluster.nodes)
            let survivors = cluster.nodes.filter { $0.name != leader.name }
            try await Self.kill(leader, leaving: survivors, demo)
            try await Self.read(from: survivors, demo)
            try await Self.restart(leader, demo)
        }
    }

    private static func publish(_ demo: DemoSession) throws {
        try DemoCommand.say(
            """
            1. Publish three messages. The topic's leader copies them to the other two nodes.
            A message is acknowledged when two of the three nodes have it on disk.
            """
        )
        for (index, order) in orders.prefix(3).enumerated() {
            try demo.publish(order, to: "orders", expecting: index + 1)
        }
        try demo.wiber("topic", "ls")
    }

    private static func kill(
        _ leader: TemporaryCluster.Node,
        leaving survivors: [TemporaryCluster.Node],
        _ demo: DemoSession
    ) async throws {
        try DemoCommand.step(
            """
            2. Kill the leader, \(leader.name), without warning. At the same moment, a producer \
            on \(survivors[0].name) publishes
            a fourth message, and retries with the same message ID until it is acknowledged.
            """
        )
        let producer = try TopicClient(servers: survivors[0].server)
        let start = ContinuousClock.now
        try demo.kill([leader])
        try await demo.cluster.wait(for: "a new leader to store a message") {
            () throws -> UInt64? in
            try producer.publish(orders[3], to: "orders", with: .id("order-4")).sequence
        }
        let gap = Int((ContinuousClock.now - start) / .milliseconds(1))
        let successor = try await demo.leader(of: "orders", among: survivors)
        try DemoCommand.say(
            """
            The two remaining nodes are a majority, and elected \(successor.name) as the leader.
            The fourth message was acknowledged \(Units.count(gap)) ms after the kill.
            """
        )
        // A follower shows the old leader's report until the new leader has sent its own.
        try await demo.cluster.wait(for: "the topic to be reported as under-replicated") {
            () throws -> Bool? in
            let topic = try TopicReport(json: producer.topicJSON("orders"))
            return topic.health == .underReplicated ? true : nil
        }
        try demo.wiber("topic", "ls")
    }

    private static func read(
        from survivors: [TemporaryCluster.Node],
        _ demo: DemoSession
    ) async throws {
        try DemoCommand.step("3. Read the topic while the old leader is still down.")
        try demo.wiber("topic", "view", "orders")
        try await demo.verify("orders", has: orders, on: survivors)
        try DemoCommand.say("Nothing was lost. Both nodes have all four messages, each once.")
    }

    private static func restart(_ node: TemporaryCluster.Node, _ demo: DemoSession) async throws {
        try DemoCommand.step("4. Start \(node.name) again. It has missed the fourth message.")
        try await demo.restart([node])
        try await demo.waitUntilHealthy()
        try demo.wiber("cluster", "status")
        try await demo.verify("orders", has: orders, on: demo.cluster.nodes)
        try DemoCommand.say("\(node.name) has caught up. All three nodes have all four messages.")
    }
}
