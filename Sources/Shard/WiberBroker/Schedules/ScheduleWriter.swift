import WiberBase
import WiberCluster
import WiberConsumer
import WiberJetStream
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Checks and stores named schedules and their runs, as the leader of a job queue
/// (docs/design/jobs.md#schedules).
struct ScheduleWriter {
    /// A schedule, and the message that has it.
    struct Stored {
        let info: ScheduleInfo
        let sequence: Sequence
        let length: Int
    }

    private let shard: ShardContext
    private let disk: DiskHealth
    private let groups: GroupTable
    private let clocks: TopicClocks
    private let consumerLog: ConsumerLog
    private let admission: PublishAdmission
    private let retention: Retention

    init(
        _ lower: BrokerDependencies,
        _ consumerLog: ConsumerLog,
        _ admission: PublishAdmission,
        _ retention: Retention
    ) {
        self.retention = retention
        shard = lower.shard
        disk = lower.storage.disk
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        self.consumerLog = consumerLog
        self.admission = admission
    }

    /// Returns the schedule in a message, or `nil` if it must be loaded first.
    func load(_ sequence: Sequence, _ slot: GroupSlot) -> Stored? {
        guard let body = admission.rewriter.recent.message(sequence, slot)?.body else { return nil }
        shard.work.charge(formatted: body.length)
        let record = body.withBody { ScheduleRecord($0) } ?? ScheduleRecord()
        let info = record.schedule(in: groups[slot].configuration.name)
        return Stored(info: info, sequence: sequence, length: body.length)
    }

    // MARK: Checking

    /// Checks settings against their queue, and returns their times.
    func check(_ settings: ScheduleRequest, _ slot: GroupSlot) throws(APIError) -> Timetable {
        try rules(slot).times(of: settings)
    }

    private func rules(_ slot: GroupSlot) -> ScheduleRules {
        ScheduleRules(groups[slot].configuration.intended, shard)
    }

    /// Returns whether the queue's quota and its account have space for a run or a new schedule.
    func hasSpace(for settings: ScheduleRequest, _ slot: GroupSlot) -> Bool {
        hasSpace(forLength: ScheduleRules.length(of: settings), slot)
    }

    func hasSpace(forLength length: Int, _ slot: GroupSlot) -> Bool {
        guard admission.topics[slot].hasQuota(forLength: length) else { return false }
        if admission.hasSpace(length: length, within: admission.quotas.allowance(slot), slot) {
            return true
        }
        shard.tenancy.noteRefusal(by: .storage, in: groups[slot].account)
        return false
    }

    /// Returns whether a schedule has a run that is neither done, canceled nor dead.
    ///
    /// The index includes the open chunk, so the answer holds for the next message in the log. It is
    /// `nil` if the caller must wait.
    private func hasUnfinishedRun(_ name: String, _ slot: GroupSlot) -> Bool? {
        // A new leader would bring back a run whose removal is only queued.
        retention.logRemovals(slot)
        let list = ScheduledRun.listName(of: name.utf8)
        guard mayWrite(slot), groups.withTopic(slot, { $0.removalQueueCount }) == 0,
            admission.prepareIndex(slot),
            list.withUnsafeBytes({ admission.subjects.load($0, .newest, slot) })
        else { return nil }
        return (try? admission.rewriter.newest(of: list, slot)).map { $0 > .zero }
    }

    // MARK: Writing

    /// Returns whether a full disk or the account's rate limit postpones the due runs.
    func isHeldBack(_ slot: GroupSlot) -> Bool {
        disk.fullDisk != nil || shard.ownWrites.isOverRate(.timer, in: groups[slot].account)
    }

    /// Returns whether a schedule can be written now.
    func mayWrite(_ slot: GroupSlot) -> Bool {
        admission.mayAdmit(slot, isUrgent: true) && consumerLog.mayAppend(slot)
            && groups[slot].topic.mayReplace && !groups[slot].configuration.isRestoring
            && !shard.clock.refusesPublishes(as: shard.selfID)
    }

    /// Stores the due run of a schedule, and returns its new message, or `nil` to wait.
    ///
    /// - Precondition: ``mayWrite(_:)``.
    func fire(_ old: Stored, at now: Timestamp, _ slot: GroupSlot) -> Stored? {
        var info = old.info
        // A node that lacks the zone keeps the offset with which another one has planned.
        let planned = info.nextOffset.flatMap { $0.magnitude <= 86_400 ? $0 : nil }
        let zones = shard.configuration.timeZones
        guard ScheduleRequest.isValid(name: info.name),
            let times = try? Timetable(info.settings, zones: { zones.offset($0, $1) ?? planned })
        else {
            // An imported schedule has passed no checks. An attempt to resume it gives the reason.
            info.isPaused = true
            info.nextRun = nil
            info.missedRuns &+= 1
            info.lastMissed = now
            return store(info, replacing: old, slot)
        }
        let settings = info.settings
        guard
            let wouldOverlap = settings.overlap == "skip"
                ? hasUnfinishedRun(info.name, slot) : false
        else { return nil }
        let covered = ScheduleMark.time(in: consumerLog.appendedPositions(slot))
        let run = info.takeRun(times, at: now, wouldOverlap: wouldOverlap) { time in
            time > covered && (try? rules(slot).checkMessage(settings)) != nil
                && hasSpace(for: settings, slot)
        }
        let missed = min(info.missedRuns &- old.info.missedRuns, UInt64(Timetable.countedMax))
        shard.work.charge(steps: 256 * (1 + Int(missed)))
        let length = old.length + (run == nil ? 0 : settings.payload.utf8.count)
        shard.ownWrites.note(length, by: .timer, for: groups[slot].account)
        return store(info, replacing: old, run: run, slot)
    }

    /// Adds a run beside the schedule's times, or returns `nil` to wait.
    ///
    /// The schedule's message stays as it is.
    ///
    /// - Returns: The schedule, with the new job as its only last run.
    func runNow(_ info: ScheduleInfo, _ slot: GroupSlot) throws(APIError) -> ScheduleInfo? {
        guard disk.fullDisk == nil else {
            throw .schedule("Cannot add a run, because a disk is full. Free some space first.")
        }
        guard mayWrite(slot) else { return nil }
        let (settings, account): (ScheduleRequest, AccountName) = (
            info.settings, groups[slot].account
        )
        try rules(slot).checkMessage(settings)
        if settings.overlap == "skip" {
            guard let wouldOverlap = hasUnfinishedRun(info.name, slot) else { return nil }
            if wouldOverlap { throw .overlappingRun(of: info.name) }
        }
        guard hasSpace(for: settings, slot) else { throw .fullQueue }
        guard !shard.ownWrites.isOverRate(.request, in: account) else { throw .overRate }
        admission.commits.finishChunk(slot)
        let time: Timestamp = clocks.messageTime(slot)
        let (next, created): (Sequence, Timestamp) = groups.withTopic(slot) {
            ($0.admittedNextSequence, $0.nextTime(at: time))
        }
        var job = JobStatus()
        job.id =
            uuid(arriving: time, slot) ?? ScheduledRun.id(schedule: info.name, requestedAt: next)
        guard let (_, length) = append(message(of: info, run: time, id: job.id), at: time, slot)
        else { return nil }
        shard.ownWrites.note(length, by: .request, for: account)
        groups.markDirty(slot)
        job.key = Array(settings.subject.utf8).withUnsafeBytes { subject in
            groups.withSettings(slot) { JobReader($0)?.key(in: subject) }
                .map { ByteString(bytes: $0).text } ?? ""
        }
        (job.state, job.subject, job.attempts) = (.waiting, settings.subject, 0)
        (job.created, job.stored) = (created, created)
        var answer: ScheduleInfo = info
        answer.lastRuns = [job]
        return answer
    }

    /// Puts a schedule, its run and the removal of its old message into one log entry.
    ///
    /// - Precondition: ``mayWrite(_:)``.
    /// - Returns: `nil` if the topic cannot take messages now.
    func store(
        _ info: ScheduleInfo,
        replacing old: Stored?,
        run: Timestamp? = nil,
        _ slot: GroupSlot
    ) -> Stored? {
        admission.commits.finishChunk(slot)  // An empty chunk has space for both messages.
        let time = clocks.messageTime(slot)
        if let run {
            let id: String =
                uuid(arriving: time, slot)
                ?? ScheduledRun.id(schedule: info.name, time: run.wholeSeconds)
            guard append(message(of: info, run: run, id: id), at: time, slot) != nil else {
                return nil
            }
        }
        var record = ScheduleRecord()
        record.queue = groups[slot].configuration.name
        record.schedule = info
        let subject = JobForm.schedule.subject(info.name.utf8)
        let message = Rewrite(
            subject: subject,
            payload: ScheduleRecord.table.encode(record),
            timer: info.nextRun.map { JobForm.timer(at: $0, subject: subject) },
            replaced: old.map { PublishConditions.Replaced($0.sequence, length: $0.length) }
        )
        guard let (sequence, length) = append(message, at: time, slot) else { return nil }
        shard.work.charge(formatted: length)
        if let old { admission.rewriter.recent.forget(old.sequence, slot) }
        groups.markDirty(slot)
        return Stored(info: info, sequence: sequence, length: length)
    }

    /// Returns the job ID of the topic's next message, if the queue gives its jobs UUIDs.
    private func uuid(arriving time: Timestamp, _ slot: GroupSlot) -> String? {
        guard let source = groups.withSettings(slot, { JobUUID.Source($0) }) else { return nil }
        let created = groups.withTopic(slot) { $0.nextTime(at: time) }
        return String(decoding: JobUUID(created: created, in: source).text, as: UTF8.self)
    }

    private func message(of info: ScheduleInfo, run: Timestamp, id: String) -> Rewrite {
        let fields: [(Header, String)] = [
            (.jobID, id), (.jobSchedule, info.name), (.due, run.rfc3339),
        ]
        return Rewrite(
            subject: Array(info.settings.subject.utf8),
            headers: NATSHeaders.rewritten(
                nil,
                dropping: { _ in false },
                adding: fields.map { ($0, Array($1.utf8)) }
            ),
            payload: Array(info.settings.payload.utf8)
        )
    }

    private func append(
        _ message: Rewrite,
        at time: Timestamp,
        _ slot: GroupSlot
    ) -> (sequence: Sequence, length: Int)? {
        var blank = MessageBody(payload: UnsafeRawBufferPointer(start: nil, count: 0))
        blank.timer = message.timer
        var conditions = PublishConditions()
        conditions.isExempt = true
        conditions.replaced = message.replaced
        return message.apply(to: blank) { body -> (sequence: Sequence, length: Int)? in
            guard
                case .accepted(let sequence, _) = admission.append(body, conditions, at: time, slot)
            else { return nil }
            if body.jobForm == .schedule {
                admission.rewriter.recent.remember(body, sequence, at: time, slot)
            }
            return (sequence, body.encodedLength)
        }
    }
}
