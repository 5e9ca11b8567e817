import WiberBase
import WiberConsumer
import WiberJetStream

/// A worker of a job queue, which sometimes fails, is slow, repeats itself or dies.
final class JobWorker {
    /// The worker's behaviour in a phase of the run.
    enum Mode {
        case random
        /// It asks for no jobs.
        case paused
        /// It acknowledges every job, except for the first attempts of the failing tenants.
        case reliable
    }

    /// The tenant of whose jobs a reliable worker terminates three in four.
    static let doomedTenant = "doomed"

    /// A delivery, and the subject for its answers.
    private struct Receipt {
        let subject: String
        let delivery: DeliveryRecord

        /// Whether the job would block its key for too long if the worker abandoned it.
        var hasLongLease: Bool { delivery.pull?.hasLongLease == true }
    }

    /// The start of the tenants whose jobs wait for longer than the run after their first attempt.
    static let failingPrefix = "failing"

    var mode = Mode.random
    private let checker: JobChecker
    private let consumer: PlannedConsumer
    private let session: NATSSession
    /// A connection that the worker has given up, usually to another node.
    private let oldSession: NATSSession
    /// Sends requests about a job at the moments at which it changes.
    private let client: JobClient
    private var random: RandomSource
    /// The subscription of the last pull request, and the true time at which the worker gives it up.
    private var pull = (subscription: 0, deadline: UInt64(0))
    private var pullCount = 0

    init(name: String, _ checker: JobChecker, _ client: JobClient, seed: UInt64) {
        self.checker = checker
        self.client = client
        random = RandomSource(seed: seed)
        session = NATSSession(name: name, seed: random.next())
        oldSession = NATSSession(name: "\(name)-old", seed: random.next())
        var settings = ConsumerConfiguration()
        settings.name = JobQueue.consumerName
        consumer = PlannedConsumer(settings, topic: checker.queue.name)
    }

    /// Connects and asks for jobs if necessary, and schedules the next look.
    func live(_ world: World) {
        if !session.isOpen {
            session.connect(world)
            pull.deadline = 0
        }
        if pull.deadline < world.now { sendPull(world) }
        world.after(random.draw(50_000_000...300_000_000)) { [self] in live($0) }
    }

    private var deliveries: DeliveryChecker { checker.attempts.deliveries }

    // MARK: Pulls

    private func sendPull(_ world: World) {
        guard mode != .paused else { return }
        var request = PullRequest()
        request.batch = mode == .random ? random.draw(1...4) : 20
        request.expiry = random.draw(500_000_000...1_500_000_000)
        guard mode == .random else { return send(JobPull(request, on: session.link), world) }

        request.diesLate = random.chance(perMille: 200)
        let givesUp = random.chance(perMille: 200)
        // Only a long lease shows that a job was lost, so some seeds have few others.
        if random.chance(perMille: givesUp || world.settings.seed % 3 == 2 ? 600 : 150) {
            request.lease = deliveries.leases.nextLongLease
        } else if random.chance(perMille: 300) {
            request.lease = drawLease()
        }
        if random.chance(perMille: 150) {
            request.isNoWait = true
            request.expiry = 0
        }
        pullCount += 1
        if random.chance(perMille: 300) { request.id = ByteString("\(session.name)-\(pullCount)") }
        let new = JobPull(request, on: session.link)
        deliveries.leases.willSend(new)
        send(new, world)
        if givesUp { giveUp(pull.subscription, world) }
        guard !request.id.isEmpty else { return }
        if random.chance(perMille: 400) {
            world.after(drawSpan()) { [self] in sendLateCopy(of: new, $0) }
        }
        guard random.chance(perMille: 600) else { return }
        world.after(random.draw(1_000_000...400_000_000)) { [self] world in
            guard mode == .random else { return }
            if random.chance(perMille: 200) { session.disconnect(world) }
            if !session.isOpen { session.connect(world) }
            send(new, world)
        }
    }

    /// Sends a copy of a pull for which nobody waits, as a network does that has held it up.
    private func sendLateCopy(of pull: JobPull, _ world: World) {
        guard mode == .random else { return }
        if !oldSession.isOpen { oldSession.connect(world) }
        pull.sendCount += 1
        let inbox = oldSession.newSubject()
        // With a subscriber, the job gets as far as the worker's node.
        let subscription =
            random.chance(perMille: 500) ? oldSession.subscribe(inbox, world) { _, _ in } : nil
        oldSession.publish(consumer.subject("MSG.NEXT"), pull.request.json, reply: inbox, world)
        if let subscription { oldSession.drain(subscription, world) }
    }

    /// Returns 0 or a few seconds, in nanoseconds.
    private func drawLease() -> UInt64 {
        random.chance(perMille: 150) ? 0 : random.draw(300...4_000) * 1_000_000
    }

    /// Stops listening at about the time at which a ready job is on its way.
    private func giveUp(_ subscription: Int, _ world: World) {
        let span =
            2 * world.settings.disk.job.upperBound + 4 * world.settings.network.delay.upperBound
        world.after(random.draw(0...span)) { [self] world in
            guard pull.subscription == subscription else { return }
            pull.deadline = 0
            guard random.chance(perMille: 300) else { return session.drain(subscription, world) }
            session.disconnect(world)
        }
    }

    private func send(_ new: JobPull, _ world: World) {
        session.drain(pull.subscription, world)
        new.sendCount += 1
        let isDoubtful = world.hasDeposedLeader(of: checker.queue.name, before: checker.last.term)
        let sentAt = world.now
        let inbox = session.newSubject()
        var remaining = new.request.batch
        var subscription = 0
        subscription = session.subscribe(inbox, world) { [unowned self] message, world in
            if message.status == nil, let delivery = take(message, for: new, sentAt: sentAt, world)
            {
                let start = isDoubtful || new.isRepeated ? nil : sentAt
                checker.attempts.delivered(delivery, pulledAt: start, world)
                work(on: Receipt(subject: message.reply ?? "", delivery: delivery), world)
                remaining -= min(1, remaining)
                guard remaining == 0 else { return }
            }
            guard pull.subscription == subscription else { return }
            pull.deadline = 0
            if mode == .reliable, message.status ?? 408 == 408 { sendPull(world) }
        }
        pull = (subscription, world.now + new.request.expiry + 500_000_000)
        session.publish(consumer.subject("MSG.NEXT"), new.request.json, reply: inbox, world)
    }

    /// Checks a job, and returns its delivery if the log has reserved it.
    private func take(
        _ message: NATSSession.Message,
        for pull: JobPull,
        sentAt: UInt64,
        _ world: World
    ) -> DeliveryRecord? {
        let isForm = JobForm.isReserved(message.subject.utf8)
        world.checker.require(!isForm, QueueForms.check, "a worker gets \(message.subject)")
        guard let delivery = consumer.delivery(of: message).flatMap({ deliveries[$0] }),
            message.subject == checker.queue.subject(delivery.job.tenant)
        else {
            let text = "\(message.reply ?? "") on \(message.subject) has no committed reservation"
            world.checker.require(false, "committed deliveries", text)
            return nil
        }
        let text =
            "\(session.name) gets delivery \(delivery.count) for \(pull.lease / 1_000_000) ms"
        delivery.job.note("\(text), as pulled at \(sentAt / 1_000_000) ms", world)
        deliveries.arrived(delivery, as: message, for: pull, sentAt: sentAt, world)
        return delivery
    }

    // MARK: Answers

    private func work(on receipt: Receipt, _ world: World) {
        let delivery = receipt.delivery
        guard mode == .random else {
            let isDoomed = delivery.job.tenant == Self.doomedTenant && !delivery.job.wasDead
            guard !isDoomed || delivery.job.number % 4 == 3 else {
                return send(.terminate(error: ""), receipt, world)
            }
            let fails = delivery.job.tenant.hasPrefix(Self.failingPrefix) && delivery.attempt == 1
            let failure = JobAnswer.failed(delay: 600_000_000_000, error: "")
            return send(fails ? failure : .done(result: nil), receipt, world)
        }
        // The job of a repeated pull is already being worked on.
        guard delivery.requests.count(where: { $0.answer == nil }) == 1 else { return }
        if random.chance(perMille: 80) { client.cancel(delivery.job, world) }
        if delivery.job.number % (delivery.job.isShared ? 4 : 16) == 3, !receipt.hasLongLease {
            // This job succeeds only after its last lease has ended.
            guard delivery.attempt == PlannedQueue.attemptsMax else { return }
            let wait = (delivery.pull?.lease ?? 0) + drawSpan()
            return world.after(wait) { [self] in send(.done(result: nil), receipt, $0) }
        }
        let isSlow = random.chance(perMille: delivery.pull?.request.id.isEmpty == true ? 100 : 400)
        let wait = random.draw(0...(isSlow ? 2 * PlannedQueue.ackWait : 100_000_000))
        world.after(wait) { [self] in answer(receipt, $0) }
    }

    /// Returns a time that is about as long as a commit, or else up to two seconds.
    private func drawSpan() -> UInt64 {
        random.draw(0...(random.chance(perMille: 500) ? 50_000_000 : 2_000_000_000))
    }

    private func answer(_ receipt: Receipt, _ world: World) {
        let job = receipt.delivery.job
        if job.mayDie(in: job.phase) || random.chance(perMille: 150) { client.watch(job, world) }
        if !receipt.hasLongLease, random.chance(perMille: 30) { return session.disconnect(world) }
        let answer = drawAnswer(for: job)
        send(answer, receipt, world)
        if case .extend = answer {
            guard receipt.hasLongLease || random.chance(perMille: 700) else { return }
            return world.after(drawSpan()) { [self] in self.answer(receipt, $0) }
        }
        if random.chance(perMille: 150) {
            world.after(drawSpan()) { [self] in send(answer, receipt, $0) }
        }
        guard random.chance(perMille: 150) else { return }
        let other = drawAnswer(for: job)
        world.after(drawSpan()) { [self] in send(other, receipt, $0) }
    }

    private func drawAnswer(for job: JobRecord) -> JobAnswer {
        let error = random.pick(["", "error 1", "error\n2", job.marker]) ?? ""
        let delay =
            random.chance(perMille: 400) ? 0 : random.draw(1_000_000...3_000_000_000) as UInt64
        // Every eighth job fails on each attempt.
        return switch job.number % 8 == 7 ? 12 : random.draw(0...24) {
        case 0...11: .done(result: nil)
        case 12...15: .failed(delay: nil, error: error)
        case 16: .failed(delay: delay, error: error)
        case 17: .terminate(error: "")
        case 18...20: .release(delay: delay)
        case 21: .extend(lease: nil, progress: nil)
        default: .extend(lease: drawLease(), progress: nil)
        }
    }

    /// Sends an answer, and repeats it until there is an outcome if the lease is long.
    private func send(_ plain: JobAnswer, _ receipt: Receipt, _ world: World) {
        let job = receipt.delivery.job
        let answer: JobAnswer =
            if case .done = plain {
                .done(
                    result: job.results.result(of: job, delivery: receipt.delivery.count)
                        .map(JobOutput.json)
                )
            } else { plain }
        if !session.isOpen {
            session.connect(world)
            pull.deadline = 0
        }
        let replies = AnswerChecker(willSend: answer, for: receipt.delivery, world)
        guard receipt.hasLongLease || random.chance(perMille: 800) else {
            return session.publish(receipt.subject, answer.payload, world)
        }
        session.request(receipt.subject, answer.payload, world) { [unowned self] reply, world in
            guard !reply.isRefusal else { return }
            guard !reply.payload.isEmpty, let outcome = try? AnswerOutcome(payload: reply.payload)
            else { return world.checker.require(false, "reply", "\(reply) is not an outcome") }
            replies.replied(outcome, world)
            deliveries.check(receipt.delivery, world)
            if case .done(.some) = answer { client.askForStatus(of: job, world) }
        }
        guard receipt.hasLongLease else { return }
        world.after(PlannedQueue.ackWait) { [self] world in
            guard replies.request.outcome == nil, receipt.delivery.isRunning else { return }
            send(answer, receipt, world)
        }
    }
}
