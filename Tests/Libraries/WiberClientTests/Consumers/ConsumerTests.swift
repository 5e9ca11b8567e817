import Testing
import WiberClient

/// Runs `body` with the topic `jobs`, which has the messages 1 to `count` on `jobs.new`.
func withJobs(
    _ kind: ServerKind,
    count: Int,
    _ body: @escaping @Sendable (Topic) async throws -> Void
) async throws {
    try await withClient(kind) { client in
        let topic = try await client.jetStream.makeTopic("jobs", replicas: 1)
        if count > 0 { try await client.jetStream.fill("jobs.new", with: 1...count) }
        try await body(topic)
    }
}

@Suite("Client: consumers")
struct ConsumerTests {
    @Test(arguments: ServerKind.allCases)
    func `a consumer is created, updated, paused and deleted`(kind: ServerKind) async throws {
        try await withJobs(kind, count: 3) { topic in
            let consumer = try await topic.createConsumer("worker", filters: ["jobs.*"])
            try await topic.createConsumer("worker", filters: ["jobs.*"])
            try await topic.createConsumer("audit", filters: ["jobs.a", "jobs.b"])
            await expectError(.alreadyExists) { try await topic.createConsumer("worker") }
            await expectError(.consumerNotFound) { try await topic.consumer("missing") }
            #expect(try await topic.consumers().map(\.pending) == [0, 3])
            try await consumer.update { $0.ackWait = .seconds(7) }
            #expect(try await topic.consumer("worker").configuration.ackWait == .seconds(7))
            await expectError(.refused) { try await consumer.update { $0.ackPolicy = .none } }
            try await consumer.pause(until: .now + .seconds(600))
            #expect(try await consumer.info().isPaused)
            #expect(try await consumer.next(within: .milliseconds(50)) == nil)
            try await consumer.resume()
            #expect(try await consumer.take().sequence == 1)
            try await consumer.delete()
            await expectError(.consumerNotFound) { try await consumer.delete() }
            await expectError(.consumerNotFound) { try await consumer.next() }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a fetch returns at its count or its time`(kind: ServerKind) async throws {
        try await withJobs(kind, count: 9) { topic in
            let consumer = try await topic.createConsumer(Consumer.Configuration())
            let first = try await consumer.take()
            #expect(first.topic == "jobs" && first.subject == "jobs.new" && first.payload == "1")
            #expect(first.deliveryCount == 1 && first.pending == 8)
            #expect(try await topic.message(at: 1)?.time == first.time)
            #expect(try await consumer.fetch(3).map(\.sequence) == [2, 3, 4])
            #expect(try await consumer.fetch(2, within: .zero).map(\.sequence) == [5, 6])
            #expect(try await consumer.fetch(.max, within: .zero).map(\.sequence) == [7, 8, 9])
            #expect(try await consumer.fetch(5, within: .zero).isEmpty)
            #expect(try await consumer.fetch(5, within: .milliseconds(50)).isEmpty)
            async let late = consumer.take()
            try await eventually("A waiting worker") { try await consumer.info().waiting == 1 }
            try await topic.jetStream.publish("jobs.new")
            #expect(try await late.sequence == 10)
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `each answer has its effect`(kind: ServerKind) async throws {
        try await withJobs(kind, count: 4) { topic in
            let consumer = try await topic.createConsumer("worker")
            let messages = try await consumer.fetch(4)
            try #require(messages.count == 4)
            let start = ContinuousClock.now
            try await messages[0].ack(confirmed: true)
            try await messages[1].term(reason: "invalid", confirmed: true)
            try await messages[2].nak()
            let again = try await consumer.take()
            #expect(again.sequence == 3 && again.deliveryCount == 2)
            try await messages[3].nak(after: .milliseconds(500), confirmed: true)
            let delayed = try await consumer.take()
            #expect(delayed.sequence == 4 && .now - start > .milliseconds(450))
            for message in [again, delayed] { try await message.ack() }
            try await eventually("No pending ack") { try await consumer.info().ackPending == 0 }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `work in progress is not delivered again`(kind: ServerKind) async throws {
        try await withJobs(kind, count: 2) { topic in
            let consumer = try await topic.createConsumer(named: "worker") {
                $0.ackWait = .seconds(5)
            }
            let busy = try await consumer.take()
            _ = try await consumer.take()
            let again = try await obtain("A redelivery") {
                try await busy.inProgress()
                return try await consumer.next(within: .milliseconds(100))
            }
            #expect(again.sequence == 2)
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a worker that stops returns the messages it fetched ahead`(kind: ServerKind) async throws
    {
        try await withJobs(kind, count: 300) { topic in
            let consumer = try await topic.createConsumer(named: "worker") {
                $0.ackWait = .seconds(600)
            }
            var sequences: [UInt64] = []
            for try await message in consumer.messages(maxInFlight: 10) {
                sequences.append(message.sequence)
                try await message.ack(confirmed: true)
                guard sequences.count == 200 else { continue }
                // A message in transit at the end would only come again after its ack wait.
                try await eventually("The last request's end") {
                    try await consumer.info().waiting == 0
                }
                #expect(try await consumer.info().ackPending <= 10)
                break
            }
            #expect(sequences == Array(1...200))
            let rest = try await consumer.fetch(100, within: .seconds(30))
            #expect(rest.map(\.sequence).sorted() == Array(201...300))
            let worker = Task { try await consumer.messages().all() }
            try await eventually("A waiting worker") { try await consumer.info().waiting == 1 }
            worker.cancel()
            #expect(try await worker.value.isEmpty)
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a deletion ends the reads`(kind: ServerKind) async throws {
        try await withJobs(kind, count: 0) { topic in
            let consumer = try await topic.createConsumer("worker")
            let worker = Task { try await consumer.messages().all() }
            let fetch = Task { try await consumer.take() }
            try await eventually("Two waiting workers") { try await consumer.info().waiting == 2 }
            try await consumer.delete()
            await expectError(.consumerNotFound) { try await worker.value }
            await expectError(.consumerNotFound) { try await fetch.value }
            let ordered = try await topic.ordered()
            let reader = Task { try await ordered.all() }
            try await eventually("A waiting reader") {
                try await topic.consumers().first?.waiting == 1
            }
            try await topic.delete()
            await expectError(.topicNotFound) { try await reader.value }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `messages beyond the bytes of one request all arrive`(kind: ServerKind) async throws {
        try await withJobs(kind, count: 0) { topic in
            try await topic.jetStream.withPublisher { publisher in
                for _ in 1...10 {
                    try await publisher.publish("jobs.new", Payload(size: 1_000_000))
                }
            }
            let fetched = try await topic.createConsumer("a").fetch(10, within: .seconds(30))
            let read = try await topic.createConsumer("b").messages().prefix(10).all()
            let ordered = try await topic.ordered(follows: false).all()
            let request: Payload = """
                {"stream_name":"jobs","config":{"name":"c","max_bytes":1000,"max_batch":4,
                "max_expires":500000000}}
                """
            try await topic.jetStream.request("CONSUMER.CREATE.jobs.c", request)
            let limited = try await topic.consumer("c").fetch(10, within: .seconds(30))
            for messages in [fetched, read, ordered, limited] {
                #expect(messages.map(\.sequence) == Array(1...10))
                #expect(messages.allSatisfy { $0.payload.bytes.count == 1_000_000 })
            }
        }
    }

    @Test(arguments: ServerKind.allCases)
    func `a priority group decides which worker gets a message`(kind: ServerKind) async throws {
        try await withJobs(kind, count: 3) { topic in
            func group(_ policy: Consumer.Configuration.PriorityPolicy) async throws -> Consumer {
                try await topic.createConsumer(named: policy.rawValue) {
                    ($0.priorityGroups, $0.priorityPolicy) = (["workers"], policy)
                }
            }
            let moment = Duration.milliseconds(100)
            let overflow = try await group(.overflow)
            #expect(try await overflow.next(within: moment, priority: .init(minPending: 9)) == nil)
            #expect(try await overflow.next(priority: .init(minPending: 2))?.sequence == 1)

            let pinned = try await group(.pinnedClient)
            #expect(try await pinned.take().sequence == 1)
            #expect(try await topic.consumer(pinned.name).next(within: moment) == nil)
            #expect(try await pinned.take().sequence == 2)
            let unpin = "CONSUMER.UNPIN.jobs.\(pinned.name)"
            try await topic.jetStream.request(unpin, #"{"group":"workers"}"#)
            #expect(try await pinned.take().sequence == 3)

            let prioritized = try await group(.prioritized)
            #expect(try await prioritized.fetch(3).count == 3)
            let last = Task {
                try await prioritized.next(within: .seconds(60), priority: .init(level: 9))
            }
            defer { last.cancel() }
            try await eventually("One worker") { try await prioritized.info().waiting == 1 }
            async let first = prioritized.next(within: .seconds(30), priority: .init(level: 1))
            try await eventually("Two workers") { try await prioritized.info().waiting == 2 }
            try await topic.jetStream.publish("jobs.new")
            #expect(try await first?.sequence == 4)
        }
    }
}
