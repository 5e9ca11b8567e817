import Foundation
import Testing

extension EndToEnd {
    @Suite("Erasure removes messages from real disks")
    struct EraseTests {
        private func wiber(_ words: String, at node: Node) throws -> Command {
            let server = ["--server", "nats://127.0.0.1:\(node.port)"]
            return try Command.wiber(words.split(separator: " ").map { String($0) } + server)
        }

        /// Repeats a deletion until it succeeds, or a repetition fails with the text `gone`.
        ///
        /// An election can leave the outcome of any request unknown.
        @discardableResult
        private func delete(_ words: String, gone: String? = nil, at node: Node) throws -> Command {
            var attempts = 0
            return try obtain(words, within: .seconds(90)) { () throws -> Command? in
                attempts += 1
                let command = try wiber(words, at: node)
                if command.isSuccess
                    || attempts > 1 && gone.map({ command.errors.contains($0) }) == true
                {
                    return command
                }
                throw UnexpectedReply(request: words, reply: command.errors)
            }
        }

        /// Stores a message in `orders` once, without an ID, which would delay its erasure.
        private func store(_ text: String, at node: Node) throws {
            var isRetry = false
            try eventually("the message is stored") {
                if isRetry, try orders(at: node).contains(text) { return true }
                isRetry = true
                return try node.client().request("PUB orders \(text)").hasPrefix("OK")
            }
        }

        private func orders(at node: Node) throws -> [String] {
            try obtain("the history") { try node.client().history("orders", from: 1) }
                .messages.map { $0.data ?? "" }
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
            try first.client().store("orders", "before")
            for text in [secret, "after"] { try store(text, at: first) }
            try eventually("all nodes have the message") {
                try holders(of: secret, cluster).count >= 3
            }
            let erased = try delete(
                "topic remove orders 2 --erase --yes",
                at: second
            )
            let said = "Deleted message 2 from orders. Every replica erases it in the background.\n"
            #expect(erased.output == said)
            try awaitErasure(cluster)
            #expect(try holders(of: secret, cluster) == [])
            #expect(try orders(at: first) == ["before", "after"])

            for node in cluster.nodes { try node.kill() }
            for node in cluster.nodes { try node.start() }
            for node in cluster.nodes { try node.waitUntilReady() }
            try eventually("nothing is left to be erased", within: .seconds(60)) {
                try cluster.nodes.allSatisfy { try metric("wiber_erasures_pending", $0) == 0 }
            }
            #expect(try holders(of: secret, cluster) == [])
            #expect(try orders(at: second) == ["before", "after"])
            try store("more", at: second)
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

        /// Stores each key at the sequence of its number, also if an election loses some publishes.
        private func storeKeys(at node: Node) throws {
            let writer = try JetStreamClient(node)
            for last in stride(from: 500, through: Self.keyCount, by: 500) {
                try eventually("key \(last) is stored", within: .seconds(90)) {
                    let inbox = try writer.connection.subscribe()
                    for number in (last - 499)...last {
                        try writer.connection.publish(
                            "s.\(key(number))",
                            "value",
                            headers: ["Nats-Expected-Last-Sequence: \(number - 1)"],
                            reply: number == last ? writer.connection.inbox(inbox) : ""
                        )
                    }
                    _ = try writer.connection.next(inbox)
                    return try sequence(of: key(last), writer) == last
                }
            }
        }

        /// Gets and replaces a sample of the keys, each of which has its number as its sequence.
        private func useKeys(from first: Int, at node: Node) throws {
            let client = try JetStreamClient(node)
            for number in stride(from: first, to: Self.keyCount, by: 1_999) {
                #expect(try sequence(of: key(number), client) == number)
                let header = "Nats-Expected-Last-Subject-Sequence:"
                let created = try obtain("a leader's verdict") { () throws -> String? in
                    let result = try outcome {
                        _ = try client.publish(key(number), headers: ["\(header) 0"])
                    }
                    return result.hasPrefix("5") ? nil : result
                }
                #expect(created == "400/10071")
                let headers = ["\(header) \(number)", "Nats-Msg-Id: \(number)"]
                let stored = try obtain("the new value is stored") {
                    try client.publish(key(number), headers: headers)
                }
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
            try storeKeys(at: cluster.streamLeader())

            let old = try cluster.streamLeader()
            try old.kill()
            let node = try cluster.leader(of: "S")
            try useKeys(from: 1, at: node)
            try old.startAndWait()
            try useKeys(from: 2, at: old)
            try eventually("each key has one value") {
                try node.topic("S").messages == Self.keyCount
            }

            // An index file omits only the start of a key, which it shares with the key before.
            let secret = "-of-777-"
            try eventually("an index file has the key") {
                try holders(of: secret, cluster).contains { $0.contains(": subjects/") }
            }
            try delete("topic remove S 777 --erase --yes", at: node)
            try awaitErasure(cluster)
            #expect(try holders(of: secret, cluster) == [])

            let folder = cluster.folder.appending(path: "backup").path
            let saved = try wiber("backup S --to \(folder)", at: node)
            try #require(saved.isSuccess, "\(saved.errors)")
            try delete("topic rm S --yes", gone: "does not exist", at: node)
            let restored = try wiber("restore \(folder)", at: node)
            try #require(restored.isSuccess, "\(restored.errors)")
            let leader = try cluster.leader(of: "S")
            try useKeys(from: 3, at: leader)
            #expect(try sequence(of: key(777), JetStreamClient(leader)) == 0)
            try eventually("one key is missing") {
                try leader.topic("S").messages == Self.keyCount - 1
            }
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
