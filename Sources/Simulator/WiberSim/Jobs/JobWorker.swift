import WiberBase
import WiberConsumer
import WiberJetStream

/// A worker of a job queue, which sometimes fails, is slow or dies.
final class JobWorker {
    /// The worker's behaviour in a phase of the run.
    enum Mode {
        case random
        /// It asks for no jobs.
        case paused
        /// It acknowledges every job, except for the first attempts of the failing tenants.
        case reliable
    }

    /// The start of the tenants whose jobs wait for longer than the run after their first attempt.
    static let failingPrefix = "failing"

    var mode = Mode.random
    private let checker: JobChecker
    private let consumer: PlannedConsumer
    private let session: NATSSession
    /// Sends requests about a job at the moments at which it changes.
    private let client: JobClient
    private var random: RandomSource
    /// The subscription of the last pull request, and the true time at which the worker gives it up.
    private var pull = (subscription: 0, deadline: UInt64(0))

    init(name: String, _ checker: JobChecker, _ client: JobClient, seed: UInt64) {
        self.checker = checker
        self.client = client
        random = RandomSource(seed: seed)
        session = NATSSession(name: name, seed: random.next())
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

    private func sendPull(_ world: World) {
        guard mode != .paused else { return }
        session.unsubscribe(pull.subscription, world)
        var request = PullRequest()
        request.batch = mode == .random ? random.draw(1...4) : 20
        request.expiry = random.draw(500_000_000...1_500_000_000)
        let isDoubtful = world.hasDeposedLeader(of: checker.queue.name, before: checker.last.term)
        let start = isDoubtful ? nil : world.now
        let inbox = session.newSubject()
        var remaining = request.batch
        pull.deadline = world.now + request.expiry + 500_000_000
        pull.subscription = session.subscribe(inbox, world) { [unowned self] message, world in
            if message.status == nil {
                take(message, pulledAt: start, world)
                remaining -= min(1, remaining)
                guard remaining == 0 else { return }
            }
            pull.deadline = 0
            if mode == .reliable, message.status ?? 408 == 408 { sendPull(world) }
        }
        session.publish(consumer.subject("MSG.NEXT"), request.json, reply: inbox, world)
    }

    private func take(_ message: NATSSession.Message, pulledAt start: UInt64?, _ world: World) {
        let isForm = JobForm.isReserved(message.subject.utf8)
        world.checker.require(!isForm, QueueForms.check, "a worker gets \(message.subject)")
        guard let delivery = consumer.delivery(of: message),
            let job = checker.attempts.delivered(delivery, pulledAt: start, world),
            message.subject == checker.queue.subject(job.tenant)
        else {
            let text = "\(message.reply ?? "") on \(message.subject) has no committed reservation"
            return world.checker.require(false, "committed deliveries", text)
        }
        guard mode == .random else {
            guard job.tenant.hasPrefix(Self.failingPrefix), delivery.count == 1 else {
                return acknowledge(delivery, of: job, world)
            }
            return fail(delivery, of: job, delay: 600_000_000_000, world)
        }
        if random.chance(perMille: 80) { client.cancel(job, world) }
        let longest = random.chance(perMille: 100) ? 2 * PlannedQueue.ackWait : 100_000_000
        world.after(random.draw(0...longest)) { [self] in answer(delivery, of: job, $0) }
    }

    private func answer(_ delivery: Delivery, of job: JobRecord, _ world: World) {
        // Every eighth job fails on each attempt.
        switch job.number % 8 == 7 ? 12 : random.draw(0...19) {
        case 0...11: acknowledge(delivery, of: job, world)
        case 12...15: fail(delivery, of: job, delay: nil, world)
        case 16: fail(delivery, of: job, delay: random.draw(1_000_000...3_000_000_000), world)
        case 17:
            job.willSend(.terminate, world)
            send("+TERM", delivery, world)
        case 18: send("+WPI", delivery, world)
        default: session.disconnect(world)
        }
        if job.mayDie(in: job.phase) || random.chance(perMille: 150) { client.watch(job, world) }
    }

    private func acknowledge(_ delivery: Delivery, of job: JobRecord, _ world: World) {
        job.willSend(.ack, world)
        send("+ACK", delivery, world)
    }

    private func fail(_ delivery: Delivery, of job: JobRecord, delay: UInt64?, _ world: World) {
        checker.attempts.willFail(delivery, delay: delay, world)
        let number = random.draw(0...3)
        let reason = number == 3 ? job.marker : "error \(number)"
        let plain = number == 0 ? "-NAK" : #"-NAK {"reason":"\#(reason)"}"#
        send(delay.map { #"-NAK {"delay":\#($0)}"# } ?? plain, delivery, world)
    }

    private func send(_ verdict: String, _ delivery: Delivery, _ world: World) {
        session.publish(consumer.ackSubject(of: delivery), Array(verdict.utf8), world)
    }
}
