package import WiberBase
package import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberTime
import WiberTopic

/// Runs the schedules of job queues, and performs the requests about them
/// (docs/design/jobs.md#schedules).
///
/// The requests for one queue run one at a time, and each ends with its commit. A queue without
/// requests has no state here.
package final class NamedSchedules: TopicComponent {
    /// A change of one schedule.
    package enum Change {
        case create(ScheduleRequest)
        case pause, resume, delete
        /// Adds a run now, which the response has as the schedule's only last run.
        case run
    }

    /// A request to the leader of a job queue.
    package enum Request {
        case list(after: String)
        /// Corrects the runs that a wrong clock has planned.
        case replan
        /// `check` can refuse the change of the present settings, which a new schedule lacks.
        case change(name: String, Change, check: (ScheduleRequest?) -> APIError?)
    }

    /// Receives the schedules of a list, or the one schedule of a change.
    package typealias Completion = (Result<SchedulePage, APIError>) -> Void

    private final class Call {
        let request: Request
        let deadline: Instant
        let completion: Completion
        var page = SchedulePage()
        var byteCount = 0
        /// The name of the last schedule whose plan has been examined.
        var replanned: ByteString = ""
        /// The end of the messages that the response reflects, once it is decided.
        var end: Sequence?
        var removed: Sequence?
        /// For a deletion, the search for the records of the schedule's runs, and its results.
        var recordScan: SubjectScan?
        var records: [(sequence: Sequence, length: UInt32)] = []

        /// The error for a timeout or for a change of leader; a repeated run would add a second job.
        var interruption: APIError {
            guard end != nil, case .change(_, .run, _) = request else { return .unavailable }
            return .outcomeUnknown
        }

        init(_ request: Request, deadline: Instant, _ completion: @escaping Completion) {
            self.request = request
            self.deadline = deadline
            self.completion = completion
        }
    }

    private final class Session {
        /// The scan finds the schedules before this sequence; later ones are noted when written.
        let start: Sequence
        var scan = SubjectScan(pattern: JobForm.schedule.subject("*".utf8), for: .newest)
        var sequences: [ByteString: Sequence] = [:]
        var calls: [Call] = []

        init(start: Sequence) { self.start = start }
    }

    private static let callsMax = 64
    /// The approximate time after which a postponed run is tried again, in nanoseconds.
    private static let pause: UInt64 = 1_000_000_000
    private static let timeout = Instant.Span.seconds(5)
    /// The number of schedules and their size in bytes at which a page ends.
    private static let pageMax = (count: 100, bytes: 128 << 10)

    private let shard: ShardContext
    private let groups: GroupTable
    private let consumerLog: ConsumerLog
    private let topics: TopicWriter
    private let scanner: IndexScanner
    private let writer: ScheduleWriter
    private var sessions: [GroupSlot: Session] = [:]
    /// The latest time since the last replanning, in seconds, of each topic that is far ahead.
    private var replannedAt: [GroupSlot: Int] = [:]
    private var missedCount: UInt64 = 0
    private var skippedCount: UInt64 = 0

    init(
        _ lower: BrokerDependencies,
        _ consumerLog: ConsumerLog,
        _ admission: PublishAdmission,
        _ retention: Retention
    ) {
        shard = lower.shard
        groups = lower.replicas.groups
        topics = lower.topics
        self.consumerLog = consumerLog
        scanner = IndexScanner(lower, admission)
        writer = ScheduleWriter(lower, consumerLog, admission, retention)
    }

    // MARK: Running

    /// Acts on the timer of a schedule, or returns `false` if it must wait.
    func fire(_ sequence: Sequence, at now: Timestamp, _ slot: GroupSlot) -> Bool {
        guard !writer.isHeldBack(slot) else {
            // The delayed jobs behind this timer must not wait too. With a fixed pause, the same
            // schedules would always come too late for the rate.
            let pause = Self.pause / 4 + shard.random.next() % Self.pause
            topics[slot].rearm(MessageTimer(sequence, at: Timestamp(now.rawValue &+ pause)))
            return true
        }
        guard let stored = writer.load(sequence, slot) else { return false }
        guard let next = stored.info.nextRun else { return true }
        guard next <= now else {
            topics[slot].rearm(MessageTimer(sequence, at: next))  // The clock was set back.
            return true
        }
        if writer.mayWrite(slot), fire(stored, at: now, slot) != nil { return true }
        groups.retryLater(slot)
        return false
    }

    private func fire(
        _ old: ScheduleWriter.Stored,
        at now: Timestamp,
        _ slot: GroupSlot
    ) -> ScheduleWriter.Stored? {
        guard let new = writer.fire(old, at: now, slot) else { return nil }
        missedCount &+= new.info.missedRuns &- old.info.missedRuns
        skippedCount &+= new.info.skippedRuns &- old.info.skippedRuns
        sessions[slot]?.sequences[ByteString(new.info.name)] = new.sequence
        return new
    }

    /// Replans the schedules after an election or a step back, if their timestamps are far ahead.
    package func sweep(_ slot: GroupSlot) {
        guard groups[slot].isLeader, groups.withSettings(slot, { $0.isJobQueue && !$0.isInert }),
            groups.withTopic(slot, { $0.forms.schedules.count }) > 0
        else { return }
        let now = shard.clock.estimate.wholeSeconds
        let limit = now + ScheduleInfo.clockStepMax
        guard groups.withTopic(slot, { $0.newestTime }).wholeSeconds > limit else {
            replannedAt[slot] = nil
            return
        }
        if let latest = replannedAt[slot], latest <= limit {
            replannedAt[slot] = max(latest, now)
            return
        }
        replannedAt[slot] = now
        let retry = { [unowned self] in
            if replannedAt.removeValue(forKey: slot) != nil { groups.requestSweep(of: slot) }
        }
        do { try submit(.replan, slot) { if case .failure = $0 { retry() } } } catch { retry() }
    }

    /// Continues to replan, and returns whether all schedules have been examined.
    private func replan(_ call: Call, _ session: Session, _ slot: GroupSlot) -> Bool {
        shard.work.charge(steps: 4 * session.sequences.count)
        let rest = session.sequences.filter { $0.key > call.replanned }.sorted { $0.key < $1.key }
        for (name, sequence) in rest {
            guard writer.mayWrite(slot), let old = writer.load(sequence, slot) else { return false }
            var info = old.info
            // A schedule with invalid times is paused when its timer fires.
            if let times = try? Timetable(
                info.settings,
                zones: shard.configuration.timeZones.offset
            ) {
                info.replan(times, at: shard.clock.estimate)
            }
            if info != old.info {
                guard let new = writer.store(info, replacing: old, slot) else { return false }
                session.sequences[name] = new.sequence
            }
            call.replanned = name
            shard.work.charge(steps: 512)
            if shard.work.isExhausted { return false }
        }
        return true
    }

    // MARK: Requests

    /// Begins a request as the leader of a job queue, whose leadership a majority has confirmed.
    package func submit(
        _ request: Request,
        _ slot: GroupSlot,
        completion: @escaping Completion
    ) throws(APIError) {
        // The check also limits the memory of a waiting request.
        if case .change(_, .create(let new), _) = request { _ = try writer.check(new, slot) }
        let start = groups.withTopic(slot) { $0.admittedNextSequence }
        let session = sessions[slot] ?? Session(start: start)
        guard session.calls.count < Self.callsMax else { throw .tooManyRequests }
        session.calls.append(Call(request, deadline: shard.now + Self.timeout, completion))
        sessions[slot] = session
        groups.markDirty(slot)
        groups.retryLater(slot)
    }

    /// Returns whether a queue has space for a schedule with this ``ScheduleRules/length(of:)``.
    package func hasSpace(forLength length: Int, _ slot: GroupSlot) -> Bool {
        writer.hasSpace(forLength: length, slot)
    }

    /// Continues the requests of a queue, until one has to wait.
    func advance(_ slot: GroupSlot) {
        guard !sessions.isEmpty, let session = sessions[slot] else { return }
        guard groups[slot].isLeader, !groups[slot].configuration.isInert else { return reset(slot) }
        while sessions[slot] === session, let call = session.calls.first {
            let result: Result<SchedulePage, APIError>
            do throws(APIError) {
                guard shard.now < call.deadline else { throw call.interruption }
                guard try advance(call, session, slot) else { return groups.retryLater(slot) }
                result = .success(call.page)
            } catch {
                result = .failure(error)
            }
            guard sessions[slot] === session else { return }
            session.calls.removeFirst()
            if session.calls.isEmpty { sessions[slot] = nil }
            call.completion(result)
            if shard.work.isExhausted { return groups.markDirty(slot) }
        }
    }

    func didCommit(in slot: GroupSlot) {
        if !sessions.isEmpty, sessions[slot] != nil { groups.markDirty(slot) }
    }

    /// Returns whether the response is decided and committed.
    private func advance(
        _ call: Call,
        _ session: Session,
        _ slot: GroupSlot
    ) throws(APIError) -> Bool {
        if call.end == nil {
            guard findNames(session, slot) else { return false }
            switch call.request {
            case .list(let after):
                guard list(after: after, call, session, slot) else { return false }
            case .replan:
                guard replan(call, session, slot) else { return false }
            case .change(let name, let change, let check):
                var old: ScheduleWriter.Stored?
                if let sequence = session.sequences[ByteString(name)] {
                    old = writer.load(sequence, slot)
                    guard old != nil else { return false }
                }
                if let refusal = check(old?.info.settings) { throw refusal }
                if case .delete = change, !findRecords(of: name, call, slot) { return false }
                guard let info = try perform(change, name, old, session, slot) else { return false }
                if case .delete = change { call.removed = old?.sequence }
                for (sequence, length) in call.records { remove(sequence, length: length, slot) }
                call.page.schedules = [info]
            }
            call.end = groups.withTopic(slot) { $0.admittedNextSequence }
        }
        return groups.withTopic(slot) { topic in
            topic.appliedNextSequence >= call.end ?? .zero
                && (call.removed == nil || topic.isRemoved(call.removed ?? .zero))
        }
    }

    /// Continues to look up the schedules in the subject index, and returns whether all are known.
    private func findNames(_ session: Session, _ slot: GroupSlot) -> Bool {
        if session.scan.isDone { return true }
        guard groups.withTopic(slot, { $0.appliedNextSequence }) >= session.start,
            !consumerLog.awaitsJobRepair(slot)
        else { return false }
        var found: [(name: ByteString, sequence: Sequence)] = []
        let isDone: Bool = scanner.advance(&session.scan, in: .zero..<session.start, slot) {
            messages in
            let name = ByteString(bytes: JobForm.schedule.name(in: messages.subject))
            messages.forEachSequence { found.append((name, $0)) }
        }
        // Only a forged backup can exceed the limit.
        for (name, sequence) in found where session.sequences.count < 2 * ScheduleRequest.countMax {
            guard groups.withTopic(slot, { $0.isLive(sequence) }) else { continue }
            session.sequences[name] = sequence
        }
        return isDone
    }

    /// Continues to look up the records of runs, which a new schedule with the name must not show.
    private func findRecords(of name: String, _ call: Call, _ slot: GroupSlot) -> Bool {
        var scan: SubjectScan =
            call.recordScan.take() ?? SubjectScan(literal: JobForm.run.subject(name.utf8))
        defer { call.recordScan = scan }
        return scanner.advance(&scan, in: .zero..<Sequence(.max), slot) { records in
            records.forEachRow { call.records.append(($0, $1)) }
        }
    }

    private func remove(_ sequence: Sequence, length: UInt32, _ slot: GroupSlot) {
        topics[slot].remove(sequence, length: length)
        groups.markActive(slot)
        shard.requestTopicSweep()
    }

    private func list(after: String, _ call: Call, _ session: Session, _ slot: GroupSlot) -> Bool {
        let last = ByteString(call.page.schedules.last?.name ?? after)
        shard.work.charge(steps: 4 * session.sequences.count)
        let rest = session.sequences.filter { $0.key > last }.sorted { $0.key < $1.key }
        for (_, sequence) in rest {
            guard call.page.schedules.count < Self.pageMax.count,
                call.byteCount < Self.pageMax.bytes
            else {
                call.page.next = call.page.schedules.last?.name ?? ""
                break
            }
            guard let stored = writer.load(sequence, slot) else { return false }
            call.page.schedules.append(stored.info)
            call.byteCount += stored.length
        }
        return true
    }

    /// Makes a change, or returns `nil` if it must wait.
    private func perform(
        _ change: Change,
        _ name: String,
        _ found: ScheduleWriter.Stored?,
        _ session: Session,
        _ slot: GroupSlot
    ) throws(APIError) -> ScheduleInfo? {
        var old = found
        if case .delete = change, let old {
            guard groups[slot].acceptsProposals else { return nil }
            remove(old.sequence, length: UInt32(clamping: old.length), slot)
            session.sequences[ByteString(name)] = nil
            return old.info
        }
        if case .run = change {
            guard let old else { throw .noSchedule(name) }
            return try writer.runNow(old.info, slot)
        }
        guard writer.mayWrite(slot) else { return nil }
        // A new leader may not have loaded its timers, and the change must not swallow a due run.
        if let found, found.info.isDue(at: shard.clock.estimate) {
            old = fire(found, at: shard.clock.estimate, slot)
            guard old != nil, writer.mayWrite(slot) else { return nil }
        }
        let new = try changed(old?.info, by: change, name, slot)
        guard new != old?.info else { return new }
        try ScheduleRules.admit(
            new.settings,
            replacing: old?.info.settings,
            among: session.sequences.count
        ) { writer.hasSpace(for: new.settings, slot) }
        let account = groups[slot].account
        // A pause only ever reduces the writes.
        let pauses = new.isPaused && old?.info.isPaused == false
        guard pauses || !shard.ownWrites.isOverRate(.request, in: account) else { throw .overRate }
        guard let stored = writer.store(new, replacing: old, slot) else { return nil }
        shard.ownWrites.note(stored.length, by: .request, for: account)
        session.sequences[ByteString(name)] = stored.sequence
        return new
    }

    private func changed(
        _ old: ScheduleInfo?,
        by change: Change,
        _ name: String,
        _ slot: GroupSlot
    ) throws(APIError) -> ScheduleInfo {
        var new = old ?? ScheduleInfo()
        new.name = name
        switch change {
        case .create(let settings):
            if settings.cron != new.settings.cron || settings.zone != new.settings.zone {
                new.nextRun = nil
            }
            if settings.zone != new.settings.zone { new.lastOffset = nil }
            new.settings = settings
        case .pause where old != nil:
            new.isPaused = true
            new.nextRun = nil
        case .resume where old != nil: new.isPaused = false
        case .pause, .resume, .delete, .run: throw .noSchedule(name)
        }
        if !new.isPaused, new.nextRun == nil {
            let times = try writer.check(new.settings, slot)
            new.start(times, at: shard.clock.estimate)
        }
        return new
    }

    // MARK: Lifecycle and metrics

    package func stopLeading(_ slot: GroupSlot) { reset(slot) }

    /// Ends the requests of a queue; the next leader may still commit their changes.
    package func reset(_ slot: GroupSlot) {
        if !replannedAt.isEmpty { replannedAt[slot] = nil }
        guard !sessions.isEmpty, let session = sessions.removeValue(forKey: slot) else { return }
        for call in session.calls { call.completion(.failure(call.interruption)) }
    }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_schedule_runs_missed_total",
                "Runs of named schedules that this node has counted as missed.",
                missedCount
            ),
            .counter(
                "wiber_schedule_runs_skipped_total",
                "Runs of named schedules that this node has skipped because they would overlap.",
                skippedCount
            ),
        ]
    }
}

extension APIError {
    /// The refusal of a change of a schedule that does not exist.
    package static func noSchedule(_ name: String) -> APIError {
        APIError(404, messageNotFound.code, "The queue has no schedule '\(name)'.")
    }

    /// The refusal of a change by a user who may not publish to the schedule's present subject.
    package static func foreignSchedule(_ name: String) -> APIError {
        APIError(
            403,
            10_003,
            "Permissions Violation: schedule '\(name)' has a subject to which this user may not"
                + " publish. Choose another name, or ask an administrator."
        )
    }
}
