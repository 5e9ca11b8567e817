import WiberBase
import WiberConsumer
import WiberNode

/// Follows each job of a queue through the committed logs of its three topics, and checks that none
/// vanishes or returns (docs/invariants.md, "Stored jobs").
final class JobChecker {
    static let check = "stored jobs"

    let queue: PlannedQueue
    let attempts = AttemptChecker()
    let schedule = ScheduleChecker()
    private(set) var jobs: [JobRecord] = []
    /// The term of the last committed entry of the queue's own topic.
    private(set) var term = Term.zero
    /// The messages that each topic has, in order.
    private var copies: [JobQueue.Part: [(sequence: UInt64, job: JobRecord)]] = [:]
    private var purgedTenants: Set<String> = []

    init(_ queue: PlannedQueue) { self.queue = queue }

    /// The jobs in the queue's own topic that have not moved on, in order.
    private var queued: [JobRecord] {
        copies[.jobs, default: []]
            .filter { $0.job.phase.part == .jobs && $0.job.sequence == $0.sequence }.map(\.job)
    }

    /// Records a job that a client may publish.
    func add(tenant: String, id: String, _ world: World) -> JobRecord {
        let job = JobRecord(jobs.count, in: queue, tenant: tenant, id: id)
        // An earlier purge may still be on its way.
        if purgedTenants.contains(tenant) { job.willSend(.purge, world) }
        jobs.append(job)
        return job
    }

    /// Notes a purge that a client is about to send, and returns the jobs that it must cover.
    func willPurge(_ tenant: String, _ world: World) -> [JobRecord] {
        purgedTenants.insert(tenant)
        let own = jobs.filter { $0.tenant == tenant && ($0.phase != .ended || $0.wasDead) }
        for job in own { job.willSend(.purge, world) }
        return own.filter(\.isStored)
    }

    // MARK: The log

    /// Checks an entry of one of the topics, when the first node applies it.
    func committed(_ chunk: Chunk, _ view: GroupView, _ world: World) {
        let name = view.name
        guard let part = JobQueue.Part.allCases.first(where: { queue.topic($0) == name }) else {
            return
        }
        let record = world.history.topic(name)
        // This checker finds the causes of deletions, also of those at the head.
        record.released = []
        record.rolledUpAll = .max
        let problem = world.history.counted(name, chunk, limit: nil)
        world.checker.require(problem == nil, "statistics", problem ?? "")
        chunk.forEachMessage { message in
            let sequence = message.sequence.rawValue
            record.texts[sequence] = Array(message.body.payload)
            if !message.body.isRemnant { add(message, to: part, world) }
            return true
        }
        let header = chunk.header
        for copy in copies[part] ?? [] where record.live[copy.sequence] == nil {
            removed(copy.sequence, from: part, world)
        }
        guard part == .jobs else { return }
        if header.term > term { attempts.beginTerm(at: world.now) }
        term = header.term
        world.checker.consumers.committed(chunk, view, world)
        guard header.kind == .state,
            let consumer = world.checker.consumers.state(of: name)[JobQueue.consumerName]
        else { return }
        advance(to: consumer.progress, world)
    }

    private func add(_ message: Message, to part: JobQueue.Part, _ world: World) {
        let subject = message.body.subject.map { String(decoding: $0, as: UTF8.self) } ?? ""
        guard !subject.hasPrefix("schedule.") else { return }
        let sequence = message.sequence.rawValue
        let id = NATSHeaders.text(of: "Wiber-Job-Id", in: message.body.headers)
        guard let job = find(Array(message.body.payload), id: id, world) else {
            let text = "nobody has published message \(sequence) of \(queue.topic(part))"
            return world.checker.require(false, Self.check, text)
        }
        if job.id.isEmpty { job.id = part == .delayed ? "@d\(sequence)" : "@\(sequence)" }
        job.require(id == job.id, Self.check, "gets the ID \(id ?? "")", world)
        let phase: JobPhase =
            switch part {
            case .delayed: subject.hasPrefix(DelayQueue.duePrefix) ? .due : .delayed
            case .jobs: .waiting
            case .dead: .dead
            }
        if phase == .due, job.tenant == ScheduleChecker.tenant { schedule.stored(job, world) }
        stored(job, as: phase, at: sequence, world)
    }

    private func find(_ payload: [UInt8], id: String?, _ world: World) -> JobRecord? {
        let text = String(decoding: payload, as: UTF8.self)
        if let number = Int(text), jobs.indices.contains(number) { return jobs[number] }
        guard text == ScheduleChecker.payload, let id else { return nil }
        return jobs.last { $0.id == id } ?? add(tenant: ScheduleChecker.tenant, id: id, world)
    }

    /// Checks a new copy of a job.
    func stored(_ job: JobRecord, as phase: JobPhase, at sequence: UInt64, _ world: World) {
        let old = job.phase
        let isRedrive = job.mayBeRedriven && phase == .waiting
        guard let part = phase.part else { return }
        if let left = old.part, left != part { job.leftovers[left] = .max }
        copies[part, default: []].append((sequence, job))
        job.sequence = sequence
        job.enter(phase, world)

        let isMove = [(.delayed, .due), (.due, .waiting), (JobPhase.dying, JobPhase.dead)]
            .contains { $0 == (old, phase) }
        job.require(old == .absent || isMove || isRedrive, Self.check, "is stored again", world)
        job.require(!job.isStopped, JobReplyChecker.cancelCheck, "moves after its cancel", world)
        let isDue = job.has(.retry) || world.now + AttemptChecker.timeError >= job.notBefore
        job.require(phase == .delayed || isDue, "delayed messages", "is due early", world)
        if phase == .dead { world.statistics.deadLetters += 1 }
        if isRedrive { world.statistics.features.jobs.redrives += 1 }
    }

    /// Checks the deletion of a copy.
    func removed(_ sequence: UInt64, from part: JobQueue.Part, _ world: World) {
        guard let index = copies[part]?.firstIndex(where: { $0.sequence == sequence }),
            let job = copies[part]?.remove(at: index).job
        else { return }
        if job.leftovers[part] != nil, copies[part]?.contains(where: { $0.job === job }) == false {
            job.leftovers[part] = world.now
        }
        guard job.phase.part == part, job.sequence == sequence else {
            return job.note("loses its old copy \(sequence) in \(queue.topic(part))", world)
        }
        job.enter(.ended, world)
        let hasCause = job.mayBeWithdrawn || part == .jobs && job.has(.ack)
        job.require(hasCause, Self.check, "vanishes from \(queue.topic(part))", world)
    }

    private func advance(to progress: ConsumerProgress, _ world: World) {
        let queued = queued
        for job in queued {
            let sequence = Sequence(job.sequence)
            guard !progress.isFinished(sequence) else {
                job.require(false, Self.check, "is finished for the workers, but stays", world)
                continue
            }
            let phase = JobPhase(sequence, in: progress)
            if phase != job.phase { attempts.advance(job, to: phase, among: queued, world) }
        }
        // The counts follow the last record of a state, which may take several entries.
        if progress.outcomeCounts?.isCurrent == true { attempts.checkLimits(of: queued, world) }
    }
}
