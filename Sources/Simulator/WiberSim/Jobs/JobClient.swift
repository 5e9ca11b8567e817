import WiberBase
import WiberJSON
import WiberJetStream

/// The tenants and the operator of one job queue, who share a connection.
final class JobClient {
    /// The requests for many jobs, and the states that they select; `nil` stands for `all`.
    private static let bulkRequests: [(JobRecord.Request, JobState?)] = [
        (.cancel, nil), (.cancel, .delayed), (.cancel, .dead), (.cancel, .waiting),
        (.retry, nil), (.retry, .delayed), (.retry, .dead), (.retry, .retrying),
    ]

    let checker: JobChecker
    /// The last request that was refused, for the text of a violation.
    private(set) var refusal = "none"
    private let session: NATSSession
    private var random: RandomSource
    /// The number of IDs that each key has used, so that all keys use the same ones.
    private var idCounts: [String: Int] = [:]

    init(_ checker: JobChecker, seed: UInt64) {
        self.checker = checker
        random = RandomSource(seed: seed)
        session = NATSSession(name: "j\(checker.queue.name)", seed: random.next())
    }

    private var queue: PlannedQueue { checker.queue }

    /// Sends random requests until the faults are over.
    func live(_ world: World) {
        guard !world.areFaultsOver else { return }
        world.after(random.draw(1_000_000...250_000_000)) { [self] in live($0) }
        let tenant = random.pick(PlannedQueue.tenants) ?? ""
        let prefersStored = random.chance(perMille: 600)
        let known = checker.jobs.filter {
            !$0.id.isEmpty && !$0.isShared && ($0.isStored || !prefersStored)
        }
        guard let job = random.pick(known) else { return publishAny(for: tenant, world) }
        switch random.draw(0...114) {
        case 0...44: publishAny(for: tenant, world)
        case 45...52: cancel(job, world)
        case 53...57: retry(job, world)
        case 58...60: retry(known.last { $0.phase == .dead } ?? job, world)
        case 61...68: list(tenant, world)
        case 69...71 where queue.hasKey: purge(PlannedQueue.purgedTenant, world)
        case 72...75 where queue.hasKey:
            set(PlannedQueue.tenants[0], isPaused: random.chance(perMille: 350), world) {}
        case 76...80: listSchedules(world) {}
        case 81...82: askForStatus(of: newJob(for: tenant, world), world)
        case 83...84: session.disconnect(world)
        case 85...90: reschedule(job, world)
        case 91: reschedule(known.last { $0.phase == .dead } ?? job, world)
        case 92...95: get(job, world)
        // Erasures keep the log short, so half of the seeds have none.
        case 96 where world.settings.seed.isMultiple(of: 2): erase(job, world)
        case 97...99 where queue.hasKey:
            let (request, state) = random.pick(Self.bulkRequests) ?? (.cancel, nil)
            sendForMany(request, state, of: PlannedQueue.bulkTenant, world) {}
        case 100...102: count(world) { _ in }
        default: askForStatus(of: job, world)
        }
    }

    // MARK: Publishing

    /// Records a job with the next ID of its key.
    func newJob(for tenant: String, _ world: World) -> JobRecord {
        let key = queue.hasKey ? tenant : ""
        idCounts[key, default: 0] += 1
        return checker.add(tenant: tenant, id: "j\(idCounts[key] ?? 0)", world)
    }

    private func publishAny(for tenant: String, _ world: World) {
        let hasID = random.chance(perMille: 850)
        let job = hasID ? newJob(for: tenant, world) : checker.add(tenant: tenant, id: "", world)
        let delay = random.chance(perMille: 350) ? drawDelay() : 0
        job.notBefore = world.now + delay
        if random.chance(perMille: 150) { job.ownDeadline = world.now + drawDelay() }
        publish(job, delay: delay, world)
        if delay > 0 { world.after(delay) { [self] in watch(job, $0) } }
        guard hasID, random.chance(perMille: 200) else { return }
        world.after(random.draw(0...5_000_000_000)) { [self] world in
            if !world.areFaultsOver { publish(job, delay: delay, world) }
        }
    }

    /// Returns a delay of whole milliseconds, in nanoseconds.
    private func drawDelay() -> UInt64 {
        random.draw(1...PlannedQueue.delayMax / 1_000_000) * 1_000_000
    }

    /// Publishes a job, with a delay in nanoseconds.
    func publish(_ job: JobRecord, delay: UInt64 = 0, _ world: World) {
        var headers = job.id.isEmpty ? [] : ["Nats-Msg-Id: \(job.id)"]
        if delay > 0 { headers.append("Wiber-Delay: \(delay / 1_000_000)ms") }
        if let deadline = job.ownDeadline {
            headers.append("Wiber-Expires: \(Timestamp(MachineClock.epoch + deadline).rfc3339)")
        }
        job.note("a client publishes it with \(headers)", world)
        let replies = JobReplyChecker(start: world.now)
        send(queue.subject(job.tenant), job.payload, headers: headers, world) {
            replies.published(job, $1)
        }
    }

    // MARK: One job

    /// Asks several times for a job that is about to move or end, and sometimes changes it.
    func watch(_ job: JobRecord, _ world: World) {
        guard !job.isShared else { return }
        let span =
            3 * (world.settings.disk.job.upperBound + world.settings.network.delay.upperBound)
        for _ in 0..<3 {
            world.after(random.draw(0...span)) { [self] world in
                guard !world.areFaultsOver, !job.id.isEmpty else { return }
                switch random.draw(0...24) {
                case 0: cancel(job, world)
                case 1: reschedule(job, world)
                case 2...5: get(job, world)
                case 6...10: awaitEnd(of: job, world)
                default: askForStatus(of: job, world)
                }
            }
        }
    }

    func askForStatus(of job: JobRecord, _ world: World) {
        guard !job.isShared else { return }
        let replies = JobReplyChecker(start: world.now)
        ask("INFO", job, world) { replies.reported($0, of: job, $1) }
    }

    private func awaitEnd(of job: JobRecord, _ world: World) {
        let replies = JobReplyChecker(start: world.now)
        var request = JobRequest()
        request.id = job.id
        request.wait = random.draw(1...4) * 1_000_000_000
        let endpoint = "JOB.INFO.\(queue.scope(of: job.tenant))"
        call(endpoint, JobRequest.table.encode(request), JobStatus.table, world) {
            [request] status, world in
            replies.reported(status, of: job, world)
            // A machine's clock can run fast.
            let hasWaited = status.state.isFinal || world.now - replies.start >= request.wait / 2
            job.require(hasWaited, JobReplyChecker.statusCheck, "ends a wait early", world)
        }
    }

    func cancel(_ job: JobRecord, _ world: World) {
        guard !job.isShared else { return changeShared(job, .cancel, world) }
        let replies = JobReplyChecker(start: world.now)
        job.willSend(.cancel, world)
        ask("CANCEL", job, world) { replies.canceled(job, $0, $1) }
    }

    func retry(_ job: JobRecord, _ world: World) {
        guard !job.isShared else { return changeShared(job, .retry, world) }
        let replies = JobReplyChecker(start: world.now)
        job.willSend(.retry, world)
        ask("RETRY", job, world) { replies.reported($0, of: job, $1) }
    }

    /// Reaches a dead job whose ID others share, together with all dead jobs of its tenant.
    private func changeShared(_ job: JobRecord, _ request: JobRecord.Request, _ world: World) {
        guard world.areFaultsOver, job.phase == .dead else { return }
        sendForMany(request, .dead, of: job.tenant, world) {}
    }

    private func reschedule(_ job: JobRecord, _ world: World) {
        let (replies, delay) = (JobReplyChecker(start: world.now), drawDelay())
        job.willSend(.reschedule, world)
        job.rescheduledFor = min(job.rescheduledFor, world.now + delay)
        ask("RESCHEDULE", job, delay: "\(delay / 1_000_000)ms", world) {
            replies.reported($0, of: job, $1)
        }
    }

    private func erase(_ job: JobRecord, _ world: World) {
        let replies = JobReplyChecker(start: world.now)
        let wasPublished = job.phase != .absent
        job.willSend(.erase, world)
        world.history.topic(queue.name).deletionRequests.insert(job.sequence)
        ask("ERASE", job, world) { [checker] status, world in
            replies.erased(job, status, world)
            guard wasPublished else { return }
            job.require(!job.isStored, JobReplyChecker.cancelCheck, "outlasts its erasure", world)
            checker.erasures.add(job, at: checker.last.index, world)
        }
    }

    private func get(_ job: JobRecord, _ world: World) {
        let replies = JobReplyChecker(start: world.now)
        var request = JobRequest()
        request.id = job.id
        if !session.isOpen { session.connect(world) }
        let subject = "$JS.API.JOB.GET.\(queue.scope(of: job.tenant))"
        session.request(subject, JobRequest.table.encode(request), world) { reply, world in
            guard !reply.isRefusal else {
                let isMissing =
                    APIError(response: reply.payload)?.code == APIError.messageNotFound.code
                return isMissing ? replies.got(nil, for: job, world) : ()
            }
            let message = JSONObject(reply.payload)?.object("message")
            let payload = message?.text("data").flatMap { Base64.decode(Array($0.utf8)) }
            replies.got((message?.text("subject"), payload), for: job, world)
        }
    }

    private func ask(
        _ verb: String,
        _ job: JobRecord,
        delay: String = "",
        _ world: World,
        then: @escaping (JobStatus, World) -> Void
    ) {
        var request = JobRequest()
        request.id = job.id
        request.delay = delay
        let endpoint = "JOB.\(verb).\(queue.scope(of: job.tenant))"
        call(endpoint, JobRequest.table.encode(request), JobStatus.table, world, then: then)
    }

    // MARK: Keys and lists

    private func list(_ tenant: String, _ world: World) {
        var query = JobQuery()
        query.state = random.pick([.delayed, .waiting, .running, .retrying, .dead]) ?? .dead
        query.limit = random.pick([2, 100]) ?? 100
        let replies = JobReplyChecker(start: world.now)
        let endpoint = "JOB.LIST.\(queue.scope(of: tenant))"
        call(endpoint, JobQuery.table.encode(query), JobPage.table, world) {
            [checker] page, world in
            let own = checker.jobs.filter { $0.tenant == tenant || !checker.queue.hasKey }
            replies.listed(page, as: query.state, among: own, world)
        }
    }

    /// Checks the queue's counts, and passes them on.
    func count(_ world: World, then: @escaping (JobCounts) -> Void) {
        let replies = JobReplyChecker(start: world.now)
        call("QUEUE.INFO.\(queue.name)", [], QueueInfo.table, world) { [checker] info, world in
            replies.counted(info.jobs, of: checker.jobs, world)
            then(info.jobs)
        }
    }

    private func purge(_ tenant: String, _ world: World) {
        let replies = JobReplyChecker(start: world.now)
        let jobs = checker.willSend(.purge, for: tenant, world)
        send("$JS.API.QUEUE.PURGE.\(queue.scope(of: tenant))", [], world) {
            replies.stopped(jobs, $1)
        }
    }

    /// Cancels or retries the jobs of a tenant or of the queue, and calls `then` after the last page.
    func sendForMany(
        _ kind: JobRecord.Request,
        _ state: JobState?,
        of tenant: String?,
        _ world: World,
        then: @escaping () -> Void
    ) {
        let replies = JobReplyChecker(start: world.now)
        let jobs = checker.willSend(kind, for: tenant, world)
        var request = JobRequest()
        request.state = state
        request.isForAll = state == nil
        let scope = tenant.map(queue.scope) ?? queue.name
        sendPages(request, to: "JOB.\(kind == .cancel ? "CANCEL" : "RETRY").\(scope)", world) {
            world in
            if kind == .cancel, state == nil { replies.stopped(jobs, world) }
            if state == .delayed { replies.changed(jobs, in: .delayed, world) }
            if state ?? .dead == .dead { replies.changed(jobs, in: .dead, world) }
            then()
        }
    }

    private func sendPages(
        _ request: JobRequest,
        to endpoint: String,
        _ world: World,
        then: @escaping (World) -> Void
    ) {
        call(endpoint, JobRequest.table.encode(request), JobChanges.table, world) {
            [unowned self] page, world in
            guard page.next > 0 else { return then(world) }
            var rest = request
            rest.from = page.next
            rest.before = page.before
            sendPages(rest, to: endpoint, world, then: then)
        }
    }

    /// Pauses or resumes a key, and calls `then` if that succeeds.
    func set(_ tenant: String, isPaused: Bool, _ world: World, then: @escaping () -> Void) {
        var request = KeyRequest()
        request.key = tenant
        let confirm = checker.attempts.willSet(tenant, isPaused: isPaused)
        change(isPaused ? "PAUSE" : "RESUME", request, world) {
            confirm()
            then()
        }
    }

    /// Gives a key its own rate, the plan's weight, and its planned limit on running jobs.
    func limit(_ tenant: String, rate: String, _ world: World, then: @escaping () -> Void) {
        var request = KeyRequest()
        request.key = tenant
        request.rate = rate
        request.weight = "\(PlannedQueue.weight)"
        if queue == .keyed { request.inFlight = "\(queue.runningMax(of: tenant))" }
        change("LIMIT", request, world, then: then)
    }

    private func change(
        _ verb: String,
        _ request: KeyRequest,
        _ world: World,
        then: @escaping () -> Void
    ) {
        let subject = "$JS.API.CONSUMER.KEY.\(verb).\(queue.name).\(JobQueue.consumerName)"
        send(subject, KeyRequest.table.encode(request), world) { _, _ in then() }
    }

    /// Checks the queue's schedule, and calls `then` if that succeeds.
    func listSchedules(_ world: World, then: @escaping () -> Void) {
        let before = checker.schedule.storedCount
        call("SCHEDULE.LIST.\(queue.name)", [], SchedulePage.table, world) {
            [checker] page, world in
            let info = page.schedules.first ?? ScheduleInfo()
            checker.schedule.reported(info, storedBefore: before, world)
            then()
        }
    }

    // MARK: Requests

    /// Sends a request to the API, and passes on a successful response.
    func call<Response>(
        _ endpoint: String,
        _ payload: [UInt8],
        _ table: FieldTable<Response>,
        _ world: World,
        then: @escaping (Response, World) -> Void
    ) {
        send("$JS.API.\(endpoint)", payload, world) { reply, world in
            do throws(APIError) {
                then(try table.decode(reply.payload), world)
            } catch {
                world.checker.require(false, "reply", "\(endpoint) has a bad response: \(error)")
            }
        }
    }

    /// Sends a request, whose outcome counts as unknown unless it succeeds.
    func send(
        _ subject: String,
        _ payload: [UInt8],
        headers: [String] = [],
        _ world: World,
        then: @escaping NATSSession.Handler
    ) {
        if !session.isOpen { session.connect(world) }
        session.request(subject, payload, headers: headers, world) { [unowned self] reply, world in
            guard reply.isRefusal else { return then(reply, world) }
            refusal =
                "\(subject): \(reply.status ?? 0) \(String(decoding: reply.payload, as: UTF8.self))"
        }
    }
}
