import Foundation
import Testing

extension EndToEnd {
    @Suite("Prometheus metrics, alert rules and the Grafana dashboard")
    struct PrometheusTests {
        private struct Dashboard: Decodable {
            struct Panel: Decodable { let targets: [Target]? }
            struct Target: Decodable { let expr: String }
            let panels: [Panel]
        }

        private static let rules = "packaging/helm/wiber/files/alerts.yml"
        private static let dashboard = "packaging/helm/wiber/files/dashboard.json"

        private func promtool(_ arguments: String..., input: String = "") throws {
            let path = Settings.projectRoot.appending(path: ".build/clients/promtool").path
            try #require(
                FileManager.default.isExecutableFile(atPath: path),
                "No promtool at \(path). Run ./dev check --all to install it."
            )
            let command = try Command.run(
                [path] + arguments,
                folder: Settings.projectRoot,
                input: input,
                within: .seconds(60)
            )
            #expect(command.isSuccess, "\(command.output)\(command.errors)")
        }

        private func file(_ path: String) throws -> String {
            try String(contentsOf: Settings.projectRoot.appending(path: path), encoding: .utf8)
        }

        private func metrics(of node: Node) throws -> String {
            try HTTP.get("/metrics", port: node.httpPort).text
        }

        private func expect(_ samples: [String], on node: Node) throws {
            try eventually("\(node.id) reports \(samples)") {
                let text = try metrics(of: node)
                return samples.allSatisfy { text.contains("\n\($0)\n") }
            }
        }

        /// Three nodes with one message and a consumer in the topic `notes`, and that topic's leader.
        private func startCluster() throws -> (cluster: Cluster, leader: Node) {
            let cluster = try Cluster.started(nodes: 3)
            try cluster.nodes[0].client().store("notes", "first")
            try #require(cluster.nodes[0].run("consumer add notes reader").isSuccess)
            return (cluster, try cluster.leader(of: "notes"))
        }

        @Test func `promtool accepts the metrics of every node`() throws {
            let (cluster, _) = try startCluster()
            for node in cluster.nodes {
                try promtool("check", "metrics", input: try metrics(of: node))
            }
            try expect(["wiber_publish_latency_seconds_count 1"], on: cluster.nodes[0])
        }

        @Test func `the alert rules are valid and pass their unit tests`() throws {
            try promtool("check", "rules", Self.rules)
            try promtool("test", "rules", "contrib/prometheus/alerts_test.yml")
        }

        @Test func `every alert has a unit test and is documented`() throws {
            let tests = try file("contrib/prometheus/alerts_test.yml")
            let page = try file("docs/how-to/monitor.md")
            let alerts = try file(Self.rules).matches(of: /alert: (\w+)/).map { String($0.1) }
            #expect(!alerts.isEmpty)
            for alert in alerts {
                #expect(tests.contains("alertname: \(alert)\n"), "\(alert) has no unit test")
                #expect(page.contains("`\(alert)`"), "\(alert) is not in monitor.md")
            }
        }

        @Test func `the dashboard's queries are valid PromQL`() throws {
            let data = Data(try file(Self.dashboard).utf8)
            let targets = try JSON.decode(Dashboard.self, from: data).panels.flatMap {
                $0.targets ?? []
            }
            #expect(!targets.isEmpty)
            // promtool parses queries only as part of a rule file.
            var yaml = "groups:\n  - name: dashboard\n    rules:\n"
            for (number, target) in targets.enumerated() {
                let query = target.expr.replacing("$__rate_interval", with: "5m")
                yaml += "      - record: query_\(number)\n        expr: '\(query)'\n"
            }
            try promtool("check", "rules", "/dev/stdin", input: yaml)
        }

        @Test func `every metric in the rules and the dashboard exists`() throws {
            let (cluster, _) = try startCluster()
            try #require(cluster.nodes[0].run("queue add mail").isSuccess)
            let text = try file(Self.rules) + file(Self.dashboard)
            var missing = Set(text.matches(of: /(?:wiber|process)_[a-z_]+/).map { String($0.0) })
            #expect(missing.count > 20)
            let encrypted = try TLSFixture()
            try encrypted.start()
            try promtool("check", "metrics", input: try metrics(of: encrypted.node))
            let leaf = try Cluster.started(
                nodes: 1,
                more: "leafnodes: { remotes: [{ urls: ['nats-leaf://127.0.0.1:1'] }] }\n"
            )
            // Clock offsets appear only after the first measurements.
            try? eventually("all metrics have appeared") {
                for node in cluster.nodes + leaf.nodes + [encrypted.node] {
                    for line in try metrics(of: node).split(separator: "\n") {
                        missing.remove(String(line.prefix { $0 != "{" && $0 != " " }))
                    }
                }
                return missing.isEmpty
            }
            #expect(missing.sorted() == [])
        }

        @Test func `killed nodes show as down, and their topics as unhealthy`() throws {
            let (cluster, leader) = try startCluster()
            let followers = cluster.others(than: leader)
            let up = "wiber_peer_up{node=\"\(followers[0].id)\"}"
            let lag = "wiber_replica_lag_entries{topic=\"notes\",node=\"\(followers[0].id)\"}"
            let healthy = [
                "\(up) 1", "wiber_topics_under_replicated 0", "wiber_topics_leaderless 0",
            ]
            try expect(healthy + ["\(lag) 0"], on: leader)

            try followers[0].kill()
            try leader.client().store("notes", "second")
            for node in [leader, followers[1]] {
                try expect(["\(up) 0", "wiber_topics_under_replicated 1"], on: node)
            }
            try expect(["\(lag) 1"], on: leader)

            try leader.kill()
            try expect(["wiber_topics_leaderless 1"], on: followers[1])

            try leader.start()
            try followers[0].start()
            try expect(healthy, on: followers[1])
        }
    }
}
