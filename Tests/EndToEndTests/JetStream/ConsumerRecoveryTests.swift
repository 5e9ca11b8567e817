import Testing

extension EndToEnd {
    @Suite("JetStream: consumers survive failovers, restarts and moves")
    struct ConsumerRecoveryTests {
        private let empty = JetStreamClient.empty
        /// A wait for a message that is certain to arrive.
        private let patience = Duration.seconds(20)

        /// Kills the leader of the consumer `C`, and connects to its successor.
        private func failOver(_ cluster: Cluster) throws -> JetStreamClient {
            try cluster.consumerLeader().kill()
            return try JetStreamClient(cluster.consumerLeader())
        }

        /// See nats-server #3143.
        @Test func `a consumer of new messages keeps its start across a failover`() throws {
            let cluster = try Cluster.started(nodes: 3)
            try cluster.createReplicatedStream()
            let before = try JetStreamClient(cluster.nodes[0])
            try before.publish("a", "a")
            try before.createConsumer(#""deliver_policy":"new""#)
            try before.publish("a", "a", "a")
            let after = try failOver(cluster)
            #expect(try after.consumer().numPending == 3)
            #expect(try after.pull(3).summaries == ["s3/c1/d1/p2", "s4/c2/d1/p1", "s5/c3/d1/p0"])
        }

        /// See nats-server #3006.
        @Test func `acks and delivery counts survive a failover`() throws {
            let cluster = try Cluster.started(nodes: 3)
            try cluster.createReplicatedStream()
            let before = try JetStreamClient(cluster.nodes[0])
            try before.publish("a", "a", "a")
            try before.createConsumer(#""ack_wait":2000000000"#)
            let messages = try before.pull(3)
            try #require(messages.count == 3)
            try before.acknowledge(messages[0])
            try before.acknowledge(messages[2])
            try before.acknowledge(messages[1], "-NAK")
            #expect(try before.pull(1).summaries == ["s2/c4/d2/p0"])
            // A delivery is logged after it is sent. The info waits until it is committed.
            #expect(try before.consumer().delivered.text == "c4/s3")
            let after = try failOver(cluster)
            let inherited = try after.consumer()
            #expect(inherited.delivered.text == "c4/s3")
            #expect(inherited.ackFloor.text == "c1/s1")
            #expect(inherited.numAckPending == 1)
            let again = try after.pull(1, waiting: patience)
            #expect(again.summaries == ["s2/c5/d3/p0"])
            try after.acknowledge(again[0])
            #expect(try after.consumer().ackFloor.text == "c5/s3")
            #expect(try after.pull(1).summaries == [empty])
        }

        /// Makes a filtered consumer `C` with a gap in its acks, and a paused consumer `P`.
        ///
        /// - Returns: The deliveries s1, s3 and s4, of which only s3 is not acknowledged.
        private func prepare(_ client: JetStreamClient) throws -> [JetStreamClient.Message] {
            try client.publish("a", "b", "a", "a", "a", "a")
            try client.createConsumer(#""filter_subject":"s.a","ack_wait":600000000000"#)
            try client.createConsumer(#""pause_until":"2200-01-01T00:00:00Z""#, name: "P")
            try client.createConsumer(name: "DELETED")
            try client.perform("CONSUMER.DELETE.S.DELETED")
            let messages = try client.pull(3)
            try #require(messages.summaries == ["s1/c1/d1/p4", "s3/c2/d1/p3", "s4/c3/d1/p2"])
            try client.acknowledge(messages[0])
            try client.acknowledge(messages[2])
            return messages
        }

        /// Checks that the consumers of ``prepare(_:)`` continue where they were.
        private func verify(_ client: JetStreamClient, open: JetStreamClient.Message) throws {
            let consumer = try client.consumer()
            #expect(consumer.config.filterSubject == "s.a")
            #expect(consumer.delivered.text == "c3/s4")
            #expect(consumer.ackFloor.text == "c1/s2")
            #expect(consumer.numAckPending == 1 && consumer.numPending == 2)
            #expect(try client.consumer("P").paused == true)
            #expect(try outcome { _ = try client.consumer("DELETED") } == "404/10014")
            // The ack subject of the earlier delivery is still valid.
            try client.acknowledge(open, "-NAK")
            let messages = try client.pull(3)
            #expect(messages.summaries == ["s3/c4/d2/p2", "s5/c5/d1/p1", "s6/c6/d1/p0"])
            for message in messages { try client.acknowledge(message) }
            #expect(try client.consumer().ackFloor.text == "c6/s6")
        }

        @Test(arguments: [1, 3])
        func `consumers continue after all nodes are killed`(nodes: Int) throws {
            let cluster = try Cluster.started(nodes: nodes)
            let client = try JetStreamClient(cluster.nodes[0])
            try client.createStream(#""num_replicas":\#(nodes)"#)
            _ = try cluster.streamLeader()
            let messages = try prepare(client)
            let created = try client.consumer().created
            for node in cluster.nodes { try node.kill() }
            try cluster.startAll()
            let restarted = try JetStreamClient(cluster.consumerLeader())
            #expect(try restarted.consumer().created == created)
            try verify(restarted, open: messages[1])
        }

        @Test(arguments: [1, 3])
        func `a graceful stop keeps acks that asked for no confirmation`(nodes: Int) throws {
            let cluster = try Cluster.started(nodes: nodes)
            try JetStreamClient(cluster.nodes[0]).createStream(#""num_replicas":\#(nodes)"#)
            _ = try cluster.streamLeader()
            try JetStreamClient(cluster.nodes[0]).createConsumer()
            let leader = try cluster.consumerLeader()
            let client = try JetStreamClient(leader)
            try client.publish("a", "a", "a")
            for message in try client.pull(3) {
                try client.connection.publish(#require(message.reply), "+ACK")
            }
            // This status shows that the leader has read the acks, and does not wait for the log.
            let waiting = try client.beginPull(#""batch":1"#)
            #expect(try client.pull(1).last?.status != nil)
            #expect(try leader.terminate() == .code(0))
            let farewell = try client.connection.next(waiting).status
            #expect(["409 Server Shutdown", "409 Leadership Change"].contains(farewell))
            try leader.startAndWait()
            let consumer = try JetStreamClient(cluster.consumerLeader()).consumer()
            #expect(consumer.ackFloor.text == "c3/s3")
            #expect(consumer.numAckPending == 0)
        }

        @Test func `consumers move with their topic`() throws {
            let cluster = try Cluster.started(nodes: 3)
            let client = try JetStreamClient(cluster.nodes[0])
            try client.createStream(#""num_replicas":1"#)
            let origin = try cluster.streamLeader()
            let messages = try prepare(client)
            let target = cluster.others(than: origin)[0]
            let move = try origin.run("topic move S \(target.id)")
            try #require(move.isSuccess, "\(move.errors)")
            try eventually("the target leads") { try cluster.consumerLeader() === target }
            try origin.kill()
            try verify(JetStreamClient(target), open: messages[1])
        }
    }
}
