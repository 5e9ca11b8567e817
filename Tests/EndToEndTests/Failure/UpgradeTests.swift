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

        /// A launcher that enables the test-only feature level 2.
        private static let launcher = ["/usr/bin/env", "WIBER_TEST_FEATURE_LEVEL=1"]

        private func start(more: String = "") throws -> Cluster {
            let cluster = try Cluster(nodes: 3, more: more)
            for node in cluster.nodes { node.launcher = Self.launcher }
            try cluster.startAll()
            return cluster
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
            let held = "feature_level_max: 1\n"
            let cluster = try start(more: held)
            let first = cluster.nodes[0]
            #expect(try report(first).featureLevel == 1)
            let check = try wiber(first, "upgrade", "check")
            #expect(check.isSuccess, "\(check.output)\(check.errors)")
            #expect(check.output.contains("feature level rises from 1 to 2"), "\(check.output)")

            try cluster.configure("")
            try Load.run("A rolling upgrade", on: cluster) { load in
                for node in cluster.nodes {
                    try load.waitForMore(200)
                    #expect(try report(first).featureLevel == 1)
                    #expect(try node.terminate() == .code(0), "\(node.logTail)")
                    try load.waitForMore(200)
                    let other = cluster.others(than: node)[0]
                    try eventually("\(node.id) is in the way of an upgrade") {
                        try wiber(other, "upgrade", "check").exit == .code(1)
                    }
                    try node.startAndWait()
                    try eventually("nothing is in the way of the next node") {
                        try wiber(other, "upgrade", "check").isSuccess
                    }
                }
                try waitForLevel(2, on: cluster)
                try load.waitForMore(200)
                if Settings.isStrict { #expect(load.log.longestGap <= .milliseconds(300)) }
            }
            let metrics = try HTTP.get("/metrics", port: first.httpPort).text
            #expect(metrics.contains("\nwiber_feature_level 2\n"))
            #expect(try wiber(first, "cluster", "status").output.contains("feature level 2"))
        }

        @Test func `feature_level_max on one node holds the level, and allows a downgrade`() throws
        {
            let held = "feature_level_max: 1\n"
            let cluster = try start(more: held)
            try Load.run("A rolling upgrade and back", on: cluster) { load in
                try cluster.configure("")
                for node in cluster.nodes.prefix(2) {
                    #expect(try node.terminate() == .code(0), "\(node.logTail)")
                    try node.startAndWait()
                }
                let node = cluster.nodes[0]
                try eventually("n3 is waited for") {
                    try report(node).featureLevelWaitsFor == "n3 supports only level 1"
                }
                let status = try wiber(node, "cluster", "status").output
                #expect(
                    status.contains("feature level is not enabled yet: n3 supports only level 1"),
                    "\(status)"
                )
                try load.waitForMore(200)
                #expect(try report(node).nodes.map(\.featureLevelMax) == [2, 2, 1])
                try cluster.configure(held)
                for node in cluster.nodes.prefix(2) {
                    #expect(try node.terminate() == .code(0), "\(node.logTail)")
                    try node.startAndWait()
                }
                #expect(try report(node).featureLevel == 1)
            }
        }

        @Test func `a downgrade below the cluster's level is refused with advice`() throws {
            let cluster = try start()
            try waitForLevel(2, on: cluster)
            let node = cluster.nodes[1]
            try node.terminate()
            try cluster.configure("feature_level_max: 1\n")
            try node.start()
            try eventually("\(node.id) stops by itself") { !node.isRunning }
            #expect(node.process?.poll() == .code(1))
            let words =
                "wiber: The data directory of n2 was written by wiber 0.1.0 at feature level"
                + " 2, but this binary (0.1.0) supports only 1 because of its configuration."
                + " The level cannot be lowered. Set feature_level_max to 2 or higher, or"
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
                    && health.text.contains("The cluster is at feature level 2, but node n2")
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
