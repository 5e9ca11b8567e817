package import WiberBase
import WiberReplica
import WiberShardContext
import WiberTime
import WiberTopic

/// Fires the timers of delayed messages and of schedules, as the topic's leader
/// (docs/design/publishing.md#the-delay-queue).
///
/// The new message and the removal of the old one are in the same log entry, so that no leader
/// fires a message again.
package final class TimerWriter: TopicComponent {
    private let shard: ShardContext
    private let groups: GroupTable
    private let topics: TopicWriter
    private let clocks: TopicClocks
    private let commits: CommitQueue
    private let admission: PublishAdmission
    private let purger: Purger
    private let mover: JobMover
    let schedules: NamedSchedules

    /// The timers of a topic that are due and not fired yet.
    private final class Due {
        let epoch: UInt64
        /// The timers whose turn it is.
        var timers: ArraySlice<MessageTimer> = []
        var jobs = DueJobs()

        init(epoch: UInt64) { self.epoch = epoch }
    }

    /// The number of due timers whose messages are loaded together.
    private static let readAhead = 256
    /// The number of timers that one topic fires in a turn.
    private static let turnMax = 1_024
    /// The number of due jobs that join their lanes at a time, and that all lanes may have.
    private static let dueJobsMax = (step: 8_192, total: 1 << 20)
    /// A timer within this time gets a sweep of its own; the others wait for the regular ones.
    private static let nearSpan = Instant.Span.milliseconds(250)
    /// The shortest time between two sweeps that timers ask for.
    private static let wakePause: Instant.Span = .milliseconds(2)

    private var due: [GroupSlot: Due] = [:]
    /// The times at which topics have their next timer, if that is near.
    private var wakeTimes: [GroupSlot: Instant] = [:]
    private var lastWake: Instant = .zero
    private var firedCount: UInt64 = 0

    private var rewriter: PublishRewriter { admission.rewriter }

    /// The cluster time, which alone decides whether a timer is due.
    private var now: Timestamp {
        var time = shard.clock.estimate
        if Mutant.timerFiresEarly.isOn { time = Timestamp(time.rawValue &+ 1_000_000_000) }
        return time
    }

    init(
        _ lower: BrokerDependencies,
        _ commits: CommitQueue,
        _ admission: PublishAdmission,
        _ purger: Purger,
        _ mover: JobMover,
        _ schedules: NamedSchedules
    ) {
        shard = lower.shard
        groups = lower.replicas.groups
        topics = lower.topics
        clocks = lower.replicas.clocks
        self.commits = commits
        self.admission = admission
        self.purger = purger
        self.mover = mover
        self.schedules = schedules
    }

    // MARK: Waking

    package func sweep(_ slot: GroupSlot) {
        guard groups[slot].configuration.firesTimers, groups[slot].isLeader else { return }
        if due[slot] != nil { groups.markDirty(slot) } else { scheduleWake(slot) }
    }

    /// Lets the topics whose next timer is due run at the end of the turn.
    package func sweep() {
        for (slot, time) in wakeTimes.sorted(by: { $0.key < $1.key }) {
            guard time <= shard.now else {
                shard.requestSweep(by: time)
                continue
            }
            wakeTimes[slot] = nil
            lastWake = shard.now
            groups.markDirty(slot)
        }
    }

    private func scheduleWake(_ slot: GroupSlot) {
        guard let next = groups.withTopic(slot, { $0.nextTimer?.time }) else { return }
        let left = Instant.Span(nanoseconds: next.rawValue - min(next, now).rawValue)
        groups.activate(slot, within: left)
        guard left < Self.nearSpan else { return }
        // The pause keeps a dense series of timers from causing a sweep for each.
        let time: Instant = max(shard.now + left, lastWake + Self.wakePause)
        wakeTimes[slot] = min(time, wakeTimes[slot] ?? time)
        shard.requestSweep(by: time)
    }

    // MARK: Firing

    /// Fires the timers that are due, until one has to wait.
    func advance(_ slot: GroupSlot) {
        guard groups[slot].configuration.firesTimers, groups[slot].isLeader, mayFire(slot) else {
            return
        }
        let epoch = groups[slot].topic.deadlines.epoch.number
        guard due[slot] != nil || groups.withTopic(slot, { $0.nextTimer }) != nil else { return }
        let state = due[slot].flatMap { $0.epoch == epoch ? $0 : nil } ?? Due(epoch: epoch)
        due[slot] = state
        defer { if state.timers.isEmpty, state.jobs.count == 0 { due[slot] = nil } }
        for _ in 0..<Self.turnMax {
            if state.timers.isEmpty { state.timers = takeDue(state, slot)[...] }
            guard let timer = state.timers.first else { return scheduleWake(slot) }
            guard examine(timer, slot) else { return loadAhead(state.timers, slot) }
            state.timers.removeFirst()
            // A finished chunk can be applied at once, and can make the topic read its timers again.
            guard groups[slot].topic.deadlines.epoch.number == epoch, mayFire(slot) else { break }
            if shard.work.isExhausted { break }
        }
        groups.markDirty(slot)
    }

    private func mayFire(_ slot: GroupSlot) -> Bool {
        admission.mayAdmit(slot, isUrgent: true, isMove: groups[slot].configuration.isJobQueue)
            && !groups[slot].configuration.isInert
            && !groups[slot].configuration.stream.isSealed && !groups[slot].topic.limitsWait
            && !shard.clock.refusesPublishes(as: shard.selfID)
    }

    private func takeDue(_ state: Due, _ slot: GroupSlot) -> [MessageTimer] {
        let (now, isQueue) = (now, groups[slot].configuration.isJobQueue)
        if isQueue { fillLanes(of: state, at: now, slot) }
        var timers: [MessageTimer] = []
        while timers.count < Self.readAhead,
            let timer = isQueue ? state.jobs.popNext() : topics[slot].popTimer(at: now)
        {
            timers.append(timer)
        }
        return timers
    }

    /// Takes due timers faster than they can fire, so that those behind a burst get their turn soon.
    private func fillLanes(of state: Due, at now: Timestamp, _ slot: GroupSlot) {
        guard groups.withTopic(slot, { $0.nextTimer?.time }) ?? Timestamp(.max) <= now else {
            return
        }
        let space = Self.dueJobsMax.total - due.values.reduce(0) { $0 + $1.jobs.count }
        let most = max(Self.readAhead - state.jobs.count, min(space, Self.dueJobsMax.step))
        let before = state.jobs.count
        while state.jobs.count - before < most {
            // After its last timer, the topic reads all timers again, and the lanes would be lost.
            if state.jobs.count > 0, groups.withTopic(slot, { $0.deadlines.isAtLastTimer }) {
                break
            }
            guard let timer = topics[slot].popTimer(at: now) else { break }
            state.jobs.append(timer)
        }
        shard.work.charge(steps: state.jobs.count - before)
    }

    private func loadAhead(_ timers: ArraySlice<MessageTimer>, _ slot: GroupSlot) {
        rewriter.recent.prefetch(timers.lazy.map(\.sequence), slot)
    }

    /// Acts on a timer, or returns `false` if it must wait.
    private func examine(_ timer: MessageTimer, _ slot: GroupSlot) -> Bool {
        shard.work.charge(steps: 16)
        guard groups.withTopic(slot, { $0.isLive(timer.sequence) }) else { return true }
        // A deletion that has been accepted cancels the message.
        guard !purger.isDeleting(timer.sequence, slot), groups[slot].topic.mayReplace else {
            groups.retryLater(slot)
            return false
        }
        guard let found = rewriter.recent.message(timer.sequence, slot) else { return false }
        shard.work.charge(bytes: 2 * found.body.length)
        if groups[slot].configuration.isJobQueue {
            return fire(found.body.withBody { $0.jobForm }, timer.sequence, slot)
        }
        return found.body.withBody { body in
            var replaced = Optional(
                PublishConditions.Replaced(timer.sequence, length: found.body.length)
            )
            if Mutant.firedMessageKept.isOn { replaced = nil }
            let isDone =
                groups[slot].configuration.stream.isDelayQueue
                ? release(body, timer.sequence, replacing: replaced, slot)
                : run(body, storedAt: found.time, timer, replacing: replaced, slot)
            if isDone, !groups[slot].topic.isLive(timer.sequence) {
                rewriter.recent.forget(timer.sequence, slot)
            }
            return isDone
        }
    }

    /// Acts on a timer of a job queue, or returns `false` if it must wait.
    private func fire(_ form: JobForm?, _ sequence: Sequence, _ slot: GroupSlot) -> Bool {
        switch form {
        case .schedule: return schedules.fire(sequence, at: now, slot)
        case .delayed:
            let outcome = mover.move(sequence, to: .ready, slot)
            if outcome == .moved { firedCount += 1 }
            return outcome != .later
        case .dead, .result, .tasks, .blocked, .outcome, .history, .run, nil:
            return true  // Only an import can give it a timer.
        }
    }

    /// Replaces a delayed message with the one that its topic copies.
    private func release(
        _ waiting: MessageBody,
        _ id: Sequence,
        replacing replaced: PublishConditions.Replaced?,
        _ slot: GroupSlot
    ) -> Bool {
        let stored = rewriter.subject(of: waiting, slot)
        // Only an import can give another message a timer.
        guard stored.starts(with: DelayQueue.waitingPrefix.utf8) else { return true }
        let subject = stored.dropFirst(DelayQueue.waitingPrefix.utf8.count)
        let field = (Header.delayID, Array("\(id)".utf8))
        let rewrite = Rewrite(
            subject: Array(DelayQueue.duePrefix.utf8) + subject,
            headers: NATSHeaders.rewritten(
                waiting.headers,
                dropping: { $0.isHeader(.replaces) },
                adding: [field]
            )
        )
        var (body, conditions) = (waiting, PublishConditions())
        (body.id, body.timeToLive, conditions.replaced) = (nil, nil, replaced)
        return rewrite.apply(to: body) { store($0, conditions, slot) }
    }

    /// Stores the run of a schedule if one is due, and then sets its next timer or deletes it.
    private func run(
        _ body: MessageBody,
        storedAt start: Timestamp,
        _ timer: MessageTimer,
        replacing replaced: PublishConditions.Replaced?,
        _ slot: GroupSlot
    ) -> Bool {
        let (topic, now) = (groups[slot].configuration, now)
        let end = Schedule.end(of: body, start: start, in: topic)
        func wait(for run: Timestamp?) {
            let next = min(run ?? Timestamp(.max), end)
            guard next > now, next < Timestamp(.max) else {
                // A schedule has replaced its predecessors with a rollup.
                return topics[slot].removeAtOnce(
                    timer.sequence,
                    length: UInt32(clamping: body.encodedLength)
                )
            }
            topics[slot].rearm(MessageTimer(timer.sequence, at: next))
        }
        let schedule = try? Schedule(body.headers, zones: shard.configuration.timeZones.offset)
        let before = Timestamp(timer.time.rawValue - min(timer.time.rawValue, 1))
        let run = schedule?.run(
            after: max(before, groups[slot].topic.deadlines.epoch.start),
            start: start
        )
        // An imported schedule has not passed the checks of a publish.
        guard let schedule, schedule.hasValidSubjects else {
            wait(for: nil)
            return true
        }
        guard let run, run <= min(now, end) else {
            wait(for: run)
            return true
        }
        let next = schedule.repeats ? schedule.run(after: now, start: start) : nil
        guard store(schedule, body, next: next, replacing: next == nil ? replaced : nil, slot)
        else {
            return false
        }
        if next != nil { wait(for: next) }
        return true
    }

    private func store(
        _ schedule: Schedule,
        _ own: MessageBody,
        next: Timestamp?,
        replacing replaced: PublishConditions.Replaced?,
        _ slot: GroupSlot
    ) -> Bool {
        var template = OwnedBody(own)
        if let source = schedule.source {
            guard admission.prepareIndex(slot),
                source.withUnsafeBytes({ admission.subjects.load($0, .newest, slot) })
            else { return false }
            // Without memory for the index, the schedule runs with its own body.
            if let last = try? rewriter.newest(of: source, slot), last > .zero {
                guard let found = rewriter.recent.message(last, slot) else { return false }
                template = found.body
            }
        }
        var conditions = PublishConditions()
        (conditions.replaced, conditions.rollup) = (replaced, schedule.rollsUp ? .subject : nil)
        return template.withBody { template in
            var body = MessageBody(payload: template.payload)
            body.timeToLive =
                schedule.timeToLive.flatMap(NATSTimeToLive.init)?.stored
                ?? groups[slot].configuration.timeToLiveDefault
            let subject = rewriter.subject(of: own, slot)
            let headers = schedule.headers(from: template, subject: subject, next: next)
            return Rewrite(subject: schedule.target, headers: headers).apply(to: body) {
                // A repeating schedule could fill any storage, so it skips its runs in a full account.
                let isSkipped =
                    next != nil && !schedule.rollsUp && !admission.hasSpace(for: $0, slot)
                if isSkipped { shard.tenancy.noteRefusal(by: .storage, in: groups[slot].account) }
                return isSkipped || store($0, conditions, slot)
            }
        }
    }

    /// Adds a message to the open chunk, or returns `false` if the subject index is still loading.
    private func store(_ body: MessageBody, _ wanted: PublishConditions, _ slot: GroupSlot) -> Bool
    {
        var conditions = wanted
        conditions.isExempt = true
        let time = clocks.messageTime(slot)
        if !groups.withTopic(slot, { $0.fits(length: body.encodedLength, wall: time) }) {
            commits.finishChunk(slot)
        }
        if case .refused(.subjectsUnknown) = admission.append(body, conditions, at: time, slot) {
            return false
        }
        firedCount += 1
        return true
    }

    // MARK: Lifecycle and metrics

    package func stopLeading(_ slot: GroupSlot) { reset(slot) }

    /// Forgets the timers of a topic that this node no longer leads.
    package func reset(_ slot: GroupSlot) {
        guard !due.isEmpty || !wakeTimes.isEmpty else { return }
        (due[slot], wakeTimes[slot]) = (nil, nil)
    }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_timers_fired_total",
                "Delayed messages and runs of schedules that this node has released as leader.",
                firedCount
            )
        ]
    }
}
