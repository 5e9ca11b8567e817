package import WiberBase
import WiberCluster
import WiberConsumer
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberSubject
package import WiberTopic

/// Finds and ends the jobs of a queue, in any form (docs/design/jobs.md#job-identity).
package final class JobStore {
    /// The messages that a lookup is for.
    package enum Goal: Equatable {
        /// The stored jobs, or else the last event.
        case jobs
        /// The end of the job that was published at this time, or else the last end of its ID.
        case end(created: Timestamp)
        /// The stored results and records.
        case results
    }

    /// All that a queue knows about a job.
    package struct Found: Equatable {
        /// The stored jobs or results with the identity, oldest first, but dead forms before all.
        package var sequences: [Sequence] = []
        /// The last event, which is looked up only if all stored jobs are dead.
        package var trace: JobTrace?
    }

    private final class Lookup {
        let job: JobIdentity
        let goal: Goal
        let group: GroupID
        let account: AccountName
        let deadline: Instant
        let completion: (Found?) -> Void
        var search: MessageSearch?
        /// The end of the topic when `search` began, and the results of the searches before it.
        var searchEnd = Sequence.zero
        var sequences: Set<Sequence> = []
        var isReadingIDs = false

        init(
            _ job: JobIdentity,
            _ goal: Goal,
            in group: Group,
            until deadline: Instant,
            _ completion: @escaping (Found?) -> Void
        ) {
            self.job = job
            self.goal = goal
            self.group = group.id
            account = group.account
            self.deadline = deadline
            self.completion = completion
        }
    }

    private static let lookupsMax = 1_024
    private static let searchSteps = 4_096
    private static let timeout = Instant.Span.seconds(5)

    private let shard: ShardContext
    private let disk: DiskHealth
    private let groups: GroupTable
    private let topics: TopicWriter
    private let clocks: TopicClocks
    private let admission: PublishAdmission
    private let consumerLog: ConsumerLog
    private let retention: Retention
    private let finishedJobs: FinishedJobs
    private let outcomes: JobOutcomes
    private let dependencies: JobDependencies
    /// The lookups in progress, by token.
    private var lookups: [UInt64: Lookup] = [:]

    init(
        _ lower: BrokerDependencies,
        _ admission: PublishAdmission,
        _ outcomes: JobOutcomes,
        _ retention: Retention,
        _ finishedJobs: FinishedJobs
    ) {
        shard = lower.shard
        disk = lower.storage.disk
        groups = lower.replicas.groups
        topics = lower.topics
        clocks = lower.replicas.clocks
        self.admission = admission
        consumerLog = admission.consumerLog
        dependencies = admission.rewriter.dependencies
        self.outcomes = outcomes
        self.retention = retention
        self.finishedJobs = finishedJobs
    }

    // MARK: Ending jobs

    /// Logs the removal of jobs together with their remnants or results, as the topic's leader.
    ///
    /// A job that is already deleted is skipped. The entries may be applied before this returns.
    ///
    /// - Returns: The number of first jobs that are handled. The others must be passed again later.
    package func remove(_ jobs: [EndedJob], _ slot: GroupSlot) -> Int {
        var rest = jobs[...]
        while !rest.isEmpty, mayEndJobs(slot) {
            guard groups.withTopic(slot, { $0.isBuilderEmpty }) else {
                admission.commits.finishChunk(slot)
                continue
            }
            let part = withoutUnrecordedCancels(firstEntry(of: rest, slot), slot)
            guard !part.isEmpty, log(part, slot) else { break }
            rest.removeFirst(part.count)
            groups.markDirty(slot)
        }
        return jobs.count - rest.count
    }

    /// A queue that has just been closed logs its last acknowledgements, which precede its fence.
    private func mayEndJobs(_ slot: GroupSlot) -> Bool {
        consumerLog.mayAppend(slot) && !consumerLog.awaitsJobRepair(slot)
            && groups.withSettings(slot) { !$0.isInert || $0.isFrozen }
            && !groups.withTopic(slot) { $0.tail.isFenced }
    }

    /// Returns the jobs for one entry, without the results and records that the account cannot hold.
    private func firstEntry(
        of jobs: ArraySlice<EndedJob>,
        _ slot: GroupSlot
    ) -> ArraySlice<EndedJob> {
        var part = jobs.prefix(EndedJob.countMax)
        var (count, bytes) = (0, 0)
        func hasSpace(for length: Int) -> Bool {
            admission.hasSpace(
                forMessages: count + 1,
                length: bytes + length,
                within: admission.quotas.allowance(slot),
                slot
            )
        }
        for index in part.indices {
            var length: Int = part[index].keptLengthMax
            guard length > 0 else { continue }
            // Only an entry for one job has space for a larger result.
            if index > part.startIndex, bytes + length > EndedJob.resultBytesMax {
                return part[..<index]
            }
            if Mutant.resultNotLogged.isOn { part[index].result = nil }
            if !hasSpace(for: length) {
                // A large result must not take a small record with it.
                part[index].result = nil
                if !hasSpace(for: part[index].keptLengthMax) { part[index].keepOnlyOutcome() }
                length = part[index].keptLengthMax
            }
            if length > 0 { count += 1 }
            bytes += length
            if bytes > EndedJob.resultBytesMax { return part[...index] }
        }
        return part
    }

    /// Returns the first jobs up to one whose cancel a full disk would hide from the next leader.
    ///
    /// That job waits until the later steps of its workflow are canceled, which takes no space.
    private func withoutUnrecordedCancels(
        _ jobs: ArraySlice<EndedJob>,
        _ slot: GroupSlot
    ) -> ArraySlice<EndedJob> {
        guard !takesRecords(slot), let first = jobs.firstIndex(where: { $0.isOfWorkflow }) else {
            return jobs
        }
        guard let table = dependencies.table(slot) else { return jobs[..<first] }
        var end: Int = jobs.endIndex
        for index in jobs.indices where jobs[index].cancelsSteps {
            guard let member = table[jobs[index].sequence] else { continue }
            member.workflow.didCancel(step: member.step.number)
            table.didChange(member.workflow)
            if table.hasBlockedJobs(above: member.step.number, in: member.workflow) {
                end = min(end, index)
            }
        }
        if end < jobs.endIndex { groups.markDirty(slot) }
        return jobs[..<end]
    }

    /// Appends one entry, or returns `false` to wait for the clock or for space in memory.
    private func log(_ given: ArraySlice<EndedJob>, _ slot: GroupSlot) -> Bool {
        var jobs: ArraySlice<EndedJob> = given
        let leavesRemnants = takesRemnants(slot)
        let hasOutcomes: Bool = jobs.contains { $0.isOfWorkflow }
        let leavesOutcomes: Bool = hasOutcomes && takesRecords(slot)
        let keptBytes = jobs.reduce(0) { $0 + $1.keptLengthMax }
        let hasTime: Bool = shard.clock.isReady(electedAt: groups[slot].electedAt)
        let isReady =
            hasTime && groups.withTopic(slot) { $0.ids.hasSpace }
            && (keptBytes == 0 || !admission.subjects.awaitsWrite(slot))
        guard isReady || !leavesRemnants, hasTime || !leavesOutcomes else { return false }
        shard.work.charge(steps: 8 * jobs.count)
        shard.work.charge(bytes: 2 * keptBytes)
        for job in jobs where job.outcome == .canceled {
            finishedJobs.willPerform(.remove(job.sequence), slot)
        }
        if !leavesRemnants {
            let unrecorded: [EndedJob] = jobs.filter { !$0.isOfWorkflow || !leavesOutcomes }
            removeWithoutMessages(unrecorded[...], slot)
            for index in jobs.indices { jobs[index].keepOnlyOutcome() }
        }
        if leavesRemnants || leavesOutcomes {
            // Log time falls behind in an idle topic, which would shorten the remnant's life.
            let isTrusted = !shard.clock.refusesPublishes(as: shard.selfID)
            let time = isTrusted ? clocks.messageTime(slot) : clocks.logTime(slot)
            let table: WorkflowTable? = hasOutcomes ? dependencies.begin(slot)?.table : nil
            let records: [EndedJob.StoredRecord] = topics.update(slot) { topic in
                EndedJob.replace(jobs, in: &topic, wall: time) {
                    table?.workflow(of: $0)?.size ?? 0
                }
            }
            if !records.isEmpty { dependencies.didStore(records, of: jobs, slot) }
        }
        dependencies.didEnd(jobs, slot)
        retention.logRemovals(slot)
        return true
    }

    /// Queues the removal of jobs on a full disk, and keeps their ends in memory.
    private func removeWithoutMessages(_ jobs: ArraySlice<EndedJob>, _ slot: GroupSlot) {
        outcomes.keepInMemory(jobs, slot)
        let time: Timestamp = shard.clock.estimate
        for var job in jobs {
            topics[slot].remove(job.sequence, length: job.length)
            guard job.isOfWorkflow, let queue = dependencies.loaded(slot),
                let workflow = queue.table.removeWithoutRecord(job.sequence, at: time)
            else { continue }
            job.keepOnlyOutcome()
            queue.unwritten.append(job.record(at: 0, time: time) { _ in workflow.size })
        }
    }

    /// Logs that the IDs of all messages up to a time find no duplicates any more.
    ///
    /// - Returns: `false` if the log takes no entries now.
    package func freeIDs(through time: Timestamp, _ slot: GroupSlot) -> Bool {
        admission.commits.finishChunk(slot)
        guard consumerLog.mayAppend(slot) else { return false }
        if time > FreedIDsMark.time(in: consumerLog.appendedPositions(slot)) {
            consumerLog.append(FreedIDsMark.position(at: time), for: FreedIDsMark.key, slot)
        }
        return true
    }

    /// Logs the removal of results or records, or returns `false` if the log takes no entries now.
    package func remove(results: ArraySlice<Sequence>, _ slot: GroupSlot) -> Bool {
        guard consumerLog.mayAppend(slot) else { return false }
        shard.work.charge(steps: 2 * results.count)
        topics.update(slot) { topic in
            for sequence in results {
                guard let length = topic.forms.length(ofResult: sequence) else { continue }
                topic.removeAtOnce(sequence, length: length)
            }
        }
        retention.logRemovals(slot)
        return true
    }

    /// Whether the log takes messages; jobs must also end while a disk is full, to free its space.
    private func takesRemnants(_ slot: GroupSlot) -> Bool {
        disk.fullDisk == nil && !groups.needsExhaustedReplica(slot)
    }

    /// Whether the log takes the records of workflows, which may use the reserve as moves do.
    package func takesRecords(_ slot: GroupSlot) -> Bool {
        disk.hasSpaceForMoves && !groups.needsExhaustedReplica(slot)
    }

    // MARK: Finding a job

    /// Looks up a job in the state that this node has applied, without a read index.
    ///
    /// `completion` is called once, possibly before this function returns. It gets `nil` if the
    /// index is still loading, the replica is gone, or too many lookups are in progress.
    package func find(
        _ job: JobIdentity,
        _ slot: GroupSlot,
        for goal: Goal = .jobs,
        completion: @escaping (Found?) -> Void
    ) {
        let account = groups[slot].account
        let hasPlace = shard.tenancy.admitsPlace(
            own: lookups.values.count { $0.account == account },
            used: lookups.count,
            limit: Self.lookupsMax,
            in: account
        )
        guard hasPlace else { return completion(nil) }
        let token = shard.token()
        let deadline = shard.now + Self.timeout
        lookups[token] = Lookup(job, goal, in: groups[slot], until: deadline, completion)
        advance(token)
        if lookups[token] != nil { sweepSoon() }
    }

    /// Continues the lookups that are waiting, and ends those whose deadline has passed.
    package func sweep() {
        guard !lookups.isEmpty else { return }
        for token in lookups.keys.sorted() {
            advance(token)
            if let lookup = lookups[token], lookup.deadline <= shard.now { finish(token, nil) }
        }
        if !lookups.isEmpty { sweepSoon() }
    }

    private func sweepSoon() { shard.requestSweep(by: shard.now + .milliseconds(20)) }

    private func advance(_ token: UInt64) {
        guard let lookup = lookups[token], !lookup.isReadingIDs else { return }
        guard let slot = groups.slotOfGroup[lookup.group], groups[slot].raft != nil else {
            return finish(token, nil)
        }
        if case .end = lookup.goal { return findTrace(lookup, Found(), token, slot) }
        guard search(lookup, token, slot) else { return }
        let sequences = lookup.sequences.sorted()
        lookup.sequences = []
        lookup.searchEnd = .zero
        var dead: [Sequence] = []
        var others: [Sequence] = []
        for sequence in sequences {
            // A job that has moved during the search has a new sequence.
            guard !groups.withTopic(slot, { $0.isRemoved(sequence) }) else { return sweepSoon() }
            let isDead = groups.withTopic(slot) { $0.forms.form(of: sequence) } == .dead
            if isDead { dead.append(sequence) } else { others.append(sequence) }
        }
        let found = Found(sequences: dead + others)
        guard others.isEmpty, lookup.goal == .jobs else { return finish(token, found) }
        findTrace(lookup, found, token, slot)
    }

    /// Continues to collect the messages under the names of a job, and returns whether it has all.
    ///
    /// A move can take the job to the name that was searched first. A search during which the topic
    /// has grown is therefore followed by one of the new messages.
    private func search(_ lookup: Lookup, _ token: UInt64, _ slot: GroupSlot) -> Bool {
        let job = lookup.job
        let end = groups.withTopic(slot) { $0.appliedNextSequence }
        func begin() -> MessageSearch {
            let names =
                lookup.goal == .results ? [job.resultName] : [job.indexName, job.deadIndexName]
            let range = lookup.searchEnd..<Sequence(.max)
            lookup.searchEnd = end
            return MessageSearch(.all, walks: names.map { SubjectWalk(literal: $0) }, in: range)
        }
        repeat {
            var search = lookup.search.take() ?? begin()
            let steps = groups.withTopic(slot) { search.advance(in: $0, most: Self.searchSteps) }
            shard.work.charge(steps: steps)
            guard search.isDone else {
                lookup.search = search
                let read = search.pendingRead
                read?.onEnd = { [unowned self, weak read] in
                    if read?.answer != nil { advance(token) }
                }
                return false
            }
            while let sequence = search.popFirst() { lookup.sequences.insert(sequence) }
        } while lookup.searchEnd < end
        return true
    }

    /// Reads the window as of the moment at which the search has found no unfinished job.
    private func findTrace(_ lookup: Lookup, _ found: Found, _ token: UInt64, _ slot: GroupSlot) {
        lookup.isReadingIDs = true
        let done: (JobOutcomes.Answer) -> Void = { [unowned self] answer in
            lookup.isReadingIDs = false
            guard case .known(let trace) = answer else { return }  // The next sweep starts again.
            finish(token, Found(sequences: found.sequences, trace: trace))
        }
        guard case .end(let created) = lookup.goal else {
            return outcomes.findNewest(lookup.job, slot, then: done)
        }
        outcomes.findEnd(of: lookup.job, created: created, slot, then: done)
    }

    private func finish(_ token: UInt64, _ found: Found?) {
        lookups.removeValue(forKey: token)?.completion(found)
    }
}
