import Foundation
import Testing

extension EndToEnd {
    @Suite("Failure: upgrades and downgrades under load")
    struct UpgradeTests {
        struct Report: Decodable {
            struct Node: Decodable {
                let id: String
                let version: String
                let featureLevelMax: Int
            }

            let featureLevel: Int
            let featureLevelWaitsFor: String?
            let nodes: [Node]
        }

        /// A launcher that enables the test-only feature level 3, and so makes the new release.
        ///
        /// Without it, the same binary is the old release.
        private static let launcher = ["/usr/bin/env", "WIBER_TEST_FEATURE_LEVEL=1"]
        private static let topics = "  - { name: orders, dedup: { window: 1h } }\n"

        /// Runs `steps` under a load of plain publishes, publishes with IDs and a consumer.
        private func underLoad(
            _ what: String,
            on cluster: Cluster,
            _ steps: (Load) throws -> Void
        ) throws {
            let errors = cluster.folder.appending(path: "client.stderr")
            let client = try ChildProcess(
                Python.script("wibertests.upgrades.load")
                    + cluster.nodes.map { "\($0.port)" },
                folder: cluster.folder,
                output: cluster.folder.appending(path: "client.stdout"),
                errors: errors
            )
            defer { _ = try? client.end(SIGKILL) }
            try Load.run(what, on: cluster) { load in
                try waitForMore(load, at: cluster.nodes[0])
                try steps(load)
                try waitForMore(load, at: cluster.nodes[0])
            }
            client.signal(SIGTERM)
            let exit = try client.wait(within: .seconds(120))
            let text = try String(contentsOf: errors, encoding: .utf8)
            #expect(exit == .code(0), "\(text)")
        }

        private func waitForMore(_ load: Load, at node: Node) throws {
            let before = try obtain("the last order") { try node.topic("orders").lastSequence }
            // A budget keeps the final comparison short. Only a strict run measures gaps.
            if !Settings.isStrict { load.log.allow(2_000) }
            try load.waitForMore(200)
            try eventually("more orders", within: .seconds(90)) {
                try node.topic("orders").lastSequence >= before + 5
            }
        }

        /// Restarts a node with another release, as docs/how-to/upgrade.md describes it.
        private func restart(_ node: Node, with launcher: [String], _ load: Load) throws {
            let other = load.cluster.others(than: node)[0]
            if !Settings.isStrict { try load.flow() }

            #expect(try node.terminate() == .code(0), "\(node.logTail)")
            try waitForMore(load, at: other)
            try eventually("\(node.id) is in the way of an upgrade") {
                try wiber(other, "upgrade", "check").exit == .code(1)
            }
            node.launcher = launcher
            try node.startAndWait()
            try eventually("nothing is in the way of the next node") {
                try wiber(other, "upgrade", "check").isSuccess
            }
        }

        private func report(_ node: Node) throws -> Report {
            try HTTP.json(Report.self, "/api/cluster", port: node.httpPort)
        }

        private func wiber(_ node: Node, _ arguments: String...) throws -> Command {
            let server = ["--server", "nats://127.0.0.1:\(node.port)"]
            return try Command.run(Self.launcher + [try Settings.binary()] + arguments + server)
        }

        private func waitForLevel(_ level: Int, on cluster: Cluster) throws {
            for node in cluster.nodes {
                try eventually("level \(level) on \(node.id)") {
                    try report(node).featureLevel == level
                }
            }
        }

        @Test func `a rolling upgrade loses nothing, and ends with the next feature level`() throws
        {
            let cluster = try Cluster.started(nodes: 3, topics: Self.topics)
            try waitForLevel(2, on: cluster)
            let first = cluster.nodes[0]
            let check = try obtain("a cluster that is ready for an upgrade") {
                let check = try wiber(first, "upgrade", "check")
                return check.isSuccess ? check : nil
            }
            #expect(check.output.contains("feature level rises from 2 to 3"), "\(check.output)")

            try underLoad("A rolling upgrade", on: cluster) { load in
                for node in cluster.nodes {
                    #expect(try report(first).featureLevel == 2)
                    try restart(node, with: Self.launcher, load)
                }
                try waitForLevel(3, on: cluster)
                try waitForMore(load, at: first)
                if Settings.isStrict { #expect(load.log.longestGap <= .milliseconds(300)) }
            }
            let metrics = try HTTP.get("/metrics", port: first.httpPort).text
            #expect(metrics.contains("\nwiber_feature_level 3\n"))
            #expect(try wiber(first, "cluster", "status").output.contains("feature level 3"))
        }

        @Test func `feature_level_max on one node holds the level, and allows a downgrade`() throws
        {
            let cluster = try Cluster.started(nodes: 3, topics: Self.topics)
            try waitForLevel(2, on: cluster)
            try underLoad("A rolling upgrade and back", on: cluster) { load in
                for node in cluster.nodes {
                    try cluster.configure(node.id == "n3" ? "feature_level_max: 2\n" : "")
                    try restart(node, with: Self.launcher, load)
                }
                let node = cluster.nodes[0]
                try eventually("n3 is waited for") {
                    try report(node).featureLevelWaitsFor == "n3 supports only level 1 to 2"
                }
                let status = try wiber(node, "cluster", "status").output
                #expect(
                    status.contains(
                        "feature level is not enabled yet: n3 supports only level 1 to 2"
                    ),
                    "\(status)"
                )
                try eventually("all nodes have reported their levels") {
                    try report(node).nodes.map(\.featureLevelMax) == [3, 3, 2]
                }
                for node in cluster.nodes { try restart(node, with: [], load) }
                #expect(try report(node).featureLevel == 2)
            }
        }

        /// The old release neither starts on a stopped node's data, nor takes it for damaged.
        private func expectOldReleaseRefused(by node: Node, in cluster: Cluster) throws {
            let commands = [
                [
                    "serve", "--config", cluster.configuration.path, "--node", node.id, "--data",
                    node.data.deletingLastPathComponent().path,
                ],
                ["data", "check", node.data.path], ["data", "repair", node.data.path],
                [
                    "data", "export", node.data.path, "--to",
                    cluster.folder.appending(path: "export").path,
                ],
                ["upgrade", "check"] + cluster.nodes[0].serverOption,
            ]
            for arguments in commands {
                let command = try Command.wiber(arguments)
                let text = command.output + command.errors
                #expect(!command.isSuccess, "\(arguments): \(text)")
                #expect(
                    text.contains("at feature level 3, but this binary"),
                    "\(arguments): \(text)"
                )
            }
        }

        @Test func `a downgrade below the cluster's level is refused with advice`() throws {
            let cluster = try Cluster(nodes: 3)
            for node in cluster.nodes { node.launcher = Self.launcher }
            try cluster.startAll()
            try waitForLevel(3, on: cluster)
            let node = cluster.nodes[1]
            try node.terminate()
            try expectOldReleaseRefused(by: node, in: cluster)
            try cluster.configure("feature_level_max: 2\n")
            try node.start()
            try eventually("\(node.id) stops by itself") { !node.isRunning }
            #expect(node.process?.poll() == .code(1))
            let printed = try Command.run([try Settings.binary(), "--version"]).output
            let version = printed.split(whereSeparator: \.isWhitespace).last ?? ""
            let words =
                "wiber: The data directory of n2 was written by wiber \(version) at feature level"
                + " 3, but this binary (\(version)) supports only 1 to 2 because of its"
                + " configuration. The level cannot be lowered. Set feature_level_max to 3 or higher, or"
                + " remove it."
            #expect(node.log.contains(words), "\(node.logTail)")
            try cluster.nodes[0].client().store("notes", "hello")

            // A node without data learns of the conflict from its peers.
            try FileManager.default.removeItem(at: node.data)
            let replaced = try wiber(
                cluster.nodes[0],
                "cluster",
                "replace-node",
                "n2",
                "-y",
                "--no-wait"
            )
            #expect(replaced.isSuccess, "\(replaced.errors)")
            try node.start()
            try eventually("/healthz says why") {
                let health = try HTTP.get("/healthz", port: node.httpPort)
                return health.status == 503
                    && health.text.contains("The cluster is at feature level 3, but node n2")
            }
            try eventually("others say that they refused it") {
                cluster.nodes.contains { $0.log.contains("peer handshake rejected") }
            }
            try node.terminate()
            try cluster.configure("")
            try node.startAndWait()
            try node.client().store("notes", "again")
        }
    }
}
