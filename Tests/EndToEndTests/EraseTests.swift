import Foundation
import Testing

extension EndToEnd {
    @Suite("Erasure removes messages from real disks")
    struct EraseTests {
        private func wiber(_ words: String, at node: Node) throws -> Command {
            let server = ["--server", "nats://127.0.0.1:\(node.port)"]
            return try Command.wiber(words.split(separator: " ").map { String($0) } + server)
        }

        private func metric(_ name: String, _ node: Node) throws -> Double {
            let page = try HTTP.get("/metrics", port: node.httpPort).text
            let line = page.split(separator: "\n").first { $0.hasPrefix(name + " ") }
            return line?.split(separator: " ").last.flatMap { Double($0) } ?? -1
        }

        /// The files on any node that contain `text`.
        private func holders(of text: String, _ cluster: Cluster) throws -> [String] {
            let bytes = Data(text.utf8)
            return try cluster.nodes.flatMap { node -> [String] in
                let root = node.data.path
                return try FileManager.default.subpathsOfDirectory(atPath: root).filter { path in
                    // Directories have no contents, and a file may be deleted during the scan.
                    let file = FileManager.default.contents(atPath: root + "/" + path)
                    return file?.range(of: bytes) != nil
                }.map { "\(node.id): \($0)" }
            }
        }

        private func awaitErasure(_ cluster: Cluster) throws {
            for node in cluster.nodes {
                try eventually("\(node.id) has erased all", within: .seconds(60)) {
                    try metric("wiber_erasures_pending", node) == 0
                        && metric("wiber_overwrite_files_pending", node) == 0
                        && metric("wiber_erasures_total", node) >= 1
                }
            }
        }

        @Test func `an erased message is in no file on any node, and its neighbors remain`()
            throws
        {
            let cluster = try Cluster.started(nodes: 3)
            let (first, second) = (cluster.nodes[0], cluster.nodes[1])
            let secret = "sk-live-4eC39HqLyjWDarjtT1zdp7dc"
            let client = try first.client()
            try client.store("orders", "before")
            #expect(try client.request("PUB orders \(secret)") == "OK 2")
            #expect(try client.request("PUB orders after") == "OK 3")
            try eventually("all nodes have the message") {
                try holders(of: secret, cluster).count >= 3
            }
            let erased = try wiber("topic remove orders 2 --erase --yes", at: second)
            let said = "Deleted message 2 from orders. Every replica erases it in the background.\n"
            #expect(erased.output == said, "\(erased.errors)")
            try awaitErasure(cluster)
            #expect(try holders(of: secret, cluster) == [])
            let history = try client.request("HISTORY orders 1 10")
            #expect(history.contains("before") && history.contains("after"))
            #expect(history.contains("\"count\":2"), "\(history)")

            for node in cluster.nodes { try node.kill() }
            for node in cluster.nodes { try node.start() }
            for node in cluster.nodes { try node.waitUntilReady() }
            try eventually("nothing is left to be erased", within: .seconds(60)) {
                try cluster.nodes.allSatisfy { try metric("wiber_erasures_pending", $0) == 0 }
            }
            #expect(try holders(of: secret, cluster) == [])
            let again = try second.client().request("HISTORY orders 1 10", within: .seconds(20))
            #expect(again.contains("\"count\":2"), "\(again)")
            #expect(try second.client().request("PUB orders more").hasPrefix("OK"))
            #expect(try second.terminate() == .code(0))
            let check = try Command.wiber(
                ["data", "check", second.data.path],
                within: .seconds(60)
            )
            #expect(check.isSuccess, "\(check.output)")
        }

        private static let keyCount = 40_000

        /// A key of about 280 bytes, so that the keys alone are ten times the smallest budget.
        private func key(_ number: Int) -> String {
            "\(number)-of-\(number)-" + String(repeating: "k", count: 265)
        }

        /// Gets and replaces a sample of the keys, each of which has its number as its sequence.
        private func useKeys(from first: Int, at node: Node) throws {
            let client = try JetStreamClient(node)
            for number in stride(from: first, to: Self.keyCount, by: 1_999) {
                #expect(try sequence(of: key(number), client) == number)
                let header = "Nats-Expected-Last-Subject-Sequence:"
                let created = try outcome {
                    _ = try client.publish(key(number), headers: ["\(header) 0"])
                }
                #expect(created == "400/10071")
                let stored = try client.publish(key(number), headers: ["\(header) \(number)"])
                #expect(try sequence(of: key(number), client) == stored.seq)
            }
        }

        /// The sequence of a key's value, or 0 if it has none.
        private func sequence(of key: String, _ client: JetStreamClient) throws -> Int {
            try obtain("an answer to a get", within: .seconds(30)) { () throws -> Int? in
                let inbox = try client.connection.ask("$JS.API.DIRECT.GET.S.s.\(key)")
                let reply = try client.connection.next(inbox)
                if reply.status?.hasPrefix("404") == true { return 0 }
                return reply.headers["Nats-Sequence"].flatMap { Int($0) }
            }
        }

        @Test
        func `a bucket of ten times its budget survives a failover, an erasure and a restore`()
            throws
        {
            let cluster = try Cluster.started(nodes: 3, more: "subject_memory: 1MiB\n")
            try JetStreamClient(cluster.nodes[0])
                .createStream(#""num_replicas":3,"max_msgs_per_subject":1,"allow_direct":true"#)
            let old = try cluster.streamLeader()
            let writer = try JetStreamClient(old)
            for number in 1...Self.keyCount {
                guard number.isMultiple(of: 500) else {
                    try writer.connection.publish("s.\(key(number))", "value")
                    continue
                }
                try #require(try writer.publish(key(number), headers: []).seq == number)
            }

            try old.kill()
            let node = try cluster.leader(of: "S")
            try useKeys(from: 1, at: node)
            try old.startAndWait()
            try useKeys(from: 2, at: old)
            #expect(try node.topic("S").messages == Self.keyCount)

            // An index file omits only the start of a key, which it shares with the key before.
            let secret = "-of-777-"
            try eventually("an index file has the key") {
                try holders(of: secret, cluster).contains { $0.contains(": subjects/") }
            }
            let erased = try wiber("topic remove S 777 --erase --yes", at: node)
            try #require(erased.isSuccess, "\(erased.errors)")
            try awaitErasure(cluster)
            #expect(try holders(of: secret, cluster) == [])

            let folder = cluster.folder.appending(path: "backup").path
            for words in [
                "backup S --to \(folder)", "topic rm S --yes", "restore \(folder)",
            ] {
                let command = try wiber(words, at: node)
                try #require(command.isSuccess, "\(words): \(command.errors)")
            }
            let leader = try cluster.leader(of: "S")
            try useKeys(from: 3, at: leader)
            #expect(try sequence(of: key(777), JetStreamClient(leader)) == 0)
            #expect(try leader.topic("S").messages == Self.keyCount - 1)
            let used = #"wiber_budget_used{budget="subject_memory"}"#
            try eventually("the index is within its budget") {
                try (0...1_048_576).contains(metric(used, leader))
            }
        }

        @Test func `a single node erases one message among many through HTTP`() throws {
            let cluster = try Cluster.started(nodes: 1)
            let node = cluster.nodes[0]
            let secret = "the-name-of-somebody-who-asked-for-it"
            let client = try node.client()
            #expect(try client.request("PUB orders \(secret)") == "OK 1")
            let bench = ["bench", "topic", "orders", "--messages", "20000", "--size", "500"]
            let server = ["--no-progress", "--server", "nats://127.0.0.1:\(node.port)"]
            let run = try Command.wiber(bench + server, within: .seconds(60))
            #expect(run.isSuccess, "\(run.errors)")
            let answer = try HTTP.get(
                "/api/topics/orders/messages/1?erase=true",
                port: node.httpPort,
                method: "DELETE"
            )
            try #require(answer.status == 200, "\(answer.text)")
            #expect(answer.text.contains("\"erasing\":true"))
            try awaitErasure(cluster)
            #expect(try holders(of: secret, cluster) == [])
            #expect(try node.topic("orders").messages == 20_000)
        }
    }
}
