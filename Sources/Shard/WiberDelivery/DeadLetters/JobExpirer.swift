import WiberBase
import WiberBroker
import WiberConsumer
import WiberReplica
import WiberShardContext
import WiberTopic

/// Gives up the jobs that have missed their `JobDeadline`, as their queue's leader
/// (docs/design/jobs.md#deadlines).
///
/// Ready jobs are stored in the order of their timestamps, so `expire_after` needs only a cursor. A
/// job whose headers state a deadline is read once, and gets a timer. None of this is logged: a new
/// leader starts again from the oldest job, and so does an edit of `expire_after`.
final class JobExpirer: Routine {
    /// The number of jobs that are read, or are on their way to their dead forms, at a time.
    private static let batchMax = 256
    /// The number of timers that a queue may keep while memory is short.
    private static let timersMin = 2_048
    private static let movePause = Instant.Span.milliseconds(10)
    private static let pause = Instant.Span.milliseconds(250)

    private let context: DeliveryContext
    private let groups: GroupTable
    private let slot: GroupSlot
    private weak var topic: TopicConsumers?
    private let memory: TopicMemory
    /// The queue's setting, in nanoseconds.
    let expireAfter: UInt64

    /// All earlier ready jobs are older than ``expireAfter``.
    private var oldestYoung = Sequence.zero
    /// No job from ``oldestYoung`` on is that old before this time; `nil` until one is read.
    private var youngUntil: Timestamp?
    /// The earlier jobs that state a deadline have been read.
    private var firstUnread = Sequence.zero
    private var timers = Timers()
    private(set) var chargedBytes = 0
    /// The jobs whose deadline has passed, and that are not handled yet.
    private var overdue = RingBuffer<Sequence>()
    /// The chunk of the last message, which is kept until the run ends.
    private var cursor: MessageCursor?

    init(_ topic: TopicConsumers, expireAfter: UInt64) {
        context = topic.context
        groups = context.lower.replicas.groups
        slot = topic.slot
        memory = topic.memory
        self.topic = topic
        self.expireAfter = expireAfter
        super.init()
        owner = topic.account
    }

    /// Runs soon if the log has new jobs to read, or if most timers are of jobs that are gone.
    func followLog() {
        let hasNewReady =
            expireAfter > 0 && youngUntil == nil
            && groups.withTopic(slot) { $0.appliedNextSequence } > oldestYoung
        if hasNewReady || nextUnread != nil || hasStaleTimers { context.scheduler.wake(self) }
    }

    func close() {
        context.scheduler.cancel(self)
        timers = Timers()
        charge()
    }

    override func run() {
        guard let topic else { return }
        guard !topic.isTakingOver, topic.mayDeliver else { return wait(Self.pause) }
        defer { cursor = nil }
        while context.scheduler.hasBudget {
            guard giveUpOverdue(topic[JobQueue.consumerName]) else { return }
            let now = context.shard.clock.estimate
            let isBusy = [readStated(), takeTimers(at: now), readOldest(at: now)].contains(true)
            guard isBusy else { return sleep(from: now) }
        }
        context.scheduler.yield(self)
    }

    private func wait(_ span: Instant.Span) {
        context.scheduler.wake(self, by: context.shard.now + span)
    }

    /// Waits for the next deadline; a disk read that is in progress ends the wait too.
    private func sleep(from now: Timestamp) {
        guard let next = [timers.first?.time, youngUntil].compactMap({ $0 }).min() else { return }
        // The minimum lets a dense series of deadlines share their log entries.
        let left = Instant.Span(nanoseconds: min(next.rawValue - min(next, now).rawValue, 1 << 50))
        wait(max(left, Self.movePause))
    }

    // MARK: Finding jobs

    private var nextUnread: Sequence? {
        groups.withTopic(slot) { [firstUnread] in $0.forms.statedDeadlines.first(from: firstUnread)
        }
    }

    private var hasStaleTimers: Bool {
        let live = groups.withTopic(slot) { $0.forms.statedDeadlines.count }
        return UInt64(timers.count) > 2 * live + UInt64(Self.batchMax)
    }

    /// Sets the timers of some jobs that state a deadline, and returns whether it has read any.
    private func readStated() -> Bool {
        if hasStaleTimers {
            let live = groups.withTopic(slot) { $0.forms.statedDeadlines }
            context.scheduler.charge(steps: timers.count)
            timers.removeAll { !live.contains($0) }
        }
        if timers.isExhausted, nextUnread == nil {
            timers = Timers()
            firstUnread = .zero
        }
        var count = 0
        while count < Self.batchMax, let sequence = nextUnread {
            var deadline: Timestamp?
            let isRead = read(sequence, readsAhead: count > 8) {
                deadline = JobDeadline.of($0, expireAfter: expireAfter)
            }
            guard isRead else { break }
            if let deadline { timers.insert(MessageTimer(sequence, at: deadline)) }
            firstUnread = sequence.next
            count += 1
        }
        if count > 0, !memory.hasSpare { timers.shed(over: Self.timersMin) }
        charge()
        return count > 0
    }

    /// Takes some timers that are due, and returns whether there were any.
    private func takeTimers(at now: Timestamp) -> Bool {
        while overdue.count < Self.batchMax, timers.first?.time ?? Timestamp(.max) <= now,
            let timer = timers.popFirst()
        {
            overdue.append(timer.sequence)
        }
        return !overdue.isEmpty
    }

    /// Takes some jobs that are older than ``expireAfter``, and returns whether there were any.
    private func readOldest(at now: Timestamp) -> Bool {
        guard expireAfter > 0, youngUntil ?? now <= now else { return false }
        youngUntil = nil
        var count = 0
        while count < Self.batchMax {
            let (sequence, end) = groups.withTopic(slot) { [oldestYoung] in
                ($0.firstReady(from: oldestYoung), $0.appliedNextSequence)
            }
            oldestYoung = min(sequence, end)
            var stored = Timestamp.zero
            guard sequence < end, read(sequence, readsAhead: count > 8, { stored = $0.time }) else {
                break
            }
            let deadline = JobDeadline.end(after: expireAfter, from: stored)
            guard deadline <= now else {
                youngUntil = deadline
                break
            }
            overdue.append(sequence)
            oldestYoung = sequence.next
            count += 1
        }
        return count > 0
    }

    /// Lends a committed message to `use`, or returns `false` and runs again once it is loaded.
    private func read(_ sequence: Sequence, readsAhead: Bool, _ use: (Message) -> Void) -> Bool {
        if cursor?.contains(sequence) != true {
            cursor = context.cache.cursor(at: sequence, slot, readsAhead: readsAhead, for: self)
            guard cursor != nil else { return false }
        }
        cursor?.move(to: sequence)
        let isRead = cursor?.withMessage(of: slot, in: groups) { message in
            context.scheduler.charge(bytes: 512 + (message.body.headers?.count ?? 0))
            use(message)
        }
        if isRead != true { context.cache.retryLater(self) }
        return isRead == true
    }

    private func charge() {
        let bytes = timers.count * Timers.entrySize
        if bytes != chargedBytes { memory.charge(bytes - chargedBytes) }
        chargedBytes = bytes
    }

    // MARK: Giving jobs up

    /// Handles all overdue jobs, or returns `false` and runs again later.
    private func giveUpOverdue(_ workers: ConsumerRunner?) -> Bool {
        guard !overdue.isEmpty else { return true }
        // A reservation of a moved job then follows the move in the log, so it is never sent.
        defer {
            context.lower.broker.commits.finishChunk(slot)
            context.lower.broker.jobs.discarder.logRemovals(slot)
        }
        while let sequence = overdue.first {
            guard context.scheduler.hasBudget else {
                context.scheduler.yield(self)
                return false
            }
            context.scheduler.charge(steps: 16)
            if let span = giveUp(sequence, workers) {
                wait(span)
                return false
            }
            overdue.popFirst()
        }
        return true
    }

    /// Handles one job, or returns the pause after which to try again.
    private func giveUp(_ sequence: Sequence, _ workers: ConsumerRunner?) -> Instant.Span? {
        let jobs = context.lower.broker.jobs
        guard groups.withTopic(slot, { $0.isLive(sequence) }) else { return nil }
        let moves =
            jobs.mover.obstacle(to: .death, slot) == nil && !jobs.discarder.dropsExpired(slot)
        if let workers, !groups.withTopic(slot, { $0.forms.delayed.contains(sequence) }) {
            if moves, workers.progress.deadCount >= Self.batchMax { return Self.movePause }
            if workers.expire(sequence) { return nil }
        }
        let letter = DeadLetter(cause: .expired(""), deliveries: 0)
        if moves {
            switch jobs.mover.move(sequence, to: .dead(letter), slot) {
            case .moved: context.counters.deadLetters += 1
            case .gone: break
            case .later: return loadOverdue()
            }
            return nil
        }
        switch jobs.discarder.discard(sequence, cause: letter.cause, after: .seconds(0), slot) {
        case .removed: return nil
        case .kept: return Self.pause
        case .later: return loadOverdue()
        }
    }

    /// Starts to load the overdue jobs, and returns the pause for that.
    private func loadOverdue() -> Instant.Span {
        context.lower.broker.jobs.mover.prefetch((0..<overdue.count).map { overdue[$0] }, slot)
        return Self.movePause
    }
}

extension TopicConsumers {
    /// Follows the log and the settings of a job queue, which needs no expirer without deadlines.
    func followDeadlines() {
        let groups = context.lower.replicas.groups
        guard !isStandby, let span = groups.withSettings(slot, { $0.stream.queue?.expireAfter })
        else { return }
        if expirer?.expireAfter ?? span != span {
            expirer.take()?.close()
            if let workers = self[JobQueue.consumerName] {
                OverdueJobs.forget(in: &workers.dispatcher)
            }
        }
        if expirer == nil,
            span > 0 || groups.withTopic(slot, { $0.forms.statedDeadlines.count }) > 0
        {
            expirer = JobExpirer(self, expireAfter: span)
        }
        expirer?.followLog()
    }
}
