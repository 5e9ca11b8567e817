import WiberBase
import WiberConsumer
import WiberJetStream

/// A worker of the ``WorkflowQueue``, which adds jobs, succeeds, fails, is late or dies.
final class WorkflowWorker {
    /// A job that the worker has got.
    private struct Attempt {
        let receipt: String
        let delivery: Delivery
        /// The job if it has a workflow, and otherwise its lease if that is checked.
        let job: PlannedWorkflow.Job?
        let lease: ReplacementChecker.Lease?
    }

    private static let millisecond: UInt64 = 1_000_000

    /// Whether every new job succeeds at once.
    var isReliable: Bool = false

    private let connection: WorkflowConnection
    private let checker: WorkflowChecker
    private let publisher: WorkflowPublisher
    private let consumer: PlannedConsumer
    private var random: RandomSource

    init(in world: World, _ checker: WorkflowChecker, _ publisher: WorkflowPublisher, seed: UInt64)
    {
        self.checker = checker
        self.publisher = publisher
        random = RandomSource(seed: seed)
        connection = WorkflowConnection("flows-worker", in: world, seed: random.next())
        var settings = ConsumerConfiguration()
        settings.name = JobQueue.consumerName
        consumer = PlannedConsumer(settings, topic: WorkflowQueue.name)
    }

    private var world: World { connection.world }
    private var session: NATSSession { connection.session }

    /// Asks for jobs, with an inbox that tells when a lease has begun at the earliest.
    func pull() {
        connection.open()
        var request = PullRequest()
        request.batch = isReliable ? 50 : random.draw(1...6)
        request.expiry = random.draw(50...300) * Self.millisecond
        let (inbox, start): (String, UInt64) = (session.newSubject(), world.now)
        let own: Int = session.subscribe(inbox, world) { [unowned self] message, _ in
            if message.status == nil { take(message, pulledAt: start) }
        }
        world.after(request.expiry + 500 * Self.millisecond) { [self] in
            session.unsubscribe(own, $0)
        }
        session.publish(consumer.subject("MSG.NEXT"), request.json, reply: inbox, world)
    }

    private func take(_ message: NATSSession.Message, pulledAt start: UInt64) {
        guard let receipt = message.reply, let delivery = consumer.delivery(of: message) else {
            return checker.fail("a job on \(message.subject) has no receipt")
        }
        guard let stored = checker.delivered(message, as: delivery) else { return }
        let attempt = Attempt(
            receipt: receipt,
            delivery: delivery,
            job: checker.planner[stored.id],
            lease: checker.replacements?.delivered(stored, pulledAt: start)
        )
        guard !isReliable else { return succeed(attempt) }
        // A replacing job runs for longer, so that publishes find it running.
        let longest: UInt64 = attempt.job == nil ? 600 : 60
        world.after(random.draw(0...longest) * Self.millisecond) { [self] _ in work(on: attempt) }
    }

    private func work(on attempt: Attempt) {
        switch random.draw(0...99) {
        case 0...71: succeed(attempt)
        case 72...74:
            // The job may be dead by then, or another attempt may have begun.
            world.after(random.draw(900...2_500) * Self.millisecond) { [self] _ in succeed(attempt)
            }
        case 75...86: send(.failed(delay: nil, error: "failed"), attempt)
        case 87...92: send(.terminate(error: "hopeless"), attempt)
        case 93...95: send(.release(delay: 0), attempt)
        case 96: session.disconnect(world)
        default: break
        }
    }

    /// Adds the jobs of a fan-out first, and lets the lease end if such a request gets no reply.
    private func succeed(_ attempt: Attempt, after batchCount: Int = 0) {
        guard let job = attempt.job else { return send(.done(result: nil), attempt) }
        if let batch = job.fanOut.dropFirst(batchCount).first {
            return publisher.add(batch) { [unowned self] in
                checker.counts.fanOuts += 1
                succeed(attempt, after: batchCount + 1)
            }
        }
        job.hasSucceeded = true
        guard job.step != 20 else { return send(.done(result: nil), attempt) }
        let (sequence, count): (Sequence, UInt64) = (
            attempt.delivery.sequence, attempt.delivery.count
        )
        let result = Array(#"{"of":"\#(job.id)","at":\#(sequence),"delivery":\#(count)}"#.utf8)
        job.results.insert(result)
        send(.done(result: .json(result)), attempt)
    }

    private func send(_ answer: JobAnswer, _ attempt: Attempt) {
        if let lease = attempt.lease { checker.replacements?.willAnswer(lease, with: answer) }
        let payload: [UInt8] = answer.payload
        if let job = attempt.job {
            let text: String = String(decoding: payload, as: UTF8.self)
            job.workflow.note("\(job.id) from \(attempt.delivery.sequence) gets '\(text)'", world)
        }
        connection.open()
        session.publish(attempt.receipt, payload, world)
    }
}
