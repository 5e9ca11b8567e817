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
        /// The stored results.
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
            let part = firstEntry(of: rest, slot)
            guard log(part, slot) else { break }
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

    /// Returns the jobs for one entry, without the results for which the account has no space.
    private func firstEntry(
        of jobs: ArraySlice<EndedJob>,
        _ slot: GroupSlot
    ) -> ArraySlice<EndedJob> {
        var part = jobs.prefix(EndedJob.countMax)
        var (count, bytes) = (0, 0)
        for index in part.indices {
            guard let length = part[index].result?.lengthMax else { continue }
            // Only an entry for one job has space for a larger result.
            if index > part.startIndex, bytes + length > EndedJob.resultBytesMax {
                return part[..<index]
            }
            let hasSpace = admission.hasSpace(
                forMessages: count + 1,
                length: bytes + length,
                within: admission.quotas.allowance(slot),
                slot
            )
            if Mutant.resultNotLogged.isOn { part[index].result = nil }
            if hasSpace {
                count += 1
                bytes += length
            } else {
                part[index].result = nil
            }
            if bytes > EndedJob.resultBytesMax { return part[...index] }
        }
        return part
    }

    /// Appends one entry, or returns `false` to wait for the clock or for space in memory.
    private func log(_ jobs: ArraySlice<EndedJob>, _ slot: GroupSlot) -> Bool {
        let leavesRemnants = takesRemnants(slot)
        let resultBytes = jobs.reduce(0) { $0 + ($1.result?.value.count ?? 0) }
        let isReady =
            shard.clock.isReady(electedAt: groups[slot].electedAt)
            && groups.withTopic(slot) { $0.ids.hasSpace }
            && (resultBytes == 0 || !admission.subjects.awaitsWrite(slot))
        guard isReady || !leavesRemnants else { return false }
        shard.work.charge(steps: 8 * jobs.count)
        shard.work.charge(bytes: 2 * resultBytes)
        for job in jobs where job.outcome == .canceled {
            finishedJobs.willPerform(.remove(job.sequence), slot)
        }
        if leavesRemnants {
            // Log time falls behind in an idle topic, which would shorten the remnant's life.
            let isTrusted = !shard.clock.refusesPublishes(as: shard.selfID)
            let time = isTrusted ? clocks.messageTime(slot) : clocks.logTime(slot)
            topics.update(slot) { EndedJob.replace(jobs, in: &$0, wall: time) }
        } else {
            outcomes.keepInMemory(jobs, slot)
            for job in jobs { topics[slot].remove(job.sequence, length: job.length) }
        }
        retention.logRemovals(slot)
        return true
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

    /// Logs the removal of results, or returns `false` if the log takes no entries now.
    package func remove(results: ArraySlice<Sequence>, _ slot: GroupSlot) -> Bool {
        guard consumerLog.mayAppend(slot) else { return false }
        shard.work.charge(steps: 2 * results.count)
        topics.update(slot) { topic in
            for sequence in results {
                guard let length = topic.forms.results.length(of: sequence) else { continue }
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
