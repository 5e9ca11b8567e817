import Testing
import WiberClient

@Suite("Client: Wiber's own features")
struct WiberFeatureTests {
    @Test func `another server refuses the settings that it would ignore`() async throws {
        try await withJobs(.nats, count: 0) { topic in
            let changes: [(inout Consumer.Configuration) -> Void] = [
                { $0.deadLetterTopic = "dead" }, { $0.keyOrder = .subject },
                { $0.eventTimeWindow = .seconds(1) }, { $0.rate = .init(5) },
            ]
            for change in changes {
                await expectError(.unsupported) {
                    try await topic.createConsumer(named: "a", change)
                }
            }
            let consumers = try await topic.consumers()
            #expect(consumers.isEmpty)
        }
    }

    @Test func `a declaration keeps a rate, and an update removes it`() async throws {
        try await withJobs(.wiber, count: 0) { topic in
            _ = try await topic.createConsumer(named: "w") { $0.rate = .init(5) }
            let declared = try await topic.createConsumer("w")
            #expect(declared.configuration.rate == .init(5))
            let updated = try await declared.update { $0.rate = nil }
            #expect(updated.configuration.rate == nil)
        }
    }

    @Test func `a consumer sorts messages by event time`() async throws {
        try await withJobs(.wiber, count: 0) { topic in
            let consumer = try await topic.createConsumer(named: "charts") {
                $0.eventTimeWindow = .seconds(90)
            }
            #expect(consumer.configuration.eventTimeWindow == .seconds(90))
            let now = UnixTime.now
            let (close, late) = ([320, 340, 330].map { now - .seconds($0) }, now - .seconds(999))
            try await topic.jetStream.withPublisher { publisher in
                for time in close + [now, late] {
                    try await publisher.publish("jobs.new", options: .init(eventTime: time))
                }
            }
            let messages = try await consumer.fetch(5, within: .seconds(30))
            #expect(messages.filter(\.isLate).map(\.eventTime) == [late])
            #expect(messages.filter { !$0.isLate }.map(\.eventTime) == close.sorted() + [now])
        }
    }

    @Test func `a causal position travels with the messages`() async throws {
        try await withServers(.wiber) { servers in
            let options = WiberClient.Options.quiet { $0.keepsCausalOrder = true }
            let first = try await servers.connect(options: options)
            let second = try await servers.connect(options: options)
            let topic = try await first.jetStream.makeTopic("orders", replicas: 1)
            let notices = try await second.subscribe("notices")
            first.advanceCausalPosition(to: CausalPosition(lamport: 1_000_000))
            try await first.jetStream.publish("orders.new")
            let cause = first.causalPosition
            #expect(cause.time > 0 && cause.lamport > 1_000_000)
            try await first.publish("notices")
            _ = try await notices.texts(1)
            #expect(second.causalPosition == cause)
            try await second.jetStream.publish("orders.paid")
            let effect = try #require(try await topic.message(at: 2))
            #expect(effect.headers["Wiber-After"] == String(cause.time))
            #expect(effect.time.nanoseconds > cause.time)
            #expect(second.causalPosition.lamport > cause.lamport)
        }
    }

    @Test(arguments: [CausalPosition(time: 1 << 62), CausalPosition(lamport: .max)])
    func `an implausible position fails only one publish`(position: CausalPosition) async throws {
        try await withClient(.wiber, options: .quiet { $0.keepsCausalOrder = true }) { client in
            try await client.jetStream.makeTopic("orders", replicas: 1)
            client.advanceCausalPosition(to: position)
            await expectError(.refused) { try await client.jetStream.publish("orders.new") }
            #expect(try await client.jetStream.publish("orders.new").sequence == 1)
        }
    }

    @Test func `dead letters are kept and can be sent back`() async throws {
        try await withJobs(.wiber, count: 2) { topic in
            let dead = try await topic.jetStream.createTopic("dead")
            let consumer = try await topic.createConsumer(named: "worker") {
                ($0.deadLetterTopic, $0.maxDeliveries) = ("dead", 1)
            }
            var letters = try await dead.ordered().makeAsyncIterator()
            try await consumer.take().term(reason: "no such customer")
            let first = try #require(try await letters.next()?.deadLetter)
            #expect(first.wasTerminated && first.reason == "no such customer")
            #expect(first.topic == "jobs" && first.consumer == "worker" && first.sequence == 1)
            try await consumer.take().nak()
            let second = try #require(try await letters.next()?.deadLetter)
            #expect(!second.wasTerminated && second.deliveryCount == 1)
            #expect(try await consumer.redrive(limit: 1) == 1)
            #expect(try await consumer.redrive() == 1)
            #expect(try await consumer.redrive() == 0)
            #expect(try await consumer.fetch(2).map(\.payload) == ["1", "2"])
            await expectError(.invalidArgument) { try await topic.createConsumer("b").redrive() }
        }
    }

    @Test(arguments: [Consumer.Configuration.Key.subject, .subjectToken(2), .header("Key")])
    func `a message waits for the last one with its key`(
        key: Consumer.Configuration.Key
    ) async throws {
        try await withJobs(.wiber, count: 0) { topic in
            let consumer = try await topic.createConsumer(named: "worker") { $0.keyOrder = key }
            #expect(consumer.configuration.keyOrder == key)
            for name in ["a", "a", "b"] {
                try await topic.jetStream.publish("jobs.\(name)", headers: ["Key": name])
            }
            let heads = try await consumer.fetch(2)
            try #require(heads.map(\.sequence) == [1, 3])
            #expect(try await consumer.next(within: .milliseconds(50)) == nil)
            #expect(try await consumer.info().explanation != nil)
            try await heads[0].ack()
            #expect(try await consumer.take().sequence == 2)
        }
    }

    @Test func `limits and priorities reach the server`() async throws {
        try await withJobs(.wiber, count: 0) { topic in
            let consumer = try await topic.createConsumer(named: "worker") {
                ($0.keyOrder, $0.maxInFlightPerKey, $0.hasMessagePriorities) = (.subject, nil, true)
                ($0.ratePerKey, $0.rate) = (
                    .init(2, per: .seconds(3_600)), .init(9, per: .milliseconds(10))
                )
            }
            let settings = consumer.configuration
            #expect(settings.maxInFlightPerKey == nil && settings.hasMessagePriorities)
            #expect(settings.ratePerKey == .init(2, per: .seconds(3_600)))
            #expect(settings.rate == .init(9, per: .milliseconds(10)))
            for priority in [PublishOptions.Priority.low, .normal, .high] {
                try await topic.jetStream.publish("jobs.a", options: .init(priority: priority))
            }
            #expect(try await consumer.fetch(2).map(\.sequence) == [3, 2])
            #expect(try await consumer.next(within: .milliseconds(50)) == nil)
        }
    }
}
