import ArgumentParser
import WiberTerminal

/// The command `wiber demo storage`.
struct StorageDemo: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "storage",
        abstract: "Watch messages survive a crash of all nodes and a corrupt disk.",
        discussion: """
            Starts three nodes on free ports, and removes them and their data at the end. The \
            demo shows a node's files, kills all nodes, and corrupts one replica. It exits with \
            status 1 if a message is lost or changed.

            Examples:
              wiber demo storage
            """
    )

    private static let orders = (1...4).map { "order \($0): \($0)0 EUR" }
    /// The purpose of a node's files, by the first component of their path.
    private static let purposes = [
        "groups": "the topics that this node has opened",
        "hard": "the Raft term and vote of each topic",
        "super": "the IDs of the cluster and the node",
        "wal": "write-ahead log, preallocated",
        "meta": "segment of the cluster's metadata",
        "topics": "segment of a topic",
    ]

    func run() async throws {
        try DemoCommand.say("Starting three nodes. Each has a replica of the topic 'orders'.")
        try await DemoCommand.perform(settings: "topics: [{ name: orders }]") { cluster in
            let demo = DemoSession(cluster: cluster)
            let victim = cluster.nodes[2]
            let files = NodeFiles(clusterDirectory: cluster.directory, node: victim.name)
            try await demo.waitUntilHealthy()
            try await Self.showFiles(files, demo)
            try await Self.crashAll(demo)
            try await Self.corrupt(victim, files, demo)
            try await Self.repair(victim, files, demo)
        }
    }

    /// Publishes an order, and waits until it is in the node's write-ahead log.
    @discardableResult
    private static func publish(
        _ number: Int,
        awaiting files: NodeFiles,
        _ demo: DemoSession
    ) async throws -> NodeFiles.Location {
        try demo.publish(orders[number - 1], to: "orders", expecting: number)
        return try await demo.cluster.wait(for: "\(files.node) to write message \(number)") {
            try files.findInLog(orders[number - 1])
        }
    }

    private static func showFiles(_ files: NodeFiles, _ demo: DemoSession) async throws {
        try DemoCommand.say(
            """
            1. Publish two messages. Each node appends them to its write-ahead log and syncs it.
            A message is acknowledged when two of the three nodes have done so.
            """
        )
        let first = try await publish(1, awaiting: files, demo)
        try await publish(2, awaiting: files, demo)
        let rows = try files.list().compactMap { file -> [String]? in
            let kind = String(file.path.split(separator: "/")[1])
            return purposes[kind].map { [file.path, Units.bytes(file.size), $0] }
        }
        let table = Table(columns: [.label, .number, .text], rows: rows, indent: 2)
        try DemoCommand.say("These are the data files of \(files.node):")
        try DemoCommand.say(table.lines.joined(separator: "\n"))
        try demo.show(
            "grep -abo \"\(orders[0])\" \(first.path)",
            "\(first.offset):\(orders[0])"
        )
        try DemoCommand.say("Later, messages move from this log to segment files for each topic.")
    }

    private static func crashAll(_ demo: DemoSession) async throws {
        try DemoCommand.step("2. Kill all three nodes at once, and start them again.")
        try demo.kill(demo.cluster.nodes)
        try await demo.restart(demo.cluster.nodes)
        try await demo.waitUntilHealthy()
        try demo.wiber("topic", "view", "orders")
        try await demo.verify("orders", has: Array(orders.prefix(2)), on: demo.cluster.nodes)
        try DemoCommand.say(
            "Each node replayed its write-ahead log. Both messages are still there."
        )
    }

    private static func corrupt(
        _ node: TemporaryCluster.Node,
        _ files: NodeFiles,
        _ demo: DemoSession
    ) async throws {
        try DemoCommand.step(
            """
            3. Publish two more messages. Then kill \(node.name) and change one byte on its disk,
            as a failing disk might: order 3 now says 90 EUR instead of 30 EUR.
            """
        )
        let order = try await publish(3, awaiting: files, demo)
        // Without a later write, the node would treat the damage as a torn write.
        try await publish(4, awaiting: files, demo)
        try demo.kill([node])
        let digit = NodeFiles.Location(path: order.path, offset: order.offset + "order 3: ".count)
        try files.overwrite(digit, with: "9")
        try demo.show("printf 9 | dd of=\(digit.path) bs=1 seek=\(digit.offset) conv=notrunc")
        try demo.wiber("data", "check", node.name, status: 1)
        try DemoCommand.say("Every entry has a checksum, so the changed byte is detected.")
    }

    private static func repair(
        _ node: TemporaryCluster.Node,
        _ files: NodeFiles,
        _ demo: DemoSession
    ) async throws {
        try DemoCommand.step("4. Start \(node.name) on its corrupt data.")
        try await demo.restart([node])
        let lines = try await demo.cluster.wait(for: "the repair") { () throws -> [String]? in
            let lines = try files.logLines(containing: ["damaged", "repaired"])
            return lines.contains { $0.contains("group repaired") } ? lines : nil
        }
        try demo.show(
            "grep -E \"damaged|repaired\" \(node.name)/logs/console.log",
            lines.joined(separator: "\n")
        )
        try await demo.verify("orders", has: orders, on: demo.cluster.nodes)
        try demo.wiber("topic", "view", "orders", "--server", node.server)
        try DemoCommand.say(
            """
            \(node.name) found the corrupt entry and fetched an intact copy from another node.
            Order 3 says 30 EUR again. The corrupt bytes are kept in \(node.name)/quarantine/.
            """
        )
    }
}
