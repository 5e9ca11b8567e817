import Testing
import WiberClient

@Suite("The jobs of a queue")
struct JobTests {
    /// Creates a queue as `wiber queue add mail --key subject:2 --retry 1h` does.
    static func makeQueue(_ jetStream: JetStream, replicas: Int = 1) async throws -> Queue {
        let topic: Payload = """
            {"name":"mail","subjects":["mail.>"],"retention":"workqueue","discard":"new",
            "num_replicas":\(replicas),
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
            #expect(try await second.extend() == .canceled)
            #expect(try await second.nak(confirmed: true) == .canceled)
            try await eventually("The job's end") { try await job.status().state == .canceled }

            for key in ["", "*", ">", "acme.x", "a b"] {
                await expectError(.invalidArgument) { try queue.job(id, key: key) }
                await expectError(.invalidArgument) {
                    try await queue.cancelJobs(in: nil, key: key)
                }
            }
            #expect(try await job.message() == nil)
            try await changeDelayedJobs(in: queue, client.jetStream)
            try await addUniqueJobs(to: queue, client.jetStream)
            try await answerOneJob(in: queue, client.jetStream)
            try await refuseFeaturesOfQueues(client.jetStream)
        }
    }

    private func addUniqueJobs(to queue: Queue, _ jetStream: JetStream) async throws {
        func add() async throws -> PublishReceipt {
            try await jetStream.publish("mail.once.sync", "x", options: .init(uniqueID: "user-7"))
        }
        for _ in 0..<2 {
            let receipt = try await add()
            #expect(receipt.jobID == "user-7" && !receipt.isDuplicate)
            #expect(try await add().isDuplicate)
            #expect(try await queue.job("user-7", key: "once").cancel().state == .canceled)
        }
    }

    private func answerOneJob(in queue: Queue, _ jetStream: JetStream) async throws {
        let workers = try await queue.workers()
        let job = try queue.job(await jetStream.publish("mail.acme.send", "x").jobID, key: "acme")
        let wait = Duration.seconds(30)
        let first = try #require(try await workers.next(within: wait, id: "pull-1"))
        let repeated = try await workers.fetch(2, within: .seconds(1), id: "pull-1")
        #expect(repeated.map(\.jobID) == [job.id] && repeated.map(\.deliveryCount) == [1])
        #expect(try await first.release() == .applied)

        let second = try #require(try await workers.next(within: wait, lease: .seconds(3_600)))
        #expect(second.deliveryCount == 2 && second.attempt == 1)
        let status = try await job.status()
        #expect(status.releases == 1)
        let start = try #require(status.stored).nanoseconds
        #expect(try #require(status.next).nanoseconds > start + 3_000_000_000_000)
        #expect(try await first.term(confirmed: true) == .stale)
        #expect(try await second.extend(lease: wait, progress: ["percent": 40]) == .applied)
        #expect(try await job.status().progress == #"{"percent":40}"#)
        await expectError(.refused) { try await second.extend(lease: .seconds(13 * 3_600)) }
        #expect(try await second.nak(after: .zero, confirmed: true) == .applied)

        let third = try await workers.take()
        #expect(third.attempt == 2)
        let tooLarge = String(repeating: "x", count: JobWorker.resultBytesMax)
        await expectError(.refused) { try await third.ack(result: tooLarge) }
        #expect(try await job.status(waitingUpTo: .milliseconds(100)).state == .running)
        async let end = job.status(waitingUpTo: wait)
        #expect(try await third.ack(result: ["sent": ["a\",}": true]]) == .applied)
        let done = try await end
        #expect(done.state == .done && done.attempts == 2 && done.releases == 1)
        #expect(done.result == #"{"sent":{"a\",}":true}}"#)
    }

    private func refuseFeaturesOfQueues(_ jetStream: JetStream) async throws {
        let consumer = try await jetStream.createTopic("plain").createConsumer("workers")
        try await jetStream.publish("plain", "x")
        await expectError(.unsupported) { try await consumer.next(lease: .seconds(1)) }
        await expectError(.unsupported) { try await consumer.next(id: "pull-1") }
        let message = try await consumer.take()
        await expectError(.unsupported) { try await message.release() }
        await expectError(.unsupported) { try await message.extend() }
        await expectError(.unsupported) { try await message.ack(result: 1) }
        #expect(try await message.ack(confirmed: true) == nil)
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

        let dated = PublishOptions(delay: later.delay, expires: .after(.seconds(7_200)))
        let id = try await jetStream.publish("mail.acme.send", "x", options: dated).jobID
        #expect(try await queue.job(id, key: "acme").message()?.headers["Wiber-Expires"] != nil)
        #expect(try await queue.job(id, key: "acme").cancel().state == .canceled)
    }
}
