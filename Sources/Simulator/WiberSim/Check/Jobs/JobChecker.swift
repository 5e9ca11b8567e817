import WiberBase
import WiberConsumer
import WiberJetStream
import WiberNode

/// Follows each job through the committed log of its queue, and checks that none vanishes or returns
/// (docs/design/jobs.md#stored-jobs, docs/design/jobs.md#one-form).
final class JobChecker {
    static let check = "stored jobs"

    let queue: PlannedQueue
    let attempts = AttemptChecker()
    let schedule = ScheduleChecker()
    let erasures: JobErasureChecker
    /// The check of the weights, while it is under way.
    var weights: WeightChecker?
    private(set) var jobs: [JobRecord] = []
    /// The last committed entry.
    private(set) var last = (index: LogIndex.zero, term: Term.zero)
    /// The true time of the last committed message.
    ///
    /// A stalled disk or link only delays its commit.
    private var writtenAt: UInt64 = 0
    private var forms = QueueForms()
    /// The messages that are jobs, in order.
    private var messages: [(sequence: UInt64, job: JobRecord)] = []
    /// The requests that were sent for all jobs of each tenant, or of the queue if it is `nil`.
    private var bulkRequests: [(tenant: String?, request: JobRecord.Request)] = []

    init(_ queue: PlannedQueue) {
        self.queue = queue
        erasures = JobErasureChecker(queue: queue)
    }

    /// Records a job that a client may publish.
    func add(tenant: String, id: String, _ world: World) -> JobRecord {
        let job = JobRecord(jobs.count, in: queue, tenant: tenant, id: id)
        // An earlier request may still be on its way.
        for sent in bulkRequests where sent.tenant ?? tenant == tenant {
            job.willSend(sent.request, world)
        }
        jobs.append(job)
        return job
    }

    /// Notes a request for all jobs of a tenant or of the queue, and returns those that are stored.
    func willSend(_ request: JobRecord.Request, for tenant: String?, _ world: World) -> [JobRecord]
    {
        if !bulkRequests.contains(where: { $0 == (tenant, request) }) {
            bulkRequests.append((tenant, request))
        }
        let own = jobs.filter { $0.tenant == tenant ?? $0.tenant && $0.phase != .ended }
        for job in own where !job.has(request) { job.willSend(request, world) }
        return own.filter(\.isStored)
    }

    // MARK: The log

    /// Checks an entry of the queue, when the first node applies it.
    func committed(_ chunk: Chunk, _ view: GroupView, _ world: World) {
        let record = world.history.count(chunk, ofQueue: queue.name, world.checker)
        chunk.forEachMessage { message in
            writtenAt = min(world.now, MachineClock.trueTime(of: message.time))
            if let info = ScheduleRecord(message.body)?.schedule {
                schedule.logged(info, in: queue, world)
            }
            if !message.body.isRemnant, message.body.jobForm?.isJob != false { add(message, world) }
            return true
        }
        for message in messages where record.live[message.sequence] == nil {
            removed(message.sequence, world)
        }
        let header = chunk.header
        for message in messages where message.sequence >= header.baseSequence.rawValue {
            UniqueJobChecker.stored(message.job, among: messages.map(\.job), world)
        }
        let isNewTerm = header.term > last.term
        if isNewTerm { attempts.beginTerm(at: world.now) }
        defer {
            let stored = messages.map(\.job)
            let leases = attempts.deliveries.leases
            leases.committed(stored, of: queue, at: writtenAt, isNewTerm: isNewTerm, world)
            JobDeadlineChecker.committed(stored, at: writtenAt, since: leases.steadySince, world)
        }
        last = (header.index, header.term)
        forms.apply(chunk)
        if let text = forms.repeated {
            world.checker.require(
                false,
                QueueForms.check,
                "after \(chunk.id), \(queue.name) \(text)"
            )
        }
        checkReplicas(world)
        world.checker.consumers.committed(chunk, view, world)
        guard header.kind == .state,
            let consumer = world.checker.consumers.state(of: queue.name)[JobQueue.consumerName]
        else { return }
        world.checker.require(
            consumer.progress.cursor <= header.nextSequence,
            "committed deliveries",
            "entry \(chunk.id) of \(queue.name) passes a job that follows it in the log"
        )
        advance(to: consumer.progress, world)
        let isComplete = consumer.progress.outcomeCounts?.isCurrent == true
        if isComplete, weights?.check(in: header.term, world) == true { weights = nil }
    }

    /// Compares the forms that each replica has derived with the log, if it has applied all entries.
    func checkReplicas(_ world: World) { forms.checkReplicas(of: queue.name, world) }

    private func add(_ message: Message, _ world: World) {
        let (body, sequence) = (message.body, message.sequence.rawValue)
        let id = NATSHeaders.text(of: "Wiber-Job-Id", in: body.headers)
        guard let job = find(Array(body.payload), id: id, world) else {
            let text = "nobody has published message \(sequence) of \(queue.name)"
            return world.checker.require(false, Self.check, text)
        }
        if job.id.isEmpty { job.id = "@\(sequence)" }
        job.created = job.created ?? message.time
        job.require(id == job.id, Self.check, "gets the ID \(id ?? "")", world)
        if job.tenant == ScheduleChecker.tenant, body.jobOrigin == nil {
            schedule.stored(job, world)
        }
        let phase: JobPhase =
            switch body.jobForm {
            case .delayed: .delayed
            case .dead: .dead
            case .schedule, .result, .tasks, .blocked, .outcome, .history, .run, nil: .waiting
            }
        JobDeadlineChecker.willStore(job, as: phase, message, world)
        job.timedOutAt = DeadReceipt(headers: body.headers)?.end == .timeout ? job.sequence : nil
        stored(job, as: phase, at: sequence, world)
        let origin = body.jobOrigin?.rawValue ?? sequence
        job.require(origin == job.origin, Self.check, "names \(origin) as its origin", world)
        if phase == .dead, let age = queue.deadMaxAge {
            job.expiresAt = MachineClock.trueTime(of: message.time) + age
        }
        guard phase == .delayed else { return }
        job.dueAt = MachineClock.trueTime(of: body.timer ?? .zero)
        let isLateEnough =
            job.dueAt + AttemptChecker.timeError >= min(job.notBefore, job.rescheduledFor)
        job.require(isLateEnough, "delayed messages", "gets too early a timer", world)
    }

    private func find(_ payload: [UInt8], id: String?, _ world: World) -> JobRecord? {
        if let number = StandbyChecker.job(in: payload), jobs.indices.contains(number) {
            return jobs[number].payload == payload ? jobs[number] : nil
        }
        guard payload.elementsEqual(ScheduleChecker.payload.utf8), let id else { return nil }
        return jobs.last { $0.id == id } ?? add(tenant: ScheduleChecker.tenant, id: id, world)
    }

    /// Checks the first message of a job, or its new form.
    func stored(_ job: JobRecord, as phase: JobPhase, at sequence: UInt64, _ world: World) {
        var old = job.phase
        if old.isRunning, phase == .delayed, job.delivery?.count == 1 {
            // The log can have the move before it has the end of a reservation that was not sent.
            attempts.deliveries.undoReservation(of: job, world)
            old = .waiting
        }
        messages.append((sequence, job))
        if old == .absent { job.origin = sequence }
        job.sequence = sequence
        job.expiresAt = .max
        job.enter(phase, world)

        let isAllowed =
            switch (old, phase) {
            case (.absent, .waiting), (.absent, .delayed), (.delayed, .waiting), (.dying, .dead):
                true
            case (.dead, .waiting): job.has(.retry) || job.has(.reschedule)
            case (.waiting, .delayed), (.delayed, .delayed), (.dead, .delayed): job.has(.reschedule)
            case (.delayed, .dead), (.waiting, .dead), (.running, .dead): job.mayBeOverdue(world)
            case _: false
            }
        job.require(isAllowed, Self.check, "is stored again", world)
        job.require(!job.isStopped, JobReplyChecker.cancelCheck, "moves after its cancel", world)
        let due = old == .absent ? job.notBefore : old == .delayed ? job.dueAt : .max
        let isDue = phase != .waiting || job.mayStart(waitingFor: due, world)
        job.require(isDue, "delayed messages", "is due early", world)
        if phase == .dead { world.statistics.deadLetters += 1 }
        if old == .dead { world.statistics.features.jobs.redrives += 1 }
    }

    /// Checks the deletion of a job's message.
    func removed(_ sequence: UInt64, _ world: World) {
        guard let index = messages.firstIndex(where: { $0.sequence == sequence }) else { return }
        let job = messages.remove(at: index).job
        guard job.sequence == sequence else { return }  // The job has moved.
        if job.mayBeDiscarded(world) { job.expiresAt = world.now }
        let wasFull: Bool = world.diskSpace.wasFull(before: world.now)
        job.mayLackOutcome = wasFull || job.phase == .dead && job.hasDiedBeforeLoss
        job.isUnnamed = world.checker.level < .release05
        let isUnrecorded = job.isShared || job.wasDead || job.tenant == ScheduleChecker.tenant
        if wasFull, isUnrecorded, job.phase != .dead {
            // Nothing else shows that this job had its ID, so no earlier outcome can be trusted.
            for earlier in jobs where earlier.phase == .ended { earlier.mayLackOutcome = true }
            for earlier in jobs where earlier.phase == .dead { earlier.hasDiedBeforeLoss = true }
        }
        if !job.mayBeWithdrawn, !job.mayExpire(world) {
            job.succeededAt = job.phase.isReady ? sequence : job.timedOutAt ?? 0
            if job.phase == .dead { world.statistics.features.jobs.lateSuccesses += 1 }
        }
        let hasCause = job.succeededAt.map(job.mayHaveSucceeded) != false
        job.enter(.ended, world)
        job.require(hasCause, Self.check, "vanishes", world)
    }

    private func advance(to progress: ConsumerProgress, _ world: World) {
        let ready = messages.map(\.job).filter(\.phase.isReady)
        for job in ready {
            let sequence = Sequence(job.sequence)
            guard !progress.isFinished(sequence) else {
                job.require(false, Self.check, "is finished for the workers, but stays", world)
                continue
            }
            attempts.advance(job, to: LoggedJob(sequence, in: progress), among: ready, world)
        }
        // The counts follow the last record of a state, which may take several entries.
        if progress.outcomeCounts?.isCurrent == true { attempts.checkLimits(of: ready, world) }
    }
}
