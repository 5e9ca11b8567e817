import WiberBase
import WiberConsumer
import WiberJetStream

/// The history of one job: its phases in the log, and the requests of all clients.
///
/// All times are true times in nanoseconds.
final class JobRecord {
    /// A kind of request that permits a change.
    enum Request { case ack, terminate, cancel, erase, purge, retry, reschedule, release, revive }

    let queue: PlannedQueue
    let tenant: String
    /// Empty until the job is stored, if the server chooses it.
    var id: String
    /// The job's position among those of its queue, with which its payload starts.
    let number: Int
    /// The earliest time that the job's publish has asked for.
    var notBefore: UInt64 = 0
    /// The earliest time that any request to reschedule the job has asked for.
    var rescheduledFor = UInt64.max
    /// The time that the job's delayed form states.
    var dueAt: UInt64 = 0
    /// The time from which the queue may delete the job's dead form.
    var expiresAt = UInt64.max
    /// The time in the job's `Wiber-Expires`, and the time at which the job first became due.
    var ownDeadline: UInt64?
    var firstDue: UInt64?
    /// The sequences of the job's first message and of its newest one.
    var origin: UInt64 = 0
    var sequence: UInt64 = 0
    /// The highest attempt that the log has reserved, and the number of deliveries that have arrived.
    private(set) var attemptsMax: UInt64 = 0
    var deliveryCount = 0
    /// The deliveries that the log has reserved, also those before the job was dead.
    var deliveries: [DeliveryRecord] = []
    /// The sequence at which the job has died of a timeout, so that a late success still counts.
    var timedOutAt: UInt64?
    /// The sequence whose success is the only possible cause of the job's end.
    var succeededAt: UInt64?
    /// Whether a reply has promised that no further attempt is reserved.
    var isStopped = false
    /// Whether a reply has promised that no worker ever gets the job.
    var isWithheld = false
    /// The first final state that a reply has reported.
    var outcome: JobState?
    var results = ResultChecker()
    /// The timestamp of the job's first message.
    var created: Timestamp?
    /// Whether a full disk may have cost the job its outcome (docs/design/jobs.md#outcomes).
    var mayLackOutcome = false
    /// Whether a job has ended without a trace since this one died, and so may have had its ID.
    var hasDiedBeforeLoss: Bool = false
    /// Whether the job has ended at feature level 1, where only its ID gets an outcome.
    var isUnnamed: Bool = false

    /// A request counts from the moment it is sent, because it may take effect without a reply.
    private var requests: Set<Request> = []
    private var timeline: [(start: UInt64, phase: JobPhase)] = [(0, .absent)]
    private var journal: [(time: UInt64, text: String)] = []

    init(_ number: Int, in queue: PlannedQueue, tenant: String, id: String) {
        self.number = number
        self.queue = queue
        self.tenant = tenant
        self.id = id
    }

    var phase: JobPhase { timeline[timeline.count - 1].phase }
    /// The last delivery of the job's newest message.
    var delivery: DeliveryRecord? { deliveries.last?.sequence == sequence ? deliveries.last : nil }
    var isStored: Bool { phase != .absent && phase != .ended }
    var mayBeWithdrawn: Bool { has(.cancel) || has(.erase) || has(.purge) }
    var wasDead: Bool { timeline.contains { $0.phase == .dead } }

    /// A text that only this job's payload and errors have.
    var marker: String { "secret-\(queue.name)-\(number)-end" }
    var payload: [UInt8] {
        Array(
            (tenant == ScheduleChecker.tenant ? ScheduleChecker.payload : "\(number) \(marker)")
                .utf8
        )
    }

    /// Whether a job that waits for `time` may get to a worker now.
    func mayStart(waitingFor time: UInt64, _ world: World) -> Bool {
        has(.retry) || world.now + AttemptChecker.timeError >= min(time, rescheduledFor)
    }

    /// Whether the job's dead form is old enough to be deleted.
    func mayExpire(_ world: World) -> Bool { world.now + AttemptChecker.timeError >= expiresAt }

    /// Whether a job without space for its dead form would have outlived that form by now.
    func mayBeDiscarded(_ world: World) -> Bool {
        guard let age = queue.deadMaxAge, world.diskSpace.wasFull(before: world.now) else {
            return false
        }
        let died: UInt64? = phase == .dying ? timeline.last?.start : nil
        guard let since = [died, deadline].compactMap(\.self).min() else { return false }
        return since + age <= world.now + AttemptChecker.timeError
    }

    /// The times at which the job has taken its ID: its publish, and each return from the dead.
    var claimTimes: [UInt64] {
        zip(timeline, timeline.dropFirst())
            .filter { [.absent, .dead].contains($0.phase) && $1.phase != .ended }
            .map(\.1.start)
    }

    func has(_ request: Request) -> Bool { requests.contains(request) }

    func mayHaveSucceeded(at sequence: UInt64) -> Bool {
        deliveries.contains { $0.sequence == sequence && $0.mayHaveApplied(.done) }
    }

    func permit(_ request: Request) { requests.insert(request) }

    func willSend(_ request: Request, _ world: World) {
        permit(request)
        note("a client sends \(request)", world)
    }

    func enter(_ phase: JobPhase, _ world: World) {
        timeline.append((world.now, phase))
        attemptsMax = max(attemptsMax, phase.attempts)
        note("is \(phase) at sequence \(sequence)", world)
    }

    /// Returns the phases from `start` until now.
    func phases(since start: UInt64) -> [JobPhase] {
        timeline[(timeline.lastIndex { $0.start < start } ?? 0)...].map(\.phase)
    }

    /// Whether the reply to a request from `start` may report a state.
    func mayReport(_ state: JobState, since start: UInt64, _ world: World) -> Bool {
        phases(since: start).contains { mayReport(state, in: $0, world) }
    }

    /// The leader's consumer may be one step ahead of the log.
    ///
    /// Moves and ends of jobs never are.
    private func mayReport(_ state: JobState, in phase: JobPhase, _ world: World) -> Bool {
        switch state {
        case .unknown:
            return phase == .absent || phase == .ended && (mayLackOutcome || mayExpire(world))
        case .blocked: return false
        case .delayed: return phase == .delayed
        case .waiting, .running:
            if case .retrying(_, let due) = phase {
                return mayStart(waitingFor: due, world) || state == .running && has(.revive)
            }
            return phase == .waiting || phase.isRunning
        case .retrying: return phase.wasReserved
        case .canceling: return phase.isReady && mayBeWithdrawn
        case .dead:
            return phase == .dead || phase == .dying || mayDie(in: phase)
                || phase.isReady && mayBeOverdue(world)
        case .done: return phase == .ended && has(.ack)
        case .canceled: return phase == .ended && mayBeWithdrawn
        }
    }

    func mayDie(in phase: JobPhase) -> Bool {
        phase.attempts >= PlannedQueue.attemptsMax || phase.wasReserved && has(.terminate)
    }

    // MARK: Reporting

    /// Adds an event to the trace, and to the text of a later violation.
    func note(_ text: String, _ world: World) {
        journal.append((world.now, text))
        guard world.trace.isVerbose else { return }
        world.trace.record("job", node: "", [("job", name), ("event", text)], world.now)
    }

    /// Reports a violation with the job's history, unless `condition` holds.
    func require(
        _ condition: Bool,
        _ check: String,
        _ problem: @autoclosure () -> String,
        _ world: World
    ) {
        guard !condition else { return }
        world.checker.now = world.now
        world.checker.require(false, check, "job \(name) \(problem()). \(history)")
    }

    var name: String { "\(queue.name)/\(tenant)/\(id)" }

    var history: String {
        let events = journal.suffix(60).map { "\($0.time / 1_000_000) ms \($0.text)" }
        return "History of \(name): \(events.joined(separator: "; "))"
    }
}
