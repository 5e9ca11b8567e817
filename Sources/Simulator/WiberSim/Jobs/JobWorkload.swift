import WiberBase
import WiberJetStream

/// The clients of one queue in the scenario `jobs`, and the checks at the end of a run.
final class JobWorkload {
    /// A request that is repeated until it calls its second argument.
    private typealias Step = (World, @escaping () -> Void) -> Void

    private static let check = "job liveness"

    private let checker: JobChecker
    private let client: JobClient
    private let workers: [JobWorker]
    private var steps: [Step] = []
    private var doneCount = 0

    /// Creates the queue, and then starts its clients.
    init(_ queue: PlannedQueue, in world: World) {
        let checker = JobChecker(queue)
        let client = JobClient(checker, seed: world.random.next())
        self.checker = checker
        self.client = client
        workers = (1...2).map {
            JobWorker(name: "\(queue.name)\($0)", checker, client, seed: world.random.next())
        }
        world.checker.jobQueues.append(checker)
        for request in queue.creation(seed: world.settings.seed) {
            addStep(request.subject, request.payload)
        }
        if queue.hasKey {
            steps.append { client.set(PlannedQueue.pausedTenant, isPaused: true, $0, then: $1) }
            steps.append {
                client.limit(PlannedQueue.limitedTenant, rate: PlannedQueue.ownRate, $0, then: $1)
            }
        }
        if queue == .keyed {
            steps.append {
                client.limit(PlannedQueue.weightedTenant, rate: "default", $0, then: $1)
            }
        }
        var schedule = ScheduleRequest()
        schedule.cron = "@every 1s"
        schedule.subject = queue.subject(ScheduleChecker.tenant)
        schedule.payload = ScheduleChecker.payload
        schedule.missed = queue == .ordered ? "skip" : "once"
        schedule.overlap = queue.skipsOverlaps ? "skip" : "allow"
        addStep("SCHEDULE.CREATE.\(queue.name).tick", ScheduleRequest.table.encode(schedule))
        let unique = queue == .keyed ? UniqueJobClient(client, seed: world.random.next()) : nil
        steps.append { [workers] world, done in
            client.live(world)
            unique?.live(world)
            for worker in workers { worker.live(world) }
            done()
        }
        watch(world)
    }

    private var queue: PlannedQueue { checker.queue }

    private func addStep(_ endpoint: String, _ payload: [UInt8]) {
        steps.append { [client] world, done in
            client.send("$JS.API.\(endpoint)", payload, world) { _, _ in done() }
        }
    }

    /// Keeps comparing the replicas, and repeating the request that has not succeeded.
    private func watch(_ world: World) {
        world.checker.consumers.checkReplicas(world)
        checker.checkReplicas(world)
        checker.erasures.search(world)
        sendStep(world)
        world.after(400_000_000) { [self] in watch($0) }
    }

    private func sendStep(_ world: World) {
        let index = doneCount
        guard index < steps.count else { return }
        steps[index](world) { [unowned self, unowned world] in
            guard doneCount == index else { return }
            doneCount += 1
            sendStep(world)
        }
    }

    // MARK: The end of a run

    /// Lets the logs come to rest, so that the replicas can be compared.
    func pause() {
        for worker in workers { worker.mode = .paused }
    }

    /// Checks that a converged cluster ends all jobs (docs/design/jobs.md#job-liveness).
    func finish(_ world: World) {
        guard world.checker.violation == nil else { return }
        steps.append { [client] in client.listSchedules($0, then: $1) }
        addStep("SCHEDULE.PAUSE.\(queue.name).tick", [])
        for tenant in [PlannedQueue.tenants[0], PlannedQueue.pausedTenant] where queue.hasKey {
            steps.append { [client] in client.set(tenant, isPaused: false, $0, then: $1) }
        }
        for worker in workers { worker.mode = .reliable }
        awaitSteps(world)
        wait(for: checker.jobs, "does not end", world) { !$0.isStored || $0.phase == .dead }
        if queue.deadMaxAge != nil {
            wait(for: checker.jobs, "does not expire", world) { !$0.isStored }
        }
        world.awaitNone(Self.check) {
            checker.erasures.search(world).map { "an erasure stays pending on \($0)" }
        }
        if queue == .keyed, world.settings.network.isCalm { checkWeights(world) }
        checkLongWaitsExpire(world)
        checkFullDiskDrains(world)
        let failed = checkRetriesBlockNothing(world)
        if queue == .keyed, world.settings.network.isCalm { checkRateIsReached(world) }

        if world.settings.seed.isMultiple(of: 3) {
            steps.append { [client] in client.sendForMany(.retry, .dead, of: nil, $0, then: $1) }
            steps.append { [client] in client.sendForMany(.cancel, nil, of: nil, $0, then: $1) }
            awaitSteps(world)
        }
        wait(for: checker.jobs, "ignores a retry or a cancel", world) { job in
            guard job.isStored else { return true }
            if job.number.isMultiple(of: 2) {
                client.retry(job, world)
            } else {
                client.cancel(job, world)
            }
            return false
        }
        wait(for: failed, "has no outcome", world) { job in
            if job.outcome == nil { client.askForStatus(of: job, world) }
            return job.outcome != nil
        }
        checkCounts(world)
        pause()
    }

    /// Gives a deadline to a retrying job and a delayed one, which are not due within the run.
    private func checkLongWaitsExpire(_ world: World) {
        let jobs = (0..<2).map { _ in client.newJob(for: JobWorker.failingPrefix, world) }
        for job in jobs { job.ownDeadline = world.now + 1_500_000_000 }
        wait(for: jobs, "outlives its deadline", world) { job in
            let delay: UInt64 = job === jobs[0] ? 0 : 600_000_000_000
            if job.phase == .absent { client.publish(job, delay: delay, world) }
            return job.wasDead || job.phase == .ended
        }
    }

    /// Lets more jobs die on a full disk than may run at once (docs/design/jobs.md#draining-on-a-full-disk).
    private func checkFullDiskDrains(_ world: World) {
        pause()
        world.run(until: world.now + 2_000_000_000)  // The workers' pulls expire.
        let jobs = (0..<2 * PlannedQueue.runningMax).map { _ in
            client.newJob(for: JobWorker.doomedTenant, world)
        }
        wait(for: jobs, "is not stored", world) { job in
            if job.phase == .absent { client.publish(job, world) }
            return job.phase != .absent
        }
        world.diskSpace.set(.exhausted, world)
        world.run(until: world.now + 200_000_000)
        for worker in workers { worker.mode = .reliable }
        wait(for: jobs, "does not end on a full disk", world) {
            [.dying, .dead, .ended].contains($0.phase)
        }
        steps.append { [client] world, done in client.count(world) { _ in done() } }
        awaitSteps(world)
        world.diskSpace.free(world)
        wait(for: jobs, "gets no dead form", world) { $0.phase != .dying }
    }

    /// Lets more jobs wait for a retry than may run at once, and returns them.
    private func checkRetriesBlockNothing(_ world: World) -> [JobRecord] {
        let jobs = (0...PlannedQueue.runningMax).map {
            client.newJob(for: "\(JobWorker.failingPrefix)\(queue == .ordered ? $0 : 0)", world)
        }
        wait(for: jobs, "is blocked by jobs that wait for a retry", world) { job in
            if job.phase == .absent { client.publish(job, world) }
            return job.deliveryCount > 0
        }
        return jobs
    }

    /// Lets two tenants build up backlogs, and then compete for the workers.
    private func checkWeights(_ world: World) {
        pause()
        world.run(until: world.now + 2_000_000_000)  // The workers' pulls expire.
        let jobs = WeightChecker.tenants.map { client.newJob(for: $0, world) }
        wait(for: jobs, "is not stored", world) { job in
            if job.phase == .absent { client.publish(job, world) }
            return job.phase != .absent
        }
        let term = checker.last.term
        world.run(until: world.now + 1_000_000_000)  // The leader reads the keys.
        if jobs.allSatisfy({ $0.phase == .waiting && $0.deliveryCount == 0 }) {
            checker.weights = WeightChecker(jobs: jobs, term: term)
        }
        for worker in workers { worker.mode = .reliable }
        wait(for: jobs, "does not end", world) { !$0.isStored || $0.phase == .dead }
    }

    private func checkRateIsReached(_ world: World) {
        steps.append { [client] in client.limit("even", rate: "1/100ms", $0, then: $1) }
        awaitSteps(world)
        let term = checker.last.term
        let jobs = (0..<30).map { _ in client.newJob(for: "even", world) }
        for job in jobs { client.publish(job, world) }
        _ = world.run(within: Simulation.recoveryTimeout) { jobs[0].deliveryCount > 0 }
        world.run(until: world.now + 3_300_000_000)
        guard checker.last.term == term, let last = jobs.last, last.isStored else { return }
        last.require(last.deliveryCount > 0, Self.check, "is late for a rate of 1/100ms", world)
    }

    private func checkCounts(_ world: World) {
        var counts: JobCounts?
        steps.append { [client] world, done in
            client.count(world) { found in
                counts = found
                if counts == JobCounts() { done() }
            }
        }
        world.awaitNone(Self.check) {
            guard doneCount < steps.count else { return nil }
            return "the empty queue \(queue.name) has \(counts.map { "\($0)" } ?? client.refusal)"
        }
    }

    private func awaitSteps(_ world: World) {
        world.awaitNone(Self.check) {
            guard doneCount < steps.count else { return nil }
            return "request \(doneCount) for \(queue.name) fails. Last refusal: \(client.refusal)"
        }
    }

    /// Tests the jobs twice a second until all pass, and fails if none does for too long.
    private func wait(
        for jobs: [JobRecord],
        _ problem: String,
        _ world: World,
        until isDone: (JobRecord) -> Bool
    ) {
        var remaining = jobs
        var progressAt = world.now
        while world.checker.violation == nil {
            let before = remaining.count
            remaining.removeAll(where: isDone)
            guard let job = remaining.first else { return }
            if remaining.count < before { progressAt = world.now }
            job.require(
                world.now < progressAt + Simulation.recoveryTimeout,
                Self.check,
                "\(problem). Last refusal: \(client.refusal)",
                world
            )
            world.run(until: world.now + 500_000_000)
        }
    }
}
