import Foundation
import Testing

extension EndToEnd {
    /// Scenarios from public bug reports, whose numbers are issues of nats-io/nats-server.
    ///
    /// The expected values are those of nats-server 2.15, unless a comment says otherwise.
    @Suite("JetStream: known pitfalls on one node", SharedNode())
    struct JetStreamCaseTests {
        private let empty = JetStreamClient.empty
        private let expired = JetStreamClient.expired
        /// A wait for a message that is certain to arrive.
        private let patience = Duration.seconds(20)

        // MARK: Purges and limits under a consumer

        /// See #2607.
        @Test func `a filtered purge leaves other consumers alone`() throws {
            let client = try SharedNode.stream()
            try client.publish("a", "b")
            try client.createConsumer(#""filter_subject":"s.a""#, name: "A")
            try client.createConsumer(#""filter_subject":"s.b""#, name: "B")
            #expect(try client.purge("s.a") == 1)
            #expect(try client.consumer("A").numPending == 0)
            #expect(try client.consumer("B").numPending == 1)
            #expect(try client.pull(1, from: "B").summaries == ["s2/c1/d1/p0"])
        }

        /// See #2083.
        @Test func `expired messages no longer count against max_ack_pending`() throws {
            let client = try SharedNode.stream()
            try client.createConsumer(#""max_ack_pending":3"#)
            try client.publish("a", "a", "a", "a", "a")
            #expect(
                try client.pull(3).summaries == ["s1/c1/d1/p4", "s2/c2/d1/p3", "s3/c3/d1/p2"]
            )
            // The limit comes last, so that a slow machine cannot expire messages before the pull.
            try client.perform(
                "STREAM.UPDATE.S",
                #"{"name":"S","subjects":["s.>"],"max_age":1000000000}"#
            )
            try eventually("the messages expire") { try client.stream().state.messages == 0 }
            let state = try client.stream().state
            #expect(state.firstSeq == 6 && state.lastSeq == 5)
            try eventually("no ack is pending") { try client.consumer().numAckPending == 0 }
            let consumer = try client.consumer()
            #expect(consumer.numPending == 0)
            #expect(consumer.ackFloor.text == "c3/s3")
            let pull = try client.beginPull(#""batch":1"#)
            try client.publish("a")
            #expect(try client.connection.next(pull).summary == "s6/c4/d1/p0")
        }

        // MARK: Redelivery

        /// See #1716.
        @Test func `max_deliver unblocks a consumer that is at max_ack_pending`() throws {
            struct Advisory: Decodable {
                let streamSeq: Int
                let deliveries: Int
            }
            let client = try SharedNode.stream()
            let subject = "$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES.S.C"
            let advisories = try client.connection.subscribe(to: subject)
            try client.publish("a", "a", "a")
            try client.createConsumer(#""ack_wait":500000000,"max_deliver":2,"max_ack_pending":1"#)
            let messages = try (0..<3).flatMap { _ in try client.pull(1, waiting: patience) }
            #expect(messages.summaries == ["s1/c1/d1/p2", "s1/c2/d2/p2", "s2/c3/d1/p1"])
            try client.acknowledge(messages[2])
            let consumer = try client.consumer()
            #expect(consumer.ackFloor.text == "c3/s2")
            #expect(consumer.numAckPending == 0 && consumer.numPending == 1)
            #expect(try client.stream().state.messages == 3)
            let json = Data(try client.connection.next(advisories).payload.utf8)
            let advisory = try JSON.decode(Advisory.self, from: json)
            #expect(advisory.streamSeq == 1 && advisory.deliveries == 2)
            try client.connection.publish(subject, "no second advisory")
            #expect(try client.connection.next(advisories).payload == "no second advisory")
        }

        /// See #6093.
        @Test func `a message whose ack_wait has passed stays pending until the next pull`() throws
        {
            let client = try SharedNode.stream()
            try client.publish("a", "a", "a", "a", "a")
            try client.createConsumer(#""ack_wait":500000000"#)
            #expect(try client.pull(1).summaries == ["s1/c1/d1/p4"])
            try client.letPass(.seconds(1))
            let consumer = try client.consumer()
            #expect(consumer.numAckPending == 1 && consumer.numPending == 4)
            #expect(consumer.numRedelivered == 0)
            #expect(try client.pull(2).summaries == ["s1/c2/d2/p4", "s2/c3/d1/p3"])
            #expect(try client.consumer().numRedelivered == 1)
        }

        /// See #6874 and #6877.
        @Test func `max_deliver 1 reports no redelivery`() throws {
            let client = try SharedNode.stream()
            try client.publish("a")
            try client.createConsumer(#""ack_wait":500000000,"max_deliver":1"#)
            #expect(try client.pull(1).summaries == ["s1/c1/d1/p0"])
            try client.letPass(.seconds(1))
            #expect(try client.pull(1).summaries == [empty])
            let consumer = try client.consumer()
            #expect(consumer.numRedelivered == 0 && consumer.numAckPending == 0)
            #expect(consumer.ackFloor.text == "c0/s0")
            #expect(try client.stream().state.messages == 1)
        }

        /// See #2834 and #5861.
        @Test func `backoff goes by the delivery count, and sets ack_wait`() throws {
            let client = try SharedNode.stream()
            try client.publish("b", "b", "a")
            let backoff = #""backoff":[500000000,1000000000,2000000000]"#
            let created = try client.createConsumer(
                #""filter_subject":"s.a","ack_wait":60000000000,"max_deliver":5,"# + backoff
            )
            #expect(created.config.ackWait == 500_000_000)
            let start = ContinuousClock.now
            for (count, earliest) in zip(1..., [0, 0.5, 1.5, 3.5, 5.5]) {
                let messages = try client.pull(1, waiting: patience)
                #expect(messages.summaries == ["s3/c\(count)/d\(count)/p0"])
                #expect((ContinuousClock.now - start).seconds >= earliest)
            }
            #expect(try client.pull(1, waiting: .milliseconds(2_500)).summaries == [expired])
            for (settings, expected) in [
                (backoff, "400/10116"), (#""backoff":[500000000,1000000000]"#, "accepted"),
            ] {
                let result = try outcome {
                    try client.createConsumer(#""max_deliver":2,"# + settings, name: "D")
                }
                #expect(result == expected)
            }
        }

        /// See #4726 and #5856.
        @Test func `a nak without a delay ignores backoff`() throws {
            let client = try SharedNode.stream()
            try client.publish("a")
            try client.createConsumer(
                #""backoff":[30000000000,30000000000,30000000000],"max_deliver":4"#
            )
            try client.acknowledge(client.pull(1)[0], "-NAK")
            #expect(try client.pull(1).summaries == ["s1/c2/d2/p0"])
        }

        // MARK: Pull requests

        /// See #3229.
        @Test func `empty no_wait pulls keep a consumer alive`() throws {
            let client = try SharedNode.stream()
            try client.letPass(.milliseconds(1))
            try client.createConsumer(#""inactive_threshold":1000000000"#)
            var lastPull = ContinuousClock.now
            for _ in 0..<8 {
                try client.letPass(.milliseconds(300))
                let sent = ContinuousClock.now
                let result = try client.pull(1).summaries
                // A machine that stalls for the whole threshold makes the deletion correct.
                if result != [empty], .now - lastPull >= .seconds(1) { return }
                try #require(result == [empty])
                lastPull = sent
            }
            try eventually("the consumer is deleted") {
                try outcome { _ = try client.consumer() } == "404/10014"
            }
            #expect(.now - lastPull >= .seconds(1))
        }

        /// See #3099.
        @Test func `a pull ends with the right status, also beyond max_waiting`() throws {
            let client = try SharedNode.stream()
            try client.createConsumer(#""max_waiting":1"#)
            #expect(try client.pull(1).summaries == [empty])
            let timeout = try client.pull(1, waiting: .milliseconds(100))[0]
            #expect(timeout.status == expired)
            #expect(timeout.headers == ["Nats-Pending-Messages": "1", "Nats-Pending-Bytes": "0"])
            let first = try client.beginPull(#""batch":1,"expires":1000000000"#)
            #expect(try client.pull(1, waiting: patience).summaries == ["409 Exceeded MaxWaiting"])
            #expect(try client.connection.next(first).status == expired)
            try client.publish("a")
            #expect(try client.pull(3).summaries == ["s1/c1/d1/p0", empty])
        }

        // MARK: Filters

        /// See #7268.
        @Test func `a filter that is added applies only to later messages`() throws {
            let client = try SharedNode.stream()
            try client.createConsumer(#""filter_subject":"s.a""#)
            try client.publish("a", "b", "a")
            for message in try client.pull(2) { try client.acknowledge(message) }
            try client.createConsumer(#""filter_subjects":["s.a","s.b"]"#)
            try client.publish("b")
            #expect(try client.pull(2).summaries == ["s4/c3/d1/p0", empty])
        }

        /// See #7779.
        @Test func `filters may intersect, but one may not contain another`() throws {
            let client = try SharedNode.stream()
            let contained = try outcome {
                try client.createConsumer(#""filter_subjects":["s.*","s.a"]"#)
            }
            #expect(contained == "400/10138")
            try client.createConsumer(#""filter_subjects":["s.*.x","s.x.*"]"#)
            try client.publish("x.x")
            // nats-server counts the message once for each filter, and says p1.
            #expect(try client.pull(2).summaries == ["s1/c1/d1/p0", empty])
        }

        /// See #5608.
        @Test func `stored subjects that look like wildcards are literal`() throws {
            let client = try SharedNode.stream()
            try client.publish("a.>", "a.*", "a.b")
            #expect(try client.stream().state.messages == 3)
            #expect(try client.createConsumer().numPending == 3)
            let filtered = try client.createConsumer(#""filter_subject":"s.a.b""#, name: "F")
            #expect(filtered.numPending == 1)
        }

        // MARK: Streams

        /// See #3645.
        @Test func `duplicates go by the exact header, and are detected after a purge`() throws {
            let client = try SharedNode.stream()
            #expect(try client.publish("a", headers: ["Nats-Msg-Id: 1"]).seq == 1)
            #expect(try client.publish("a", headers: ["Orig-Nats-Msg-Id: 1"]).seq == 2)
            #expect(try client.purge() == 2)
            let repeated = try client.publish("a", headers: ["Nats-Msg-Id: 1"])
            #expect(repeated.seq == 1 && repeated.duplicate == true)
            #expect(try client.stream().state.messages == 0)
        }

        @Test(arguments: [">", "*.*", "*.*.*.*", "$JS.API.>"])
        func `a stream may not capture the subjects of the API`(subject: String) throws {
            let client = try SharedNode.client()
            let result = try outcome {
                try client.perform("STREAM.CREATE.S", #"{"name":"S","subjects":["\#(subject)"]}"#)
            }
            #expect(result == "500/10052")
        }
    }
}
