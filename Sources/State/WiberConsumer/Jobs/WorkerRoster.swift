import WiberBase

/// The workers of a queue and their jobs, in the leader's memory
/// (docs/design/jobs.md#known-workers).
///
/// The roster has no timer, and affects no delivery. A survey drops the workers that have left.
final class WorkerRoster {
    private final class Worker {
        let identity: WorkerIdentity
        var state = WorkerState.unknown
        var lastSeen = Instant.zero
        /// The number of its entries in `holders`.
        var jobCount = 0

        init(_ identity: WorkerIdentity) { self.identity = identity }

        func noteRequest(at now: Instant) {
            lastSeen = now
            if state == .unknown, identity.node != nil { state = .connected }
        }

        /// Whether the worker stays listed although it has neither a job nor a waiting pull.
        func lingers(at now: Instant) -> Bool {
            switch state {
            case .connected: now < lastSeen + WorkerRoster.silenceMax
            case .unknown: now < lastSeen + WorkerSurvey.patience
            case .disconnected: false
            }
        }
    }

    static let countMax = 16_384
    /// The time after which a worker that may be busy is no longer trusted.
    private static let silenceMax = Instant.Span.seconds(300)

    private var workers: [UInt64: Worker] = [:]
    /// The worker of each running job, and of some jobs that have ended without an answer.
    private var holders: [Sequence: Worker] = [:]
    /// The last time at which any worker was there, or else the start of this leader.
    private var lastSign: Instant
    private var lastRecount: Instant
    /// The number of running jobs that had no known worker at `lastRecount`.
    private var unassignedCount = 0
    /// The last time at which a worker has found no space.
    private var lastRefusal: Instant?
    /// The time since which workers have only released jobs with an error, and the last such job.
    private var outage: (start: Instant, job: Sequence)?

    init(at now: Instant) { (lastSign, lastRecount) = (now, now) }

    var count: Int { workers.count }
    var memoryBytes: Int { 512 * workers.count + 32 * holders.count }

    // MARK: Workers

    /// Notes a request, and returns its worker's ID if that is listed.
    func noteKnown(_ encoded: UnsafeRawBufferPointer, at now: Instant) -> UInt64? {
        lastSign = now
        guard let id = WorkerIdentity.id(in: encoded), let worker = workers[id] else { return nil }
        worker.noteRequest(at: now)
        return id
    }

    /// Whether a survey should make space before the next worker is added.
    func needsPruning(at now: Instant) -> Bool { lastRecount + .seconds(10) <= now }

    /// Lists a new worker, and returns its ID, or 0 if it has no space.
    func add(_ encoded: UnsafeRawBufferPointer, _ host: any DispatchHost) -> UInt64 {
        guard workers.count < Self.countMax, host.hasSpareMemory,
            let identity = try? WorkerIdentity(encoded: encoded), identity.id != 0
        else {
            lastRefusal = host.now
            return 0
        }
        let worker = Worker(identity)
        worker.noteRequest(at: host.now)
        workers[identity.id] = worker
        return identity.id
    }

    func noteDeparture(of id: UInt64, at now: Instant) {
        guard let worker = workers[id] else { return }
        lastSign = now
        worker.state = .disconnected
        if worker.jobCount == 0 { workers[id] = nil }
    }

    func lose(_ node: NodeID) {
        for worker in workers.values where worker.identity.node == node {
            if worker.state == .connected { worker.state = .unknown }
        }
    }

    // MARK: Jobs

    /// Notes the worker of a job that was just reserved.
    func assign(_ sequence: Sequence, to id: UInt64, _ open: borrowing OpenMessages) {
        setHolder(workers[id], of: sequence)
        guard holders.count > 2 * open.count + 64 else { return }
        for ended in holders.keys.filter({ open.position(of: $0) == nil }) {
            setHolder(nil, of: ended)
        }
    }

    /// Notes an answer, which names its `sender` only if it is a progress report.
    func noteAnswer(
        to sequence: Sequence,
        _ effect: JobMachine.Effect,
        isCurrent: Bool,
        from sender: UInt64,
        at now: Instant
    ) {
        lastSign = now
        guard effect == .renew || effect == .keep else {
            let holder = setHolder(nil, of: sequence)
            if isCurrent { holder?.lastSeen = now }
            return
        }
        let holder = holders[sequence]
        // The report of an HTTP worker need not repeat the name that its pull had.
        if effect == .renew, let sender = workers[sender],
            sender.identity.node != nil || !sender.identity.name.isEmpty
                || holder == nil || holder?.state == .disconnected
        {
            setHolder(sender, of: sequence)
        } else if isCurrent {
            holder?.lastSeen = now
        }
    }

    /// Notes whether an answer shows that its worker can run jobs.
    func noteEffect(
        _ effect: JobMachine.Effect,
        of answer: JobAnswer,
        to sequence: Sequence,
        at now: Instant
    ) {
        switch (effect, answer) {
        case (.release, .release(_, let error, isPlanned: false)) where !error.isEmpty:
            outage = (outage?.start ?? now, sequence)
        case (.finish, _), (.fail, _), (.terminate, _): outage = nil
        case _: break
        }
    }

    /// Returns the time since which the workers cannot run jobs, once that is long enough to warn.
    func outageStart(_ progress: borrowing ConsumerProgress, _ host: any DispatchHost) -> Timestamp?
    {
        guard let (start, job) = outage else { return nil }
        guard progress.unfinished(job) != nil else {
            outage = nil
            return nil
        }
        return host.now < start + WorkerSurvey.patience ? nil : host.time(ofPast: start)
    }

    /// Returns the job's former worker.
    @discardableResult
    private func setHolder(_ worker: Worker?, of sequence: Sequence) -> Worker? {
        let old =
            if let worker {
                holders.updateValue(worker, forKey: sequence)
            } else {
                holders.removeValue(forKey: sequence)
            }
        worker?.jobCount += 1
        old?.jobCount -= 1
        return old
    }

    // MARK: Surveys

    /// Describes the workers; their jobs are exact only if the survey `recounts` them.
    func survey(
        _ open: borrowing OpenMessages,
        _ pulls: borrowing PullQueue,
        recounts: Bool,
        _ host: any DispatchHost
    ) -> WorkerSurvey {
        let now = host.now
        var survey = WorkerSurvey()
        var oldest: [UInt64: [Sequence]] = [:]
        if recounts { oldest = recountJobs(open, at: now) }
        survey.unassignedCount = unassignedCount
        let waiting = waitingWorkers(among: pulls, host)
        if !waiting.isEmpty { lastSign = now }
        workers = workers.filter { $1.jobCount > 0 || waiting.contains($0) || $1.lingers(at: now) }
        survey.workers = workers.map { id, worker in
            WorkerSurvey.Entry(
                identity: worker.identity,
                state: worker.state,
                lastSeen: host.time(ofPast: worker.lastSeen),
                runningCount: worker.jobCount,
                jobs: oldest[id] ?? []
            )
        }
        survey.isIncomplete = lastRefusal.map { now < $0 + Self.silenceMax } ?? false
        survey.trouble = trouble(in: survey, host)
        return survey
    }

    /// Forgets the jobs that no longer run, and returns the oldest others of each worker.
    private func recountJobs(
        _ open: borrowing OpenMessages,
        at now: Instant
    ) -> [UInt64: [Sequence]] {
        let known = holders
        holders = [:]
        lastRecount = now
        unassignedCount = 0
        for worker in workers.values { worker.jobCount = 0 }
        var oldest: [UInt64: [Sequence]] = [:]
        open.visitAll { job in
            guard job.phase == .running || job.phase == .canceling else { return }
            guard let worker = known[job.sequence] else {
                unassignedCount += 1
                return
            }
            setHolder(worker, of: job.sequence)
            guard worker.jobCount <= WorkerSurvey.Entry.jobsMax else { return }
            oldest[worker.identity.id, default: []].append(job.sequence)
        }
        return oldest
    }

    /// Returns the IDs of the workers that have a waiting pull, with 0 for those that are not listed.
    private func waitingWorkers(
        among pulls: borrowing PullQueue,
        _ host: any DispatchHost
    ) -> Set<UInt64> {
        var found: Set<UInt64> = []
        pulls.forEachPull { pull in
            let worker = workers[pull.request.worker]
            let id = worker?.identity.id ?? 0
            guard !found.contains(id), worker?.state != .disconnected,
                worker?.state == .connected || host.reach(of: pull.inbox, .anyone) != .none
            else { return }
            found.insert(id)
        }
        return found
    }

    private func trouble(in survey: WorkerSurvey, _ host: any DispatchHost) -> WorkerSurvey.Trouble?
    {
        guard !survey.workers.contains(where: { $0.state == .connected }) else { return nil }
        let (quiet, since) = (host.now.since(lastSign), host.time(ofPast: lastSign))
        // A running job stands for a worker, unless that worker is known to be gone.
        if survey.unassignedCount > 0 || survey.workers.contains(where: { $0.state == .unknown }) {
            return quiet < Self.silenceMax ? nil : .silent(since: since)
        }
        return quiet < WorkerSurvey.patience ? nil : .absent(since: since)
    }
}

extension DispatchHost {
    fileprivate func time(ofPast instant: Instant) -> Timestamp {
        Timestamp(time.rawValue - min(time.rawValue, now.since(instant).nanoseconds))
    }
}
