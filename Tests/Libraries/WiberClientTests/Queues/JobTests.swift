import Testing
import WiberClient

@Suite("The jobs of a queue")
struct JobTests {
    /// Creates a queue as `wiber queue add mail --key subject:2 --retry 1h` does.
    private static func makeQueue(_ jetStream: JetStream) async throws -> Queue {
        let topic: Payload = """
            {"name":"mail","subjects":["mail.>"],"retention":"workqueue","discard":"new",
            "metadata":{"wiber.queue":"jobs","wiber.queue.key":"subject:2"}}
            """
        let consumer: Payload = """
            {"stream_name":"mail","config":{"durable_name":"workers","ack_policy":"explicit",
            "max_deliver":20,
            "metadata":{"wiber.key":"subject:2","wiber.retry":"1h","wiber.dlq":"mail"}}}
            """
        try await jetStream.request("STREAM.CREATE.mail", topic, isRepeatable: true)
        try await jetStream.request("CONSUMER.CREATE.mail.workers", consumer, isRepeatable: true)
        return try jetStream.queue("mail")
    }

    @Test func `a job is found, retried and canceled by its ID`() async throws {
        try await withClient(.wiber) { client in
            let queue = try await Self.makeQueue(client.jetStream)
            let workers = try await queue.workers()
            let receipt = try await client.jetStream.publish("mail.acme.send", "hello")
            let id = receipt.jobID
            let job = try queue.job(id, key: "acme")
            #expect(try await queue.job(id, key: "initech").cancel().state == .unknown)

            let first = try await workers.take()
            #expect(first.jobID == id)
            try await first.nak(reason: "no \"route\"\n", confirmed: true)
            let status = try await job.status()
            #expect(status.state == .retrying)
            #expect(status.attempts == 1)
            #expect(status.lastError == "no \"route\"\n")
            #expect(status.next != nil)

            try await job.retry()
            let second = try await workers.take()
            await expectError(.refused) { try await job.retry() }
            #expect(try await job.cancel().state == .canceling)
            try await second.nak(confirmed: true)
            try await eventually("The job's end") { try await job.status().state == .canceled }

            for key in ["", "*", ">", "acme.x", "a b"] {
                await expectError(.invalidArgument) { try queue.job(id, key: key) }
                await expectError(.invalidArgument) {
                    try await queue.cancelJobs(in: nil, key: key)
                }
            }
            #expect(try await job.message() == nil)
            try await changeDelayedJobs(in: queue, client.jetStream)
        }
    }

    private func changeDelayedJobs(in queue: Queue, _ jetStream: JetStream) async throws {
        let later = PublishOptions(delay: .after(.seconds(3_600)))
        let receipt = try await jetStream.publish("mail.acme.send", "later", options: later)
        #expect(receipt.topic == "mail")
        let job = try queue.job(receipt.jobID, key: "acme")
        let message = try #require(try await job.message())
        #expect(message.subject == "mail.acme.send" && message.payload.text == "later")
        let due = try #require(try await job.status().next)
        #expect(try #require(try await job.reschedule(to: .after(.seconds(7_200))).next) > due)
        await expectError(.unsupported) { try await jetStream.topic("mail").delayed.count() }

        for _ in 1...2 { try await jetStream.publish("mail.hooli.send", "x", options: later) }
        #expect(try await queue.retryJobs(in: .delayed, key: "hooli").changed == 2)
        #expect(try await queue.cancelJobs(in: nil, key: "hooli").changed == 2)
        #expect(try await job.erase().state == .canceled)
        #expect(try await job.message() == nil)
    }
}
