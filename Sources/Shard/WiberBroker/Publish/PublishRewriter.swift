import WiberBase
import WiberCluster
import WiberMeta
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberSubject
import WiberTopic

/// Turns a publish into the message that its topic stores, without changing the topic.
///
/// It applies subject transforms, counters, schedules and delays. Some of those depend on an earlier
/// message, which may have to be read from disk first.
final class PublishRewriter {
    private let shard: ShardContext
    let groups: GroupTable
    let meta: MetaStore
    private let reports: TopicReports
    private let consumerLog: ConsumerLog
    let mapper: SubjectMapper
    let recent: RecentMessages
    let unfinishedJobs: UnfinishedJobs
    let dependencies: JobDependencies
    let workflows: WorkflowAdmission

    /// The last message of each subject in the atomic batch that is being checked.
    var batch: [[UInt8]: OwnedBody] = [:]

    init(_ lower: BrokerDependencies, _ consumerLog: ConsumerLog) {
        self.consumerLog = consumerLog
        shard = lower.shard
        groups = lower.replicas.groups
        reports = lower.cluster.reports
        mapper = SubjectMapper(groups)
        recent = RecentMessages(lower)
        unfinishedJobs = UnfinishedJobs(lower, consumerLog)
        meta = lower.cluster.meta
        dependencies = JobDependencies(lower, consumerLog)
        workflows = WorkflowAdmission(lower, dependencies)
    }

    /// Starts to load the earlier message that a publish needs, and returns whether it is there.
    ///
    /// A publish whose subject is not loaded counts as ready, because it waits for that subject.
    func loadEarlier(for publish: PublishRun.Publish, _ slot: GroupSlot) -> Bool {
        let (body, group) = (publish.body, groups[slot])
        if groups.withSettings(slot, { $0.isJobQueue }) {
            return loadDependencies(of: publish, slot)
        }
        var needed: Sequence?
        if group.configuration.stream.isCounter {
            needed = try? newest(
                of: mapper.subject(of: body, slot) ?? subject(of: body, slot),
                slot
            )
        } else if group.configuration.stream.isDelayQueue {
            needed = DelayRules.replaced(by: body)
        } else if publish.options.has(.scheduler), group.configuration.stream.allowsSchedules {
            needed = try? newest(
                of: NATSHeaders.bytes(of: .scheduler, in: body.headers) ?? [],
                slot
            )
        }
        guard let needed else { return true }
        return (try? message(needed, slot)) != nil || !isLive(needed, slot)
    }

    /// Returns the changes to a publish.
    ///
    /// `count` is the number of earlier messages in its atomic batch.
    func rewrite(
        _ publish: PublishRun.Publish,
        after count: Int = 0,
        _ context: borrowing PublishAdmission.Context
    ) throws(PublishRefusal) -> Rewrite {
        let (slot, group) = (context.slot, context.group)
        let rules = context.rules.dedup.jobs.map { JobRules(reader: $0, group: group) }
        try rules?.check(publish)
        guard let rules else { return try applyFeatures(publish, now: context.now, slot) }
        if publish.options.has(.counter) { _ = try applyFeatures(publish, now: context.now, slot) }
        if publish.options.hasWiberHeader {
            try JobRules.checkAttemptLimit(of: publish.body, at: meta.level)
        }
        var rewrite: Rewrite = try place(publish, after: count, rules, context)
        if publish.options.hasWiberHeader {
            try PriorityHeader.checkJob(
                publish.body,
                consumers: consumerLog.consumers(slot)
            )
            try DeadlineHeaders.resolve(
                of: publish.body,
                now: context.now,
                deadJobsFillQuota: groups.withTopic(slot) { $0.deadJobsFillQuota },
                in: &rewrite
            )
        }
        var next: Sequence { groups.withTopic(slot) { $0.admittedNextSequence } }
        rules.addID(
            of: publish,
            at: Sequence(next.rawValue &+ UInt64(count)),
            to: &rewrite
        )
        return rewrite
    }

    private func applyFeatures(
        _ publish: PublishRun.Publish,
        now: Timestamp,
        _ slot: GroupSlot
    ) throws(PublishRefusal) -> Rewrite {
        let (body, options, group) = (publish.body, publish.options, groups[slot])
        guard !group.configuration.stream.isDelayQueue else {
            return try delay(publish, now: now, slot)
        }
        let mapped = mapper.subject(of: body, slot)
        guard mapped?.count ?? 0 <= SubjectTransform.lengthMax else {
            throw PublishRefusal(.tooLarge)
        }
        var rewrite = Rewrite()
        if group.configuration.stream.isCounter {
            guard options.has(.counter) else { throw PublishRefusal(.incrementMissing) }
            var old = try counter(mapped ?? subject(of: body, slot), slot)
            rewrite = try old.counter.add(body, options)
            rewrite.superseded = old.sequence
        } else if options.usesFeature, body.internalID == nil, body.hops == 0 {
            // The headers of a dead letter or of a republished message have had their effect.
            rewrite = try schedule(publish, mapped ?? subject(of: body, slot), now: now, slot)
        }
        rewrite.subject = mapped
        if rewrite.timer == nil, options.has(.timeToLive), let headers = body.headers {
            rewrite.headers =
                DeleteMarker.raisingTimeToLive(in: headers, group.configuration) ?? rewrite.headers
        }
        return rewrite
    }

    /// Returns the changes to the message of a source, in a topic with counters.
    func aggregate(_ copy: MessageBody, _ slot: GroupSlot) throws(PublishRefusal) -> Rewrite {
        var counter = try counter(subject(of: copy, slot), slot).counter
        return try counter.add(copy: copy)
    }

    /// Follows a new message, and keeps it if later publishes may need it before it is committed.
    @inline(__always)
    func didStore(
        _ body: MessageBody,
        _ sequence: Sequence,
        at time: Timestamp,
        replacing old: Sequence?,
        _ context: borrowing PublishAdmission.Context
    ) {
        let slot: GroupSlot = context.slot
        guard context.rules.dedup.jobs == nil else {
            let form: JobForm? = body.jobForm
            guard form == .blocked || form == .outcome || WorkflowPlace.isStated(in: body) else {
                return
            }
            // Most blocked jobs move soon, when their chunk has already left the memory.
            if form == .blocked { recent.remember(body, sequence, at: time, slot) }
            let length: Int = body.encodedLength
            let new = Message(
                sequence: sequence,
                time: time,
                lamport: 0,
                length: length,
                body: body
            )
            return dependencies.didStore(new, form: form, replacing: old, slot)
        }
        guard groups[slot].configuration.stream.isCounter || body.timer != nil,
            !groups[slot].configuration.holdsDelayed
        else { return }
        recent.remember(body, sequence, at: time, slot)
    }

    // MARK: Earlier messages

    /// The subject of a message, which its body lacks if it is the topic's own.
    func subject(of body: MessageBody, _ slot: GroupSlot) -> [UInt8] {
        body.subject.map { Array($0) } ?? groups[slot].ownSubject
    }

    /// The sequence of a subject's newest message, or zero if it has none.
    ///
    /// - Throws: A refusal if the index or the subject is not loaded.
    func newest(of subject: [UInt8], _ slot: GroupSlot) throws(PublishRefusal) -> Sequence {
        let newest = subject.withUnsafeBytes { subject -> Sequence? in
            var body = MessageBody(payload: subject)
            body.subject = subject
            return groups.withTopic(slot) { try? $0.newestSequence(of: body) }
        }
        guard let newest else { throw PublishRefusal(.subjectsUnknown) }
        return newest
    }

    private func isLive(_ sequence: Sequence, _ slot: GroupSlot) -> Bool {
        groups.withTopic(slot) { $0.isLive(sequence) }
    }

    /// Returns a message, or `nil` if it does not exist.
    private func message(
        _ sequence: Sequence,
        _ slot: GroupSlot
    ) throws(PublishRefusal) -> OwnedBody? {
        guard isLive(sequence, slot) else { return nil }
        guard let found = recent.message(sequence, slot) else {
            throw PublishRefusal(.messageLoading)
        }
        return found.body
    }

    // MARK: Features

    /// Returns a counter, and the sequence of the stored message that has its value.
    private func counter(
        _ subject: [UInt8],
        _ slot: GroupSlot
    ) throws(PublishRefusal) -> (counter: Counter, sequence: Sequence) {
        if let earlier = batch[subject] { return (try Counter(earlier), .zero) }
        var last = try newest(of: subject, slot)
        if Mutant.counterFromCommitted.isOn {
            let walks = [SubjectWalk(pattern: subject)]
            var search = MessageSearch(.newest, walks: walks, in: .zero..<Sequence(.max))
            _ = search.advance(in: groups[slot].topic, most: .max)
            last = search.popFirst() ?? .zero
        }
        return (try Counter(try message(last, slot)), last)
    }

    /// Handles the headers of the features in a topic that has no counters and is no delay queue.
    private func schedule(
        _ publish: PublishRun.Publish,
        _ subject: [UInt8],
        now: Timestamp,
        _ slot: GroupSlot
    ) throws(PublishRefusal) -> Rewrite {
        let (body, options) = (publish.body, publish.options)
        if options.has(.delay), !groups[slot].configuration.isJobQueue {
            throw DelayRules.refusal("it is part of a batch")
        }
        if options.has(.replaces) {
            throw DelayRules.refusal("\(Header.replaces) needs \(Header.delay)")
        }
        if options.has(.counter) {
            _ = try Counter.increment(in: body)
            throw PublishRefusal(.countersDisabled)
        }
        var rewrite = Rewrite()
        if options.has(.schedule) {
            let topic: TopicConfiguration = groups[slot].configuration
            guard topic.stream.allowsSchedules else { throw PublishRefusal(.schedulesDisabled) }
            let schedule = try Schedule(body.headers, zones: shard.configuration.timeZones.offset)
            shard.work.charge(steps: schedule.repeats ? 256 : 16)
            guard let first = schedule.run(after: now, start: now) else {
                throw PublishRefusal(.schedulePatternInvalid)
            }
            try schedule.check(subject: subject, in: topic)
            rewrite.timer = min(first, Schedule.end(of: body, start: now, in: topic))
            if !options.has(.rollup) {
                let field = (Header.rollup, Array("sub".utf8))
                rewrite.headers = NATSHeaders.rewritten(
                    body.headers,
                    dropping: { $0.isHeader(.rollup) },
                    adding: [field]
                )
            } else if options.rollup(in: body.headers) != .subject {
                throw PublishRefusal(.scheduleRollupInvalid)
            }
            guard rewrite.headers?.count ?? 0 <= NATSHeaders.lengthMax else {
                throw PublishRefusal(.tooLarge)
            }
        }
        if options.has(.scheduler) || options.has(.scheduleNext) {
            rewrite.replaced = try cancelledSchedule(body, subject, slot)
        }
        return rewrite
    }

    /// Returns the schedule that `Nats-Scheduler` cancels, or `nil` if its subject has none.
    private func cancelledSchedule(
        _ body: MessageBody,
        _ subject: [UInt8],
        _ slot: GroupSlot
    ) throws(PublishRefusal) -> PublishConditions.Replaced? {
        guard NATSHeaders.text(of: .scheduleNext, in: body.headers) == "purge",
            let scheduler = NATSHeaders.bytes(of: .scheduler, in: body.headers),
            scheduler != subject, Schedule.isLiteral(scheduler), batch[scheduler] == nil
        else { throw PublishRefusal(.schedulerInvalid) }
        guard groups[slot].configuration.stream.allowsSchedules else {
            throw PublishRefusal(.schedulesDisabled)
        }
        let sequence = try newest(of: scheduler, slot)
        guard let old = try message(sequence, slot) else { return nil }
        guard old.withBody({ $0.timer != nil }) else { throw PublishRefusal(.schedulerInvalid) }
        return PublishConditions.Replaced(sequence, length: old.length)
    }

    /// Returns the rules for the messages of a delay queue; `nil` if its target is missing.
    private func delayRules(_ slot: GroupSlot) -> DelayRules? {
        guard let target = groups.delayTarget(of: slot) else { return nil }
        let waiting = groups.withTopic(slot) { $0.admittedUsage }
        var usage = waiting
        if !groups[target].configuration.quota.isUnlimited, let report = reports.current(target) {
            usage = (usage.messages &+ report.messages, usage.bytes &+ report.bytes)
        }
        return DelayRules(target: groups[target].configuration, usage: usage, waiting: waiting)
    }

    private func delay(
        _ publish: PublishRun.Publish,
        now: Timestamp,
        _ slot: GroupSlot
    ) throws(PublishRefusal) -> Rewrite {
        let body = publish.body
        guard publish.options.has(.delay), body.internalID == nil, let subject = body.subject,
            let rules = delayRules(slot)
        else {
            throw DelayRules.refusal("publish it to a subject of its topic, with \(Header.delay)")
        }
        var rewrite = try rules.rewrite(body, publish.options, subject: Array(subject), now: now)
        guard let sequence = DelayRules.replaced(by: body) else { return rewrite }
        // The same subject shows that the publisher has the permission for the old message.
        let old = try message(sequence, slot)
        if let old, old.withBody({ self.subject(of: $0, slot) }) == rewrite.subject {
            let growth = body.payload.count + (body.headers?.count ?? 0) - old.length
            if growth > 0 { try rules.checkGrowth(by: UInt64(growth)) }
            rewrite.replaced = PublishConditions.Replaced(sequence, length: old.length)
            try old.withBody { old throws(PublishRefusal) in
                try DelayRules.keepID(of: old, at: sequence, in: &rewrite)
            }
        } else {
            rewrite.isStale = true
        }
        return rewrite
    }
}
