import WiberBase
import WiberConsumer
import WiberJetStream

/// A NATS client that publishes to the queues of the SQS clients, and takes their jobs.
final class SQSNeighbor {
    private let session: NATSSession
    private let checker: SQSChecker
    private var random: RandomSource
    private var subscription = 0

    init(name: String, _ checker: SQSChecker, seed: UInt64) {
        self.checker = checker
        random = RandomSource(seed: seed)
        session = NATSSession(name: name, seed: random.next())
    }

    func act(_ world: World) {
        guard session.isOpen else { return session.connect(world) }
        guard let queue = random.pick(checker.queues), queue.exists else { return }
        switch random.draw(0...99) {
        case 0..<5: session.disconnect(world)
        case 5..<30:
            let message = queue.newMessage(from: nil)
            message.group = "nats"
            session.request("\(queue.name).nats", Array(message.body.utf8), world) { _, _ in }
        default: pull(from: queue, world)
        }
    }

    private func pull(from queue: SQSQueueChecker, _ world: World) {
        var request = PullRequest()
        request.batch = random.draw(1...2)
        request.expiry = 500_000_000
        let inbox = session.newSubject()
        let start = world.now
        session.drain(subscription, world)
        subscription = session.subscribe(inbox, world) { [unowned self] message, world in
            guard message.status == nil, let receipt = message.reply,
                let job = queue.delivered(
                    String(message.header("Wiber-Job-Id") ?? ""),
                    body: String(decoding: message.payload, as: UTF8.self),
                    since: start,
                    world
                )
            else { return }
            world.statistics.features.sqs.sharedJobs += 1
            answer(receipt, for: job, in: queue, world)
        }
        let subject = "$JS.API.CONSUMER.MSG.NEXT.\(queue.name).\(JobQueue.consumerName)"
        session.publish(subject, request.json, reply: inbox, world)
    }

    private func answer(
        _ receipt: String,
        for job: SQSQueueChecker.Job,
        in queue: SQSQueueChecker,
        _ world: World
    ) {
        guard random.chance(perMille: 600) else {
            return session.publish(receipt, JobAnswer.failed(delay: nil, error: "").payload, world)
        }
        job.mayBeDeleted = true
        session.request(receipt, JobAnswer.done(result: nil).payload, world) { reply, world in
            if !reply.isRefusal { queue.deleted(job, world) }
        }
    }
}
