import ArgumentParser

/// The command `wiber demo dedup`.
struct DedupDemo: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "dedup",
        abstract: "Send messages twice, and watch the cluster store them once.",
        discussion: """
            Starts three nodes on free ports, and removes them and their data at the end. The \
            demo retries a message before and after a leader change, and exits with status 1 if \
            a duplicate is stored.

            Examples:
              wiber demo dedup
            """
    )

    private static let payment = "charge 40 EUR"
    private static let readings = ["08:00 21.5 C", "08:01 21.7 C"]

    func run() async throws {
        try DemoCommand.say("Starting three nodes with the topics 'payments' and 'readings'.")
        let settings = "topics: [{ name: payments }, { name: readings, dedup: { by: content } }]"
        try await DemoCommand.perform(settings: settings) { cluster in
            let demo = DemoSession(cluster: cluster)
            try await demo.waitUntilHealthy()
            try Self.retry(demo)
            let survivors = try await Self.retryAfterFailover(demo)
            try await Self.useAnotherID(demo, survivors)
            try await Self.compareContent(demo, survivors)
        }
    }

    private static func retry(_ demo: DemoSession) throws {
        try DemoCommand.say(
            """
            1. A producer that gets no acknowledgement cannot know whether its message was stored.
            If the message has an ID, the producer can safely send it again.
            """
        )
        try demo.publish(payment, to: "payments", id: "pay-1", expecting: 1)
        try demo.publish(payment, to: "payments", id: "pay-1", expecting: 1, isDuplicate: true)
        try DemoCommand.say("The retry stored nothing, and got the sequence of the first attempt.")
    }

    /// Returns the nodes that are still running.
    private static func retryAfterFailover(
        _ demo: DemoSession
    ) async throws -> [TemporaryCluster.Node] {
        DemoCommand.pause(seconds: 2)
        let leader = try await demo.leader(of: "payments", among: demo.cluster.nodes)
        try DemoCommand.say("2. Kill the topic's leader, \(leader.name), and retry once more.")
        try demo.kill([leader])
        let survivors = demo.cluster.nodes.filter { $0.name != leader.name }
        let successor = try await demo.leader(of: "payments", among: survivors)
        try demo.publish(payment, to: "payments", id: "pay-1", expecting: 1, isDuplicate: true)
        try DemoCommand.say(
            "The new leader, \(successor.name), knows the ID because IDs are part of the"
                + " replicated log."
        )
        return survivors
    }

    private static func useAnotherID(
        _ demo: DemoSession,
        _ nodes: [TemporaryCluster.Node]
    ) async throws {
        try DemoCommand.step("3. The same text with a different ID is a different message.")
        try demo.publish(payment, to: "payments", id: "pay-2", expecting: 2)
        try demo.wiber("topic", "view", "payments")
        try await demo.verify("payments", has: [payment, payment], on: nodes)
        try DemoCommand.say("Four publishes with two IDs stored two messages.")
    }

    private static func compareContent(
        _ demo: DemoSession,
        _ nodes: [TemporaryCluster.Node]
    ) async throws {
        try DemoCommand.step(
            """
            4. Some producers cannot set an ID. The topic 'readings' compares the content instead,
            like a topic created with `wiber topic add readings --dedup content`.
            """
        )
        _ = try await demo.leader(of: "readings", among: nodes)
        try demo.publish(readings[0], to: "readings", expecting: 1)
        try demo.publish(readings[0], to: "readings", expecting: 1, isDuplicate: true)
        try demo.publish(readings[1], to: "readings", expecting: 2)
        try await demo.verify("readings", has: readings, on: nodes)
        try DemoCommand.say(
            """
            Three publishes stored two messages.
            A topic detects duplicates for 2 minutes by default. To change that, set --dedup-window.
            """
        )
    }
}
