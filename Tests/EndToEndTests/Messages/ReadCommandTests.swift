import Foundation
import Glibc
import Testing

extension EndToEnd {
    @Suite("wiber sub and wiber history")
    struct ReadCommandTests {
        /// The output with each time replaced by `T`.
        private func withoutTimes(_ output: String) -> String {
            output.replacing(/\d{4}-\d\d-\d\dT[\d:]{8}\.\d{3}Z/, with: "T")
        }

        @Test func `sub waits for a topic and never takes over a service's replies`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            let service = try node.begin("reply", "orders.get", "the order")
            try service.wait(forNote: "Replying")
            let subscriber = try node.begin("sub", "orders", "--count", "1")
            try subscriber.wait(forNote: "Waiting for topic orders")
            #expect(try node.client().request("TOPICS") == "OK []")

            #expect(try node.wiber("pub", "orders", "first", "-H", "Region:EU").isSuccess)
            #expect(try subscriber.process.wait(within: .seconds(10)) == .code(0))
            #expect(withoutTimes(subscriber.output) == "1  T  orders  first\n    Region: EU\n")
            let replies = try node.wiber("request", "orders.get", "", "--count", "5", "--raw")
            #expect(replies.output == String(repeating: "the order\n", count: 5))
            #expect(try node.topic("orders").messages == 1)
        }

        @Test func `a filtered sub resumes on another node when its node dies`() throws {
            let cluster = try Cluster.started(nodes: 3, topics: "  - name: orders\n")
            let servers = cluster.nodes.map { "127.0.0.1:\($0.port)" }.joined(separator: ",")
            let subscriber = try BackgroundCommand(
                ["sub", "orders", "--subject", "orders.eu", "--count", "2", "-s", servers]
            )
            try subscriber.wait(forNote: "Subscribed to topic orders")
            let client = try cluster.nodes[1].client()
            try client.store("orders.eu", "before")
            try eventually("the first message is shown") { subscriber.output.contains("before") }
            try cluster.nodes[0].kill()
            try client.store("orders.us", "hidden")
            try client.store("orders.eu", "after")
            #expect(try subscriber.process.wait(within: .seconds(20)) == .code(0))
            let payloads = subscriber.output.split(separator: "\n").map {
                $0.split(separator: " ").last
            }
            #expect(payloads == ["before", "after"], "\(subscriber.output)")
        }

        @Test func `history pages, filters, and says when there is more`() throws {
            let cluster = try Cluster.started(nodes: 1, topics: "  - name: orders\n")
            let node = cluster.nodes[0]
            #expect(try node.wiber("pub", "orders.eu", "a\nb", "-H", "K:v").isSuccess)
            let numbers = (2...2_500).map { "\($0)\n" }.joined()
            #expect(try node.wiber("pub", "orders.us", input: numbers).isSuccess)

            let newest = try node.wiber("history", "orders", "--raw")
            #expect(newest.output == (2_401...2_500).map { "\($0)\n" }.joined())
            #expect(newest.errors.contains("Use --all"), "\(newest.errors)")
            let all = try node.wiber("history", "orders", "--all", "--raw")
            #expect(all.output == "a\nb\n" + numbers && all.errors.isEmpty)
            let page = try node.wiber("history", "orders", "--from", "2", "--limit", "1")
            #expect(withoutTimes(page.output) == "2  T  orders.us  2\n")
            #expect(page.errors.contains("Continue with --from 3"), "\(page.errors)")
            for filtered in [
                try node.wiber("history", "orders", "--subject", "*.eu"),
                try node.wiber("history", "orders.eu"),
                try node.wiber("history", "*.eu", "--since", "1h"),
                try node.wiber("sub", "orders.eu", "--all", "--count", "1"),
            ] {
                let expected = "1  T  orders.eu  a\\nb\n    K: v\n"
                #expect(withoutTimes(filtered.output) == expected, "\(filtered.errors)")
            }

            let time = try node.client().history("orders", from: 1_234, limit: 1).messages[0].time
            let since = try node.wiber("history", "orders", "--since", time, "--all", "-o", "json")
            let read = try JSON.decode(History.self, from: Data(since.output.utf8))
            #expect(read.messages.map(\.sequence) == Array(1_234...2_500) && read.count == 1_267)
            let none = try node.wiber("history", "orders", "--since", "1ns")
            #expect(none.isSuccess && none.output.isEmpty && none.errors.contains("No matching"))
            let missing = try node.wiber("history", "nothing")
            #expect(missing.exit == .code(1) && missing.errors.contains("wiber topic ls"))
        }

        @Test func `commands find the cluster that cluster up runs, or the one in NATS_URL`() throws
        {
            let cluster = try Cluster(nodes: 3)
            let state = cluster.folder.appending(path: "state").path
            let environment = ["XDG_STATE_HOME": state, "WIBER_SERVER": "", "NATS_URL": ""]
            func ping(_ more: [String: String] = [:]) throws -> String {
                let all = environment.merging(more) { $1 }
                return try Command.run([try Settings.binary(), "ping"], environment: all).output
            }
            let data = cluster.folder.appending(path: "data").path
            let up = try BackgroundCommand(
                ["cluster", "up", "--config", cluster.configuration.path, "--data", data],
                environment: environment
            )
            for node in cluster.nodes { try node.waitUntilReady() }
            #expect(try ping().contains("n1"))
            #expect(
                try ping(["NATS_URL": "nats://127.0.0.1:\(cluster.nodes[2].port)"]).contains("n3")
            )
            #expect(try up.process.end(SIGINT, within: .seconds(20)) == .code(0))
            let records = try FileManager.default.contentsOfDirectory(
                atPath: state + "/wiber/clusters"
            )
            #expect(records.isEmpty)
        }
    }
}
