import Foundation
import Testing

extension EndToEnd {
    /// Measures the cost of many messages, subjects and topics, for docs/benchmarks.md.
    ///
    /// `./dev check --all` uses a small fraction of the load of `./dev bench all`.
    @Suite("Size benchmarks")
    struct SizeBenchmarks {
        /// All messages are within the deduplication window, which startup scans for message IDs.
        @Test(arguments: [1_000_000, 10_000_000])
        func `a long topic opens quickly, and any message is read quickly`(
            messages: Int
        ) throws {
            let cluster = try Cluster.started(nodes: 1, topics: "  - { name: long }\n")
            let node = cluster.nodes[0]
            try node.client().store("long", "first")
            let count = Settings.isBench ? messages : 50_000
            try LoadGenerator.run(node, topic: "long", messages: count)
            for (name, stop) in [("kill -9", node.kill), ("SIGTERM", { try node.terminate() })] {
                try stop()
                let start = ContinuousClock.now
                try node.start()
                let last = try obtain("the last message", within: .seconds(20)) {
                    let found = try node.client().history("long", from: count + 1)
                    return found.messages.isEmpty ? nil : found
                }
                let seconds = (ContinuousClock.now - start).seconds
                let megabytes = try node.megabytes()
                print(
                    """
                    Restart after \(name) with \(count) messages: last message read after \
                    \(Int(seconds * 1_000)) ms, \(Int(megabytes)) MB resident
                    """
                )
                #expect(last.messages.map(\.sequence) == [count + 1])
                #expect(seconds < (Settings.isBench ? 1 : 10))
                #expect(megabytes < 100)
            }
            try readBySequence(node, count)
            try readByTime(node, count)
        }

        private func readBySequence(_ node: Node, _ count: Int) throws {
            let client = try node.client()
            let times = try (0..<2_000).map { _ in
                let sequence = Int.random(in: 1...count)
                var line = ""
                let took = try ContinuousClock().measure {
                    line = try client.request("HISTORY long \(sequence) 1")
                }
                #expect(line.contains("\"sequence\":\(sequence),"))
                return took.seconds
            }
            print("One of \(count) messages by sequence: \(Int(median(times) * 1_000_000)) µs")
            if Settings.isBench { #expect(median(times) < 0.001) }
        }

        /// Reads over one HTTP connection.
        ///
        /// Messages arrive in bursts, so most times fall between two chunks.
        private func readByTime(_ node: Node, _ count: Int) throws {
            let style = Date.ISO8601FormatStyle(includingFractionalSeconds: true)
            let ends = try [1, count].map { sequence in
                let found = try node.client().history("long", from: sequence, limit: 1).messages
                return try style.parse(try #require(found.first).time.prefix(23) + "Z")
            }
            let socket = try Socket(port: node.httpPort)
            let times = try (0..<2_000).map { _ in
                let since = style.format(
                    ends[0] + .random(in: 0...ends[1].timeIntervalSince(ends[0]))
                )
                let request =
                    "GET /api/topics/long/messages?since=\(since) HTTP/1.1\r\nHost: localhost\r\n\r\n"
                var reply: [UInt8] = []
                let took = try ContinuousClock().measure {
                    try socket.send(Array(request.utf8))
                    while !reply.suffix(2).contains(UInt8(ascii: "}")) {
                        try socket.receive(into: &reply, within: .seconds(10))
                    }
                }
                let body = Data(reply.drop { $0 != UInt8(ascii: "{") })
                let message = try JSON.decode(History.Message.self, from: body)
                #expect(message.time >= String(since.dropLast()))
                return took.seconds
            }
            print("One of \(count) messages by time: \(Int(median(times) * 1_000_000)) µs")
            if Settings.isBench { #expect(median(times) < 0.001) }
        }

        @Test func `a message for each of many subjects costs little memory`() throws {
            let topic =
                "  - { name: keys, subjects: [\"keys.>\"], retention: { max_per_subject: 1 } }\n"
            let cluster = try Cluster.started(nodes: 1, topics: topic)
            let node = cluster.nodes[0]
            let (messages, subjects) =
                Settings.isBench ? (10_000_000, 1_000_000) : (20_000, 1_000)
            let command = try Command.wiber(
                [
                    "bench", "topic", "keys", "--messages", "\(messages)", "--subjects",
                    "\(subjects)", "--size", "100", "--window", "20000", "--no-progress",
                    "--server", "nats://127.0.0.1:\(node.port)",
                ],
                within: .seconds(900)
            )
            #expect(command.isSuccess, "\(command.errors)")
            let megabytes = try node.megabytes()
            try node.terminate()
            let start = ContinuousClock.now
            try node.startAndWait()
            let seconds = (ContinuousClock.now - start).seconds
            print(
                """
                \(messages) messages on \(subjects) subjects, one kept of each: \(Int(megabytes)) MB \
                resident, ready after \(Int(seconds * 1_000)) ms, then \
                \(Int(try node.megabytes())) MB. \(command.output)
                """
            )
            #expect(megabytes < 1_000)
            try eventually("one message of each subject is left", within: .seconds(60)) {
                let left = try node.topic("keys").messages
                return left <= subjects && left > subjects * 9 / 10
            }
        }

        @Test func `many topics cost little memory, also after a restart`() throws {
            let cluster = try Cluster.started(nodes: 3)
            let count = Settings.isBench ? 10_000 : 100
            let made = try publishToAll(count, cluster.nodes[0])
            report("made", count, made, cluster)
            for node in cluster.nodes { try node.kill() }
            let start = ContinuousClock.now
            try cluster.startAll()
            let ready = (ContinuousClock.now - start).seconds
            let used = try publishToAll(count, cluster.nodes[1])
            report("ready after \(Int(ready * 1_000)) ms, and used", count, used, cluster)
            for node in cluster.nodes { #expect(try node.megabytes() < 500) }
        }

        private func report(_ what: String, _ count: Int, _ seconds: Double, _ cluster: Cluster) {
            let memory = cluster.nodes.map { Int((try? $0.megabytes()) ?? 0) }
            print("\(count) topics \(what) within \(seconds) s; \(memory) MB resident")
        }

        /// Publishes to each topic with 200 publishes in flight, and returns the elapsed seconds.
        private func publishToAll(_ count: Int, _ node: Node) throws -> Double {
            let client = try node.client()
            let start = ContinuousClock.now
            var (sent, left) = (0, Array(0..<count))
            var underWay: [Int] = []
            var head = 0
            while head < underWay.count || sent < left.count {
                while sent < left.count, underWay.count - head < 200 {
                    try client.send("PUB topic-\(left[sent]) hello")
                    underWay.append(left[sent])
                    sent += 1
                }
                let reply = try client.readLine(within: .seconds(30))
                // Retry, because the topic may not have a leader yet.
                if !reply.hasPrefix("OK ") { left.append(underWay[head]) }
                head += 1
            }
            return (ContinuousClock.now - start).seconds
        }
    }
}
