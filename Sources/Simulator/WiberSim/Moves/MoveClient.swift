import WiberBase
import WiberConsumer
import WiberJSON
import WiberJetStream
import WiberMeta

/// The publisher, the worker and the operator of the ``MoveQueue``s of one cluster.
final class MoveClient {
    enum Mode: Equatable {
        /// Sends random requests.
        case busy
        /// Only removes the quotas, so that all moves must end by themselves.
        case waiting
        /// Terminates every job of one queue.
        case failing(MoveQueue)
        /// Also retries the dead jobs, and finishes every job.
        case draining
    }

    private static let millisecond: UInt64 = 1_000_000

    var mode = Mode.busy
    /// The requests that have yet to succeed before the queues exist.
    var creation: ArraySlice<QueuePlan.Request> = []
    /// The last refusal of such a request, or of an edit.
    private(set) var refusal = ""

    private unowned let world: World
    private let checker: MoveChecker
    /// The checker of the scenario `failover`, for which a finished job needs a result.
    private let failover: (checker: FailoverChecker, site: FailoverSite)?
    private let session: NATSSession
    private var random: RandomSource
    private var inboxes: [MoveQueue: String] = [:]
    private var jobCount = 0

    init(
        in world: World,
        _ checker: MoveChecker,
        failover: (checker: FailoverChecker, site: FailoverSite)? = nil,
        seed: UInt64
    ) {
        self.world = world
        self.checker = checker
        self.failover = failover
        random = RandomSource(seed: seed)
        session =
            failover == nil
            ? NATSSession(name: "mover", seed: random.next())
            : StandbyDrill.session("mover", random.next())
    }

    /// Starts to act, about 25 times a second.
    func live() {
        world.after(random.draw(1...80) * Self.millisecond) { [self] _ in
            act()
            live()
        }
    }

    private func act() {
        guard session.isOpen else { return connect() }
        guard creation.isEmpty else { return create() }
        guard let queue = random.pick(MoveQueue.allCases) else { return }
        switch mode {
        case .busy: if random.chance(perMille: 800) { work(on: queue) } else { operate(queue) }
        case .waiting: edit(queue, ["quota_messages": "none"])
        case .failing(let source): pull(from: source, count: 50)
        case .draining:
            guard let job = checker.log(of: queue, in: world).entries.first else { return }
            if job.form == .dead { retryAll(in: queue) }
            pull(from: queue, count: 50)
        }
    }

    private func connect() {
        session.connect(world)
        for queue in MoveQueue.allCases {
            let inbox = session.newSubject()
            inboxes[queue] = inbox
            session.subscribe(inbox, world) { [unowned self] message, _ in
                answer(message, from: queue)
            }
        }
    }

    private func create() {
        guard let request = creation.first else { return }
        let index = creation.startIndex
        send(request) { [unowned self] in
            if creation.startIndex == index { creation.removeFirst() }
        }
    }

    private func send(_ request: QueuePlan.Request, then: @escaping () -> Void = {}) {
        session.request("$JS.API.\(request.subject)", request.payload, world) {
            [unowned self] reply, _ in
            guard reply.isRefusal else { return then() }
            refusal = String(decoding: reply.payload, as: UTF8.self)
        }
    }

    // MARK: Jobs

    /// Lets most jobs die, and leaves them in the dead-letter queues for some seconds.
    private func work(on queue: MoveQueue) {
        if queue.isSource, random.chance(perMille: 700) { publish(to: queue) }
        if random.chance(perMille: queue.isSource ? 900 : 250) {
            pull(from: queue, count: random.draw(1...6))
        }
    }

    /// Publishes each number only once, so that any second copy is the server's.
    func publish(to queue: MoveQueue) {
        jobCount += 1
        let number = failover?.checker.newMessage(isDelayed: false) ?? jobCount
        checker.willPublish(number)
        let delay = random.chance(perMille: 100) ? ["Wiber-Delay: \(random.draw(50...900))ms"] : []
        let subject = "\(queue.name).k\(number % 5)"
        session.request(subject, Array("\(number)".utf8), headers: delay, world) {
            [failover] reply, _ in
            guard !reply.isRefusal, let failover else { return }
            failover.checker.didAcknowledge(number, at: failover.site)
        }
    }

    private func pull(from queue: MoveQueue, count: UInt64) {
        let subject = "$JS.API.CONSUMER.MSG.NEXT.\(queue.name).\(JobQueue.consumerName)"
        var request = PullRequest()
        request.batch = count
        request.isNoWait = true
        request.diesLate = count.isMultiple(of: 3)
        session.publish(subject, request.json, reply: inboxes[queue] ?? "", world)
    }

    private func answer(_ job: NATSSession.Message, from queue: MoveQueue) {
        guard job.status == nil, let receipt = job.reply else { return }
        guard let number = StandbyChecker.job(in: job.payload),
            job.subject == "\(queue.name).k\(number % 5)"
        else { return checker.fail("a worker of \(queue.name) gets a job on \(job.subject)") }
        if case .failing = mode { return session.publish(receipt, Array("+TERM".utf8), world) }
        switch mode == .draining ? 0 : random.draw(0...19) {
        case 0...4: finish(number, in: queue, receipt)
        case 5:
            // The job may have died of its timeout by then, and be on its way.
            world.after(random.draw(900...1_500) * Self.millisecond) { [self] _ in
                finish(number, in: queue, receipt)
            }
        case 6: break
        case 7...12: session.publish(receipt, Array("-NAK".utf8), world)
        default: session.publish(receipt, Array("+TERM".utf8), world)
        }
    }

    private func finish(_ number: Int, in queue: MoveQueue, _ receipt: String) {
        end(number, in: queue) { [unowned self] in session.publish(receipt, [], world) }
    }

    /// Sends a request that can end a job, after its result if the scenario needs one.
    private func end(_ number: Int, in queue: MoveQueue, with request: @escaping () -> Void) {
        let send = { [checker] in
            checker.willEnd(number, in: queue)
            request()
        }
        guard failover != nil else { return send() }
        session.request("results", Array("\(number)".utf8), world) { reply, _ in
            if !reply.isRefusal { send() }
        }
    }

    // MARK: Operations

    private func operate(_ queue: MoveQueue) {
        switch random.draw(0...99) {
        case 0...17: startTask(in: queue == .parked ? .parked : .failed)
        case 18...27: call("QUEUE.MOVE.CANCEL.\(queue == .parked ? queue : .failed)", [])
        case 28...30: call("QUEUE.MOVE.LIST.\(queue.name)", [])
        case 31...42: retryAll(in: queue)
        case 43...52: if let job = deadJob(in: queue) { retry(job, in: queue) }
        case 53...57: if let job = deadJob(in: queue) { cancel(job, in: queue) }
        case 58...69: edit(queue, ["quota_messages": "\(random.draw(1...3))"])
        case 70...87: edit(queue, ["quota_messages": "none"])
        case 88...96: edit(queue, ["dead_queue": random.pick(queue.deadQueues) ?? "none"])
        default: session.disconnect(world)
        }
    }

    private func call(_ endpoint: String, _ payload: [UInt8]) {
        session.request("$JS.API.\(endpoint)", payload, world) { _, _ in }
    }

    private func startTask(in queue: MoveQueue) {
        var request = MoveRequest()
        if random.chance(perMille: 400) {
            let others = MoveQueue.allCases.filter { $0 != queue }
            request.destination = ByteString(random.pick(others)?.name ?? "")
        }
        request.rate = random.pick([0, 0, 10, 100]) ?? 0
        call("QUEUE.MOVE.START.\(queue.name)", MoveRequest.table.encode(request))
    }

    private func retryAll(in queue: MoveQueue) {
        call("JOB.RETRY.\(queue.name)", Array(#"{"state":"dead"}"#.utf8))
    }

    /// Chooses a dead job, which is often neither the first nor the last of those that are moving.
    private func deadJob(in queue: MoveQueue) -> QueueLog.Entry? {
        random.pick(checker.log(of: queue, in: world).entries.filter { $0.form == .dead })
    }

    private func scope(of job: QueueLog.Entry, in queue: MoveQueue) -> String {
        let hasKey = queue.record(in: world)?.configuration.intended.stream.queue?.keyToken != 0
        return hasKey ? "\(queue.name).k\(job.number % 5)" : queue.name
    }

    private func retry(_ job: QueueLog.Entry, in queue: MoveQueue) {
        call("JOB.RETRY.\(scope(of: job, in: queue))", Array(#"{"id":"\#(job.id)"}"#.utf8))
    }

    private func cancel(_ job: QueueLog.Entry, in queue: MoveQueue) {
        end(job.number, in: queue) { [unowned self] in
            let subject = "$JS.API.JOB.CANCEL.\(scope(of: job, in: queue))"
            checker.willCancel(job.number, in: queue)
            session.request(subject, Array(#"{"id":"\#(job.id)"}"#.utf8), world) {
                [checker] reply, _ in
                let status = reply.isRefusal ? nil : try? JobStatus.table.decode(reply.payload)
                if !reply.isRefusal { checker.didAnswerCancel(job.number, in: queue) }
                if status?.state == .canceled { checker.didCancel(job) }
            }
        }
    }

    /// Changes the committed settings, unless they already have these values.
    private func edit(_ queue: MoveQueue, _ settings: [String: String]) {
        guard let topic = queue.record(in: world)?.configuration, !topic.isInert else { return }
        let old = QueuePlan(topic: topic, consumer: JSONObject())
        var new = old
        do throws(QueuePlan.Invalid) {
            try new.change(settings)
        } catch {
            preconditionFailure("the settings are invalid: \(error)")
        }
        for request in new.updates(from: old) where request.endpoint == .streamUpdate {
            send(request)
        }
    }
}
