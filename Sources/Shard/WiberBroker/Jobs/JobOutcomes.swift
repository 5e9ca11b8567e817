package import WiberBase
import WiberCluster
import WiberConsumer
import WiberMeta
import WiberReplica
import WiberShardContext
package import WiberTopic

/// Tells how the jobs have ended that a queue no longer stores, as its leader
/// (docs/design/jobs.md#outcomes).
package final class JobOutcomes {
    /// The result of a lookup.
    enum Answer {
        case known(JobTrace?)
        /// A file of IDs cannot be read now.
        case unavailable
    }

    private typealias Record = (event: JobEvent, trace: JobTrace)

    private static let ends: [JobEvent] = JobOutcome.allCases.map { .ended($0) }

    private let shard: ShardContext
    private let groups: GroupTable
    private let meta: MetaStore
    private let ids: IDStore
    private let commits: CommitQueue
    private let consumerLog: ConsumerLog
    private var unlogged = UnloggedOutcomes()

    init(_ lower: BrokerDependencies, _ commits: CommitQueue, _ consumerLog: ConsumerLog) {
        shard = lower.shard
        groups = lower.replicas.groups
        meta = lower.cluster.meta
        ids = lower.replicas.ids
        self.commits = commits
        self.consumerLog = consumerLog
    }

    private var namesJobs: Bool { meta.level >= .release05 }

    /// Returns the rule for the ends of the jobs that a reader finds.
    package func rule(for reader: JobReader, _ slot: GroupSlot) -> EndedJob.Rule {
        let first: Timestamp =
            consumerLog.appendedPositions(slot)[FirstDeathMark.key]?.lastTime ?? Timestamp(.max)
        let silent: Range<Timestamp> = min(windowStart(slot), first)..<first
        var rule = EndedJob.Rule(reader, shard.digester, namesJobs: namesJobs, silentDeaths: silent)
        guard namesJobs else { return rule }
        // The reader may be older than the last edit of the queue.
        rule.keepsHistory = groups.withSettings(slot) {
            ($0.stream.queue?.history ?? $0.storedSettings?.stream.queue?.history ?? 0) > 0
        }
        rule.keepsRuns = groups.withTopic(slot) { $0.forms.schedules.count > 0 }
        return rule
    }

    // MARK: Ends without remnants

    /// Keeps the outcomes of live jobs in memory, because the log takes no remnants.
    ///
    /// - Precondition: ``ConsumerLog/mayAppend(_:)``, and no chunk is open.
    func keepInMemory(_ jobs: ArraySlice<EndedJob>, _ slot: GroupSlot) {
        if jobs.contains(where: \.leavesNoOtherEvent) { logLoss(slot) }
        let time: Timestamp = max(
            shard.clock.estimate,
            groups.withTopic(slot) { $0.newestTime.next }
        )
        for job in jobs where groups.withTopic(slot, { $0.isLive(job.sequence) }) {
            unlogged.add(job, at: job.summary.timestamp(from: time)) { key($0, slot) }
        }
    }

    /// Prepares for a command that deletes jobs as plain messages, or returns `false` if it must wait.
    func prepareDeletion(_ slot: GroupSlot) -> Bool {
        let mayReuseIDs: Bool = groups.withSettings(slot) { $0.stream.queue?.usesUUIDs == false }
        guard mayReuseIDs, namesJobs else { return true }
        commits.finishChunk(slot)
        guard consumerLog.mayAppend(slot) else { return false }
        logLoss(slot)
        return true
    }

    private func logLoss(_ slot: GroupSlot) {
        // The records of a history outlast the window.
        let last: Timestamp? = groups.withTopic(slot) {
            $0.forms.history.count > 0 ? $0.newestTime : $0.ids.lastTime
        }
        guard let time = last, time > lossTime(slot) else { return }
        consumerLog.append(LostOutcomesMark.position(at: time), for: LostOutcomesMark.key, slot)
    }

    private func lossTime(_ slot: GroupSlot) -> Timestamp {
        LostOutcomesMark.time(in: consumerLog.appendedPositions(slot))
    }

    // MARK: Finding outcomes

    /// Returns whether a later job with the ID of a record may have ended without a trace.
    package func mayHaveLostSuccessor(of record: JobRecord, _ slot: GroupSlot) -> Bool {
        record.place == nil && record.finished <= lossTime(slot) && mayReuse(record.job, slot)
    }

    /// Finds the last event of the newest job with an ID.
    func findNewest(_ job: JobIdentity, _ slot: GroupSlot, then done: @escaping (Answer) -> Void) {
        let isShared: Bool = mayReuse(job, slot)
        let events: [JobEvent] =
            [.published] + Self.ends + (isShared ? [.died, .canceledWhileDead] : [])
        read(events, of: job, slot, failing: done) { [unowned self] records in
            // A dead job has no claim to its ID, so its end counts only if nothing else is known.
            let claims: [Record] = records.filter { $0.event != .canceledWhileDead }
            guard let (event, found) = Self.newest(of: claims.isEmpty ? records : claims) else {
                return done(.known(nil))
            }
            var trace: JobTrace = found
            if event != .canceledWhileDead { trace.newestAt = trace.time }
            let published: Timestamp? = records.first { $0.event == .published }?.trace.time
            guard isShared else {
                return done(.known(withCreation(trace, published: published, job, slot)))
            }
            guard trace.time > lossTime(slot) else {
                var unknown = JobTrace(time: trace.time)
                unknown.newestAt = lossTime(slot)
                return done(.known(unknown))
            }
            complete((event, trace), published: published, job, slot, then: done)
        }
    }

    /// Adds the end that has followed a publish or a death, and the time of the job's publish.
    private func complete(
        _ newest: Record,
        published: Timestamp?,
        _ job: JobIdentity,
        _ slot: GroupSlot,
        then done: @escaping (Answer) -> Void
    ) {
        var events: [JobEvent] = published.map(Self.ends(ofJobCreated:)) ?? []
        let death = JobEvent.canceledDeadJob(died: newest.trace.time)
        if newest.event == .died { events.append(death) }
        read(events, of: job, slot, failing: done) { [unowned self] records in
            let ofPublish: JobTrace? = Self.newest(of: records.filter { $0.event != death })?.trace
            var trace: JobTrace = newest.trace
            if newest.event == .published { trace = ofPublish ?? trace }
            if let cancel = records.first(where: { $0.event == death }) { trace = cancel.trace }
            trace.newestAt = newest.trace.newestAt
            // A later job may have had the ID as its `Wiber-Unique-Id`.
            if trace.outcome != nil, ofPublish?.isSameEnd(as: trace) ?? !namesJobs {
                trace.created = published
            }
            done(.known(trace))
        }
    }

    /// Finds the end of the job that was published at `created`, or else the last end of its ID.
    func findEnd(
        of job: JobIdentity,
        created: Timestamp,
        _ slot: GroupSlot,
        then done: @escaping (Answer) -> Void
    ) {
        let isShared: Bool = mayReuse(job, slot)
        let own: [JobEvent] = isShared ? Self.ends(ofJobCreated: created) : []
        read(own + [.published] + Self.ends, of: job, slot, failing: done) {
            [unowned self] records in
            if var trace = Self.newest(of: records.filter { own.contains($0.event) })?.trace {
                trace.created = created
                return done(.known(trace))
            }
            guard var trace = Self.newest(of: records.filter { $0.event != .published })?.trace
            else { return done(.known(nil)) }
            trace.needsProof = isShared && namesJobs
            let published: Timestamp? = records.first { $0.event == .published }?.trace.time
            if !trace.needsProof { trace = withCreation(trace, published: published, job, slot) }
            done(.known(trace))
        }
    }

    private func withCreation(
        _ found: JobTrace,
        published: Timestamp?,
        _ job: JobIdentity,
        _ slot: GroupSlot
    ) -> JobTrace {
        guard found.outcome != nil else { return found }
        var trace: JobTrace = found
        trace.created = published.flatMap { $0 < found.time ? $0 : nil }
        // The window has no event for the publish of such a job, but the ID has its time.
        if groups.withSettings(slot, { JobReader($0)?.queue.usesUUIDs == true }) {
            trace.created = JobUUID(text: job.id)?.created
        }
        return trace
    }

    /// Passes on those events that the window or this leader's memory has.
    private func read(
        _ events: [JobEvent],
        of job: JobIdentity,
        _ slot: GroupSlot,
        failing fail: @escaping (Answer) -> Void,
        then next: @escaping ([Record]) -> Void
    ) {
        guard !events.isEmpty else { return next([]) }
        let start: Timestamp = windowStart(slot)
        let digests: [Digest128] = job.indexName.withUnsafeBytes { name in
            events.map { $0.digest(ofName: name, shard.digester) }
        }
        let inMemory: [Record] = zip(events, digests).compactMap { event, digest in
            unlogged[key(digest, slot)].map { (event, JobTrace(outcome: event.outcome, time: $0)) }
        }
        let group: GroupID = groups[slot].id
        ids.find(digests, slot) { [groups] found in
            guard let found, groups.slotOfGroup[group] == slot else { return fail(.unavailable) }
            let logged: [Record] = zip(events, found).compactMap { event, record in
                guard let record else { return nil }
                let last = Sequence(record.sequence.rawValue + event.distanceToLastRow)
                return (event, JobTrace(outcome: event.outcome, time: record.time, sequence: last))
            }
            next((logged + inMemory).filter { $0.trace.time >= start })
        }
    }

    /// An idle topic frees its IDs late, so the clock counts too.
    func windowStart(_ slot: GroupSlot) -> Timestamp {
        let now: Timestamp = shard.clock.estimate
        return groups.withTopic(slot) { max($0.ids.windowStart(now), $0.ids.expiredBefore) }
    }

    private static func ends(ofJobCreated time: Timestamp) -> [JobEvent] {
        JobOutcome.allCases.map { .endedJob($0, created: time) }
    }

    private static func newest(of records: [Record]) -> Record? {
        records.max { $0.trace.time < $1.trace.time }
    }

    private func mayReuse(_ job: JobIdentity, _ slot: GroupSlot) -> Bool {
        groups.withSettings(slot) { JobReader($0)?.queue.mayReuse(id: job.id) == true }
    }

    private func key(_ digest: Digest128, _ slot: GroupSlot) -> UnloggedOutcomes.Key {
        UnloggedOutcomes.Key(group: groups[slot].id, term: groups[slot].term, digest: digest)
    }
}
