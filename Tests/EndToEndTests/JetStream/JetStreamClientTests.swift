import Testing

extension EndToEnd {
    @Suite("JetStream: unmodified NATS clients")
    struct JetStreamClientTests {
        typealias Library = ClientProgram.Library

        /// Has a library create the stream `S`, and waits for the stream's leader.
        private func createStream(_ library: Library, replicas: Int, on cluster: Cluster) throws {
            try ClientProgram(library, "create", "\(replicas)", cluster.nodes, in: cluster.folder)
                .finish()
            _ = try cluster.streamLeader()
        }

        /// With one replica on three nodes, two nodes serve their clients without a replica.
        @Test(arguments: Library.allCases, [[1, 1], [3, 3], [3, 1]])
        func `a client publishes and consumes through every node`(
            library: Library,
            nodesAndReplicas: [Int]
        ) throws {
            let cluster = try Cluster.started(nodes: nodesAndReplicas[0])
            try createStream(library, replicas: nodesAndReplicas[1], on: cluster)
            let entry = try cluster.others(than: cluster.streamLeader()).first ?? cluster.nodes[0]
            func publish(upTo count: Int) throws -> [ClientProgram.Stored] {
                let publisher = try ClientProgram(
                    library,
                    "publish",
                    "\(count)",
                    [entry],
                    in: cluster.folder
                )
                try publisher.finish()
                return publisher.messages
            }
            let expected = (1...40).map { ClientProgram.Stored(sequence: $0, number: $0) }
            #expect(try publish(upTo: 20) == Array(expected.prefix(20)))
            let consumers = try cluster.nodes.flatMap { node in
                try ClientProgram.consumerRoles.map { role in
                    try ClientProgram(library, role, role + node.id, [node], in: cluster.folder)
                }
            }
            for consumer in consumers {
                try consumer.wait(for: "the stored messages") { $0.messages.count >= 20 }
            }
            // The first 20 are duplicates, and the others reach consumers that are waiting.
            #expect(try publish(upTo: 40) == expected)
            for consumer in consumers {
                try consumer.wait(for: "the new messages") { $0.messages.last == expected.last }
                #expect(firstDeliveries(consumer) == expected, "\(consumer.role)")
                #expect(consumer.redeliveredAfterConfirmation == [], "\(consumer.role)")
            }
            try waitUntilAcknowledged(
                cluster.nodes.flatMap { ["pull\($0.id)", "push\($0.id)"] },
                entry
            )
        }

        @Test(arguments: Library.allCases)
        func `delivery resumes without loss while the leader is killed again and again`(
            library: Library
        ) throws {
            let cluster = try Cluster.started(nodes: 3)
            try createStream(library, replicas: 3, on: cluster)
            // Each program starts on another node, so some lose their connection with the leader.
            let programs = try (ClientProgram.consumerRoles + ["publish"]).enumerated().map {
                let nodes = Array(cluster.nodes[($0 % 3)...] + cluster.nodes[..<($0 % 3)])
                let argument = $1 == "publish" ? "1000000" : $1
                return try ClientProgram(library, $1, argument, nodes, in: cluster.folder)
            }
            let (publisher, consumers) = (programs[3], programs[..<3])
            var pauses: [Double] = []
            for _ in 0..<Settings.kills {
                try waitForDelivery(after: 30, from: publisher, to: consumers)
                let leader = try cluster.streamLeader()
                try leader.kill()
                let killed = ContinuousClock.now
                // One publish may have been committed without a reply, but not the next one.
                try waitForDelivery(after: 2, from: publisher, to: consumers)
                pauses.append((ContinuousClock.now - killed).seconds)
                try leader.startAndWait()
            }
            print("\(library): seconds until delivery resumed: \(pauses.map { Float($0) })")
            #expect(pauses.allSatisfy { $0 < 5 }, "\(pauses)")
            try publisher.stop()
            try waitUntilAcknowledged(["pull", "push"], cluster.nodes[0])
            let count = publisher.messages.count
            let expected = (1...count).map { ClientProgram.Stored(sequence: $0, number: $0) }
            #expect(publisher.messages == expected)
            for consumer in consumers {
                try consumer.wait(for: "every message") {
                    Set($0.messages).isSuperset(of: expected)
                }
                #expect(consumer.redeliveredAfterConfirmation == [], "\(consumer.role)")
            }
            #expect(Array(consumers[2].messages.prefix(count)) == expected, "ordered")
            #expect(consumers[..<2].allSatisfy { $0.confirmations.count > count / 2 })
        }

        /// Waits until each consumer has a message that is `distance` after the last stored one.
        private func waitForDelivery(
            after distance: Int,
            from publisher: ClientProgram,
            to consumers: ArraySlice<ClientProgram>
        ) throws {
            try publisher.readOutput()
            let number = publisher.messages.count + distance
            for program in [publisher] + consumers {
                try program.wait(for: "message \(number)") {
                    $0.messages.contains { $0.number >= number }
                }
            }
        }

        private func waitUntilAcknowledged(_ consumers: [String], _ node: Node) throws {
            let client = try JetStreamClient(node)
            for name in consumers {
                try eventually("\(name) acknowledges everything", within: .seconds(40)) {
                    let consumer = try client.consumer(name)
                    return consumer.numPending == 0 && consumer.numAckPending == 0
                }
            }
        }

        /// The deliveries without the repetitions that a late acknowledgement causes.
        private func firstDeliveries(_ consumer: ClientProgram) -> [ClientProgram.Stored] {
            guard consumer.role != "ordered" else { return consumer.messages }
            var seen: Set<ClientProgram.Stored> = []
            return consumer.messages.filter { seen.insert($0).inserted }
        }
    }
}
