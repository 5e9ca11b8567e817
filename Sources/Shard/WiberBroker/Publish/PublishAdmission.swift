import WiberBase
import WiberCluster
import WiberLog
import WiberPeerProtocol
import WiberRaft
import WiberRepair
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberSubject
import WiberTopic
import WiberTransport

/// Checks publishes on the leader, and adds them to the topic's open chunk.
///
/// The checks cover headers, conditions, duplicates and quotas. Replies that depend on the log wait
/// in the ``CommitQueue``.
final class PublishAdmission: TopicComponent {
    let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    let groups: GroupTable
    let topics: TopicWriter
    let clocks: TopicClocks
    private let ids: IDStore
    private let throttle: CatchUpThrottle
    let meta: MetaStore
    private let topicSync: TopicSync
    private let troubles: TopicTroubles
    let quotas: AccountQuotas
    let commits: CommitQueue
    private let idle: IdleExpiry
    private let reclaim: ReclaimPolicy
    unowned var interest: (any InterestOracle)?
    private let lastIDs: LastIDLoader
    let consumerLog: ConsumerLog
    let rewriter: PublishRewriter
    let subjects: PublishSubjects
    let republisher: Republisher
    let fences: FenceTable
    let lateReadings: LateReadings

    private var counters = Counters()

    private struct Counters {
        var refusedQuota: UInt64 = 0
        var duplicates: UInt64 = 0
        var refusedPublishes: UInt64 = 0
    }

    /// The values that the publishes of a run share.
    struct Context {
        let slot: GroupSlot
        let group: Group
        let rules: PublishRules
        /// `nil` if the storage of the topic's account has no limit.
        let allowance: StorageAllowance?
        /// The earliest timestamp for the next message.
        var now: Timestamp
        /// The timestamp of the last message that was added.
        var newest: Timestamp?
        /// The added messages that no consumer of an interest topic wants.
        var unwantedCount = 0
        /// Whether a publish has replaced a job that the queue's consumer could still reserve.
        var hasReplacedReadyJob: Bool = false
    }

    init(
        _ lower: BrokerDependencies,
        _ commits: CommitQueue,
        _ consumerLog: ConsumerLog,
        _ idle: IdleExpiry,
        _ reclaim: ReclaimPolicy
    ) {
        shard = lower.shard
        topics = lower.topics
        log = lower.storage.log
        disk = lower.storage.disk
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        ids = lower.replicas.ids
        throttle = lower.repair.throttle
        meta = lower.cluster.meta
        topicSync = lower.cluster.topicSync
        troubles = lower.cluster.reports.troubles
        quotas = lower.cluster.quotas
        self.commits = commits
        self.consumerLog = consumerLog
        self.idle = idle
        self.reclaim = reclaim
        lastIDs = LastIDLoader(lower, commits)
        rewriter = PublishRewriter(lower, consumerLog)
        subjects = PublishSubjects(lower, rewriter.mapper, rewriter.unfinishedJobs)
        republisher = Republisher(lower)
        fences = FenceTable(shard)
        lateReadings = LateReadings(lower)
    }

    // MARK: - Admitting publishes

    /// Returns whether this node may append messages to the topic now.
    ///
    /// Messages that are urgent do not wait for a replica that is catching up.
    /// A job that only changes its form, and so `isMove`, may use the disk's reserve.
    func mayAdmit(_ slot: GroupSlot, isUrgent: Bool = false, isMove: Bool = false) -> Bool {
        guard disk.fullDisk == nil || isMove && disk.hasSpaceForMoves && !reclaim.wouldMixJobs(slot)
        else { return false }
        let group = groups[slot]
        return !shard.isStopping && group.acceptsProposals && !topicSync.mayBeDeleted(slot)
            && !log.groups.mustWait(group.id) && !groups.needsExhaustedReplica(slot)
            && shard.clock.isReady(electedAt: group.electedAt) && isSafeFromIdleExpiry(slot)
            && (!group.configuration.isRestoring || meta.isCurrent) && !group.awaitsReopening
            && (isUrgent || !throttle.holdsPublishes(slot)) && !reclaim.holdIfOverrun(slot)
            && !consumerLog.awaitsJobRepair(slot)
    }

    /// Admits a run, and leaves the outcomes in it.
    ///
    /// The caller has checked ``mayAdmit(_:isUrgent:)``. `willAdmit` is called unless the run must wait.
    ///
    /// A run may need the subject index or the IDs on disk. If it `mayWait`, it is left untouched
    /// until they are available. Otherwise only the publishes that need them are refused.
    ///
    /// - Returns: `false` if the run must wait. The topic is then marked as dirty later.
    func admit(
        _ run: inout PublishRun,
        _ slot: GroupSlot,
        mayWait: Bool,
        willAdmit: () -> Void = {}
    ) -> Bool {
        var context = context(slot, now: clocks.messageTime(slot))
        let awaitsWrite = subjects.awaitsWrite(slot)
        guard awaitsWrite ? !mayWait : prepare(&run, context, mayWait: mayWait) else {
            finish(context)
            return false
        }
        willAdmit()
        let isClockRefused = shard.clock.refusesPublishes(as: shard.selfID)
        let refusal = context.rules.refusal ?? (isClockRefused ? .clockUntrusted : nil)
        let (publishes, keys) = (run.publishes, run.keys)
        for index in publishes.indices {
            do throws(PublishRefusal) {
                if let refusal { throw PublishRefusal(refusal) }
                if awaitsWrite { throw PublishRefusal(.subjectsUnknown) }
                try run.outcomes.requireSuccess(before: publishes[index].predecessorDistance)
                let key = keys.isEmpty ? PublishRun.Key() : keys[index]
                if publishes[index].body.isBatch {
                    try admit(batch: publishes[index].body, &context, &run.outcomes)
                } else {
                    try admit(publishes[index], key, &context, &run.outcomes)
                }
            } catch {
                counters.refusedPublishes += 1
                troubles.noteRefusal(error.outcome, slot)
                run.outcomes.record(error)
            }
        }
        if !keys.isEmpty || run.usesFeatures { ids[slot]?.forgetAnswers() }
        topics[slot].releaseSubjects(of: .run, count: run.count)
        finish(context)
        // A reservation of the replaced job then follows its removal in the log, so it is never sent.
        if context.hasReplacedReadyJob { commits.finishChunk(slot) }
        groups.markDirty(slot)
        return true
    }

    /// Adds a message of this node to the open chunk, unless the topic's state rules it out.
    ///
    /// - Returns: `nil` if the open chunk must be finished first.
    func append(
        _ body: MessageBody,
        _ conditions: PublishConditions,
        at time: Timestamp,
        _ slot: GroupSlot
    ) -> Admission? {
        var (context, key) = (context(slot, now: time), PublishRun.Key())
        let rollsUp = conditions.rollup == .subject
        guard !(context.rules.needsIndex || rollsUp) || prepareIndex(slot),
            conditions.isExempt || !subjects.awaitsWrite(slot),
            subjects.load(body.subject, context.rules.subjectNeed, rollsUp: rollsUp, slot)
        else { return .refused(.subjectsUnknown) }
        key.digest = context.rules.dedup.digest(of: body, shard.digester)
        if let digest = key.digest, !conditions.isExempt {
            let older = context.group.configuration.isMirror ? nil : ids[slot]
            key.older = hasSpaceForIDs(slot) ? older?.match(digest) ?? .known(nil) : .unknown
        }
        defer { finish(context) }
        guard context.group.topic.fits(length: body.encodedLength, wall: time) else { return nil }
        defer { topics[slot].releaseSubjects(of: .ownMessage, count: 1) }
        return add(body, conditions, key, &context)
    }

    /// Returns whether no pending deletion for idleness can affect new messages.
    private func isSafeFromIdleExpiry(_ slot: GroupSlot) -> Bool {
        if Mutant.claimIgnored.isOn { return true }
        return groups[slot].configuration.deleteAfterIdle == nil || idle.hasClaim(slot)
    }

    // MARK: - The start and the end of a run

    private func context(_ slot: GroupSlot, now: Timestamp) -> Context {
        let group = groups[slot]
        return Context(
            slot: slot,
            group: group,
            rules: groups.withSettings(slot) { PublishRules($0) },
            allowance: quotas.allowance(slot),
            now: now
        )
    }

    private func finish(_ context: Context) {
        shard.work.charge(steps: groups.subjectBudget.takeSteps())
        guard let newest = context.newest else { return }
        if context.allowance != nil { quotas.didGrow(context.slot) }
        shard.clock.merge(LogicalTime(hlc: newest, lamport: 0))
        clocks.updatedClock(context.slot)
    }

    /// Requests the subject index, and returns whether it is loaded; if not, a sweep follows soon.
    func prepareIndex(_ slot: GroupSlot) -> Bool {
        if topics[slot].prepareIndex() { return true }
        shard.requestSweep(by: shard.now + .milliseconds(5))
        return false
    }

    private func hasSpaceForIDs(_ slot: GroupSlot) -> Bool {
        if groups.withTopic(slot, { $0.ids.hasSpace }) { return true }
        groups.retryLater(slot)
        return false
    }

    /// Loads what a run depends on, and returns `false` if it should wait for that.
    func prepare(_ run: inout PublishRun, _ context: Context, mayWait: Bool) -> Bool {
        let slot = context.slot
        let hasIndex = !(context.rules.needsIndex || run.needsIndex) || prepareIndex(slot)
        guard hasIndex || !mayWait else { return false }
        var isReady = subjects.load(run, context.rules, for: .run, slot) || !mayWait
        guard findKeys(&run, context, mayWait: mayWait) else { return false }
        guard mayWait, run.usesFeatures else { return isReady }
        for publish in run.publishes {
            if !publish.body.isBatch {
                isReady = rewriter.loadEarlier(for: publish, slot) && isReady
            } else if publish.body.internalID?.count != MoveClaim.length,
                var batch = BatchEnvelope.open(publish.body)?.run
            {
                isReady = prepare(&batch, context, mayWait: true) && isReady
            }
        }
        return isReady
    }

    /// Computes the deduplication keys of a run, and returns `false` if it should wait for the disk.
    private func findKeys(_ run: inout PublishRun, _ context: Context, mayWait: Bool) -> Bool {
        let rule = context.rules.dedup
        guard rule.applies(hasIDs: run.hasIDs) else { return true }
        let (older, hasSpace) = (ids[context.slot], hasSpaceForIDs(context.slot))
        if mayWait, !hasSpace || older?.isBusy == true { return false }
        let digester = shard.digester
        groups.withTopic(context.slot) { topic in
            for publish in run.publishes {
                let digest = publish.body.isBatch ? nil : rule.digest(of: publish.body, digester)
                if let digest { topic.ids.prefetch(digest) }
                run.keys.append(PublishRun.Key(digest: digest))
            }
        }
        if rule.jobs?.queue.isFIFO == true, hasSpace {
            let isKnown = findKeysInBothScopes(&run, context, digester) {
                PublishRun.Key(digest: $0, older: older?.match($0) ?? .known(nil))
            }
            return isKnown || !mayWait
        }
        guard older != nil || !hasSpace else { return true }
        var isKnown = true
        for index in run.keys.indices {
            guard let digest = run.keys[index].digest else { continue }
            run.keys[index].older = hasSpace ? older?.match(digest) ?? .known(nil) : .unknown
            if case .unknown = run.keys[index].older { isKnown = false }
        }
        return isKnown || !mayWait
    }

    // MARK: - One publish

    /// Stores a publish in the form that its topic gives it.
    @inline(__always)
    func admit(
        _ publish: PublishRun.Publish,
        _ key: PublishRun.Key,
        _ context: inout Context,
        _ outcomes: inout PublishOutcomes
    ) throws(PublishRefusal) {
        try checkSize(of: publish, context)
        guard context.rules.rewrites || publish.options.usesFeature else {
            return try store(publish.body, publish.options, nil, key, &context, &outcomes)
        }
        let rewrite = try rewriter.rewrite(publish, context)
        try rewrite.apply(to: publish.body) { body throws(PublishRefusal) in
            let options = rewrite.options(of: body, given: publish.options)
            try store(body, options, rewrite, key, &context, &outcomes)
        }
    }

    @inline(__always)
    func checkSize(of publish: PublishRun.Publish, _ context: Context) throws(PublishRefusal) {
        guard !publish.isMalformed else { throw PublishRefusal(.tooLarge) }
        guard !context.rules.isTooLarge(publish.body) else { throw PublishRefusal(.overSizeLimit) }
    }

    /// Sets the fields of a message that come from its headers, and returns its conditions.
    @inline(__always)
    func resolve(
        _ body: inout MessageBody,
        _ options: PublishOptions,
        _ rewrite: Rewrite?,
        _ context: inout Context
    ) throws(PublishRefusal) -> PublishConditions {
        let headers = body.headers
        if options.has(.expectedTopic),
            options.value(of: .expectedTopic, in: headers)?.elementsEqual(context.group.nameBytes)
                != true
        {
            throw PublishRefusal(.wrongTopic)
        }
        var conditions = PublishConditions()
        // The rollup and the TTL of a delayed message apply in its target.
        if !context.rules.isDelayQueue {
            if !options.isPlain { conditions = try context.rules.conditions(options, in: headers) }
            body.timeToLive = try context.rules.timeToLive(options, in: headers)
        }
        if let timer = rewrite?.timer { body.timer = timer }
        rewrite?.apply(to: &conditions)
        if options.hasWiberHeader {
            try PriorityHeader.check(in: headers)
            body.eventTime = try applyTimeHeaders(options, headers, &context)
        }
        return conditions
    }

    /// Applies the headers of a publish, and adds it to the open chunk if its conditions hold.
    private func store(
        _ publish: MessageBody,
        _ options: PublishOptions,
        _ rewrite: Rewrite?,
        _ key: PublishRun.Key,
        _ context: inout Context,
        _ outcomes: inout PublishOutcomes
    ) throws(PublishRefusal) {
        var body = publish
        var conditions = try resolve(&body, options, rewrite, &context)
        if conditions.lastID != nil { lastIDs.prepare(&conditions, context.slot) }
        var admission = add(publish: body, conditions, key, &context)
        if admission == nil {
            commits.finishChunk(context.slot)
            admission = add(publish: body, conditions, key, &context)
        }
        if refuseReusedKey(body, after: admission, key, context, &outcomes) { return }
        // Strict clients reject the clocks, so a job's delay or priority does not ask for them.
        let wantsStamp =
            options.hasWiberHeader && (options.hasTimeHeader || context.rules.dedup.jobs == nil)
        let job = uuid(after: admission, key, originalTime: rewrite?.originalTime, context)
        defer { if let job { outcomes.nameLast(job) } }
        guard case .accepted(let sequence, let time) = admission else {
            if case .conflict = admission, conditions.isStale {
                return outcomes.recordConflict(PublishRefusal(.notWaiting), last: .zero)
            }
            return try record(admission, wantsStamp: wantsStamp, context, &outcomes)
        }
        if let old = rewrite?.superseded, old > .zero { rewriter.recent.forget(old, context.slot) }
        if rewrite?.mayBeReplaced == true {
            rewriter.recent.remember(body, sequence, at: time, context.slot)
            if rewrite?.replacesReadyJob == true { context.hasReplacedReadyJob = true }
        }
        outcomes.recordStored(sequence, wantsStamp: wantsStamp, value: rewrite?.value ?? "")
    }

    /// Records or throws the outcome of a publish that was not stored.
    func record(
        _ admission: Admission?,
        wantsStamp: Bool,
        _ context: Context,
        _ outcomes: inout PublishOutcomes
    ) throws(PublishRefusal) {
        switch admission {
        case .accepted: break
        case .duplicate(let first, let index):
            counters.duplicates += 1
            outcomes.recordDuplicate(of: first, at: index, wantsStamp: wantsStamp)
        case .conflict(let last):
            outcomes.recordConflict(PublishRefusal(.conflict), last: last)
        case .otherID(let last):
            let refusal = PublishRefusal(.idConflict, quoting: context.group.topic.lastID.utf8)
            outcomes.recordConflict(refusal, last: last)
        case .refused(.accountFull):
            shard.tenancy.noteRefusal(by: .storage, in: context.group.account)
            throw PublishRefusal(.accountFull)
        case .refused(let reason):
            if [.quotaOfBytes, .quotaOfMessages, .quotaOfSubject].contains(reason) {
                counters.refusedQuota += 1
            }
            throw PublishRefusal(because: reason)
        case nil: throw PublishRefusal(.tooLarge)
        }
    }

    /// Passes a message to the topic's state, or returns `nil` if the open chunk is too full.
    ///
    /// For an exempt message, the caller has made sure that it fits.
    @inline(__always)
    func add(
        _ body: MessageBody,
        _ wanted: PublishConditions,
        _ key: PublishRun.Key,
        _ context: inout Context
    ) -> Admission? {
        guard case .known(let earlier) = key.older else { return .refused(.idsUnavailable) }
        let (slot, now, length) = (context.slot, context.now, body.encodedLength)
        var conditions = wanted
        if !wanted.isExempt, let refusal = refusalForSpace(of: body, length: length, context) {
            conditions.refusal = refusal
        }
        let previous =
            context.rules.republishes ? republisher.previousSequence(of: body, slot) : nil
        let admission = topics.update(slot) { topic -> Admission? in
            if !conditions.isExempt, !topic.fits(length: length, wall: now) { return nil }
            let digest = key.digest
            return topic.admit(
                body,
                digest: digest,
                earlier: earlier,
                wall: now,
                conditions: conditions
            )
        }
        guard case .accepted(let sequence, let time) = admission else { return admission }
        context.newest = time
        if context.rules.rewrites || body.timer != nil {
            let old: Sequence? = conditions.replaced?.sequence
            rewriter.didStore(body, sequence, at: time, replacing: old, context)
        }
        if context.rules.keepsOnlyWanted,
            interest?.isWanted(sequence, subject: body.subject, slot) == false
        {
            topics[slot].remove(sequence, length: UInt32(clamping: length))
            context.unwantedCount += 1
        }
        if let previous { republisher.didAdmit(sequence, previous: previous, slot) }
        return admission
    }

    func countDuplicates(_ count: UInt64) { counters.duplicates += count }

    // MARK: - Lifecycle and metrics

    func stopLeading(_ slot: GroupSlot) {
        republisher.stopLeading(slot)
        fences.drop(slot)
        lateReadings.drop(slot)
    }

    /// Clears the state of a slot that now holds another group, or none.
    func reset(_ slot: GroupSlot) {
        rewriter.mapper.reset(slot)
        stopLeading(slot)
    }

    /// Abandons the search for the last ID of a retired replica.
    func didRetire(_ slot: GroupSlot) { lastIDs.didRetire(slot) }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_dedup_hits_total",
                "Publishes recognized as duplicates.",
                counters.duplicates
            ),
            .counter(
                "wiber_publishes_refused_total",
                "Publishes that this node rejected as leader for their content or conditions.",
                counters.refusedPublishes
            ),
            .counter(
                "wiber_republished_total",
                "Committed messages that this node has republished.",
                republisher.publishCount
            ),
            .counter(
                "wiber_refused_quota_total",
                "Publishes that this node rejected as leader because of a topic quota.",
                counters.refusedQuota
            ),
            commits.unstored.metric,
        ]
    }
}
