import Testing

extension EndToEnd {
    @Suite("JetStream: event-time consumers")
    struct EventTimeConsumerTests {
        private let ordering =
            #""metadata":{"wiber.order":"event-time","wiber.order.window":"250ms"}"#
        /// The event time from which the tests count milliseconds.
        private let start = WallTime.now - 60_000_000_000

        /// Publishes without waiting in between, so that the topic is never quiet.
        ///
        /// Each payload is the event time in milliseconds.
        private func publish(_ times: [UInt64], through client: JetStreamClient) throws {
            let replies = try times.map { time in
                let header = "Wiber-Event-Time: \(start + time * 1_000_000)"
                return try client.connection.ask("s.a", "\(time)", headers: [header])
            }
            for reply in replies {
                try #require(try !client.connection.next(reply).payload.contains("error"))
            }
        }

        @Test func `live and replayed deliveries come in event-time order`() throws {
            let cluster = try Cluster.started(nodes: 3)
            try cluster.createReplicatedStream()
            try cluster.waitUntilSynchronized()
            let client = try JetStreamClient(cluster.others(than: cluster.streamLeader())[0])
            let pushed = try client.connection.subscribe()
            let target = #""deliver_subject":"\#(client.connection.inbox(pushed))","#
            try client.createConsumer(target + ordering, name: "LIVE")
            try publish([100, 0, 220, 700, 50, 620], through: client)
            // 50 is late. The last two are released only because the topic falls quiet.
            let expected = ["0", "100", "220", "50", "620", "700"]
            #expect(
                try expected.map { _ in try client.connection.next(pushed).payload } == expected
            )
            try client.createConsumer(ordering)
            let replayed = try client.pull(6, waiting: .seconds(20))
            #expect(replayed.map(\.payload) == expected)
            for message in replayed { try client.acknowledge(message) }
            let consumer = try client.consumer()
            #expect(consumer.ackFloor.text == "c6/s6")
            #expect(consumer.numPending == 0 && consumer.numAckPending == 0)
        }

        @Test func `the next leader delivers the held messages in the same order`() throws {
            let cluster = try Cluster.started(nodes: 3)
            try cluster.createReplicatedStream()
            try cluster.waitUntilSynchronized()
            let leader = try cluster.streamLeader()
            let client = try JetStreamClient(cluster.others(than: leader)[0])
            try client.createConsumer(ordering)
            try publish([200, 100, 0, 150, 700, 620], through: client)
            let first = try client.pull(2, waiting: .seconds(20))
            #expect(first.map(\.payload) == ["0", "100"])
            for message in first { try client.acknowledge(message) }
            try leader.kill()
            let after = try JetStreamClient(cluster.consumerLeader())
            let rest = try after.pull(4, waiting: .seconds(20))
            #expect(rest.map(\.payload) == ["150", "200", "620", "700"])
            #expect(try after.pull(1).summaries == [JetStreamClient.empty])
        }
    }
}
