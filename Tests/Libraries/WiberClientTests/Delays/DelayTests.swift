import Testing
import WiberClient

@Suite("Delayed messages")
struct DelayTests {
    private static let hour = Delay.after(.seconds(3_600))

    @Test func `a delayed message arrives when it is due, after later messages`() async throws {
        try await withClient(.wiber) { client in
            let jetStream = client.jetStream
            let jobs = try await jetStream.makeTopic("jobs", replicas: 1)
            let worker = try await jobs.createConsumer("worker")
            let options = PublishOptions(id: "a", delay: Self.hour)
            let first =
                try await jetStream
                .publish("jobs.a", "later", headers: ["Region": "EU"], options: options)
            let again = try await jetStream.publish("jobs.a", "later", options: options)
            #expect(first.topic == "DELAYED_jobs" && !first.isDuplicate)
            #expect(again.isDuplicate && again.sequence == first.sequence)
            try await jetStream.publish("jobs.a", "now")
            #expect(try await worker.take().payload == "now")

            let due = UnixTime.now + .milliseconds(200)
            let id = try await jobs.delayed.reschedule(first.sequence, to: .until(due))
            let message = try await worker.take()
            #expect(message.subject == "jobs.a" && message.payload == "later")
            #expect(message.sequence == 2 && message.headers["Region"] == "EU")
            #expect(message.delayID == id && message.due == due && message.time >= due)
            await expectError(.messageNotFound) { try await jobs.delayed.cancel(id) }
            try await eventually("An empty queue") { try await jobs.delayed.count() == 0 }
        }
    }

    @Test func `waiting messages are paged, cancelled and rescheduled`() async throws {
        try await withClient(.wiber) { client in
            let jetStream = client.jetStream
            let queue = try await jetStream.makeTopic("jobs", replicas: 1).delayed
            #expect(try await queue.messages().isEmpty)
            #expect(try await queue.count() == 0)
            await expectError(.messageNotFound) { try await queue.cancel(1) }
            await expectError(.topicNotFound) { try await jetStream.topic("no").delayed.messages() }
            for name in ["a", "b", "c", "d"] {
                let options = PublishOptions(delay: Self.hour)
                try await jetStream.publish("jobs.\(name)", "job \(name)", options: options)
            }
            try await queue.cancel(2)
            #expect(try await queue.messages(limit: 2).map(\.subject) == ["jobs.a", "jobs.c"])
            let rest = try await queue.messages(from: 4, truncatedTo: 3)
            #expect(rest.map(\.id) == [4] && rest.first?.payload == "job" && rest.first?.size == 5)

            let due = UnixTime.now + .seconds(7_200)
            let id = try await queue.reschedule(1, to: .until(due))
            let moved = try #require(try await queue.message(id))
            #expect(moved.due == due && moved.subject == "jobs.a" && moved.payload == "job a")
            await expectError(.messageNotFound) { try await queue.reschedule(1, to: Self.hour) }
            await expectError(.messageNotFound) { try await queue.cancel(2) }
            #expect(try await queue.count() == 3)
            #expect(try await queue.topic.info().messages == 0)
        }
    }

    @Test func `another server gets no message that it would deliver early`() async throws {
        try await withClient(.nats) { client in
            let jobs = try await client.jetStream.makeTopic("jobs", replicas: 1)
            await expectError(.unsupported) {
                try await client.jetStream.publish("jobs.a", options: .init(delay: Self.hour))
            }
            #expect(try await jobs.info().messages == 0)
        }
    }
}
