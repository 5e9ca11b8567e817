import Testing
import WiberClient

@Suite("Client: a node is killed in mid-stream")
struct FailoverTests {
    enum Victim: CaseIterable {
        /// The node that the client is connected to, which is a follower.
        case own
        /// The topic's leader, while the client is connected to a follower.
        case leader
    }

    /// Runs `body` with a replicated topic `jobs`, and the node to kill.
    private func withCluster(
        _ kind: ServerKind,
        _ victim: Victim,
        _ body: @escaping @Sendable (Topic, ServerProcess) async throws -> Void
    ) async throws {
        try await withServers(kind, nodes: 3) { servers in
            let created = try await servers.connect().jetStream.makeTopic("jobs", replicas: 3)
            let leader = try await servers.leader(of: created)
            let own = servers.others(than: leader)[0]
            let client = try await servers.connect(
                to: own,
                options: .quiet { $0.timeout = .seconds(2) }
            )
            let topic = try JetStream(client, timeout: .seconds(60)).topic("jobs")
            try await body(topic, victim == .own ? own : leader)
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `readers and publishers outlast a restart of the only node`(kind: ServerKind) async throws
    {
        try await withServers(kind) { servers in
            let jetStream = JetStream(try await servers.connect(), timeout: .seconds(60))
            let topic = try await jetStream.makeTopic("jobs", replicas: 1)
            let consumer = try await topic.createConsumer("worker")
            let ordered = try await topic.ordered()
            async let worked = consumer.messages().prefix(100).all()
            async let read = ordered.prefix(100).all()
            try await eventually("Two waiting readers") {
                try await topic.consumers().map(\.waiting) == [1, 1]
            }
            try await jetStream.withPublisher(window: 5) { publisher in
                servers.nodes[0].pause()
                try await publisher.publish("jobs.new")
                try await withThrowingTaskGroup { group in
                    for _ in 1..<100 {
                        group.addTask { _ = try await publisher.publish("jobs.new") }
                    }
                    servers.nodes[0].kill()
                    try await servers.nodes[0].restart()
                    try await group.waitForAll()
                }
            }
            for messages in try await [worked, read] {
                #expect(messages.map(\.sequence) == Array(1...100))
            }
            #expect(try await topic.info().messages == 100)
        }
    }

    @Test(arguments: ServerKind.allCases, Victim.allCases)
    func `every message is stored exactly once`(kind: ServerKind, victim: Victim) async throws {
        try await withCluster(kind, victim) { topic, victim in
            let jetStream = topic.jetStream
            let receipts = try await withThrowingTaskGroup(of: [(String, UInt64)].self) { group in
                for name in ["a", "b", "c"] {
                    group.addTask {
                        var receipts: [(String, UInt64)] = []
                        // The window's messages cannot reach this sequence before the kill.
                        while receipts.last?.1 ?? 0 < 1_000 {
                            let text = "\(name)\(receipts.count)"
                            let receipt = try await jetStream.publish("jobs.new", Payload(text))
                            receipts.append((text, receipt.sequence))
                        }
                        return receipts
                    }
                }
                var pending: [PendingReceipt] = []
                try await jetStream.withPublisher(window: 100) { publisher in
                    for number in 0..<1_000 {
                        if number == 300 { victim.kill() }
                        pending.append(try await publisher.publish("jobs.new", "\(number)"))
                    }
                }
                var receipts = Array(try await group.all().joined())
                for (number, receipt) in pending.enumerated() {
                    receipts.append(("\(number)", try await receipt.value.sequence))
                }
                return receipts.sorted { $0.1 < $1.1 }
            }
            let stored = try await topic.ordered(follows: false).all()
            #expect(stored.map(\.payload.text) == receipts.map(\.0))
            #expect(stored.map(\.sequence) == receipts.map(\.1))
        }
    }

    @Test(arguments: ServerKind.allCases, Victim.allCases)
    func `workers and ordered readers miss nothing`(kind: ServerKind, victim: Victim) async throws {
        try await withCluster(kind, victim) { topic, victim in
            // The readers fetch about 2,000 messages ahead, so they need the server after the kill.
            try await topic.jetStream.fill("jobs.new", with: 1...3_000)
            let consumer = try await topic.createConsumer(named: "worker") {
                $0.ackWait = .seconds(2)
            }
            var finite = try await topic.ordered(follows: false).makeAsyncIterator()
            var endless = try await topic.ordered().makeAsyncIterator()
            #expect(try await finite.next()?.sequence == 1)
            #expect(try await endless.next()?.sequence == 1)
            let worker = Task {
                var seen: Set<UInt64> = []
                for try await message in consumer.messages() {
                    seen.insert(message.sequence)
                    if seen.count == 150 { victim.kill() }
                    try await message.ack(confirmed: message.sequence % 500 == 0)
                }
                return seen
            }
            defer { worker.cancel() }
            try await eventually("The kill") { !victim.isRunning }
            var sequences: [UInt64] = []
            while let message = try await finite.next() { sequences.append(message.sequence) }
            #expect(sequences == Array(2...3_000))
            try await topic.jetStream.fill("jobs.new", with: 3_001...3_010)
            for sequence: UInt64 in 2...3_010 {
                try #require(try await endless.next()?.sequence == sequence)
            }
            try await eventually("All acknowledgements", within: .seconds(60)) {
                try await consumer.info().ackFloor == 3_010
            }
            worker.cancel()
            #expect(try await worker.value == Set(1...3_010))
        }
    }
}
