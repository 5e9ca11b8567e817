package import WiberBase
import WiberClientProtocols
import WiberCluster
package import WiberConsumer
package import WiberJetStream
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberSubject
import WiberTopic

/// One consumer on its topic's leader: runs its dispatcher against the log and the clients.
package final class ConsumerRunner: Routine {
    let context: DeliveryContext
    let host: RunnerHost
    unowned let topic: TopicConsumers
    /// The maximum of ``lookupCount``, beyond which a listing has no subjects.
    private static let lookupsMax = 4
    /// A number that is unique on this node, and orders the consumers by their arrival here.
    let number: UInt64
    /// The name in UTF-8.
    let nameBytes: [UInt8]
    /// The account of the consumer's topic.
    package var account: AccountName { topic.account }
    /// Whether the consumer is copied to the replicas' memory instead of being logged.
    package private(set) var isVolatile: Bool

    var dispatcher: Dispatcher
    var meter: ActivityMeter
    /// Only ``SessionQueues`` keeps it up to date.
    var queueSize = QueueSize()
    /// The number of listings that are looking up subjects.
    private var lookupCount = 0
    /// Exists from the time at which the consumer first has a dead-letter topic.
    private var deathHandler: (any DeathHandler)?
    var verifier: AckVerifier?
    /// Exists from the first answer to a job.
    var answers: JobAnswers?
    /// The memory for the settings, which changes only with an update.
    private var fixedBytes = 0
    /// The memory that is charged to the node's budget.
    private(set) var charged = TopicMemory.Use()
    /// The sequence before which a mirror or a source has committed all messages.
    private(set) var copiedBefore = Sequence.zero
    /// The pause before a full connection is tried again, which doubles while it stays full.
    private var congestionPause = Instant.Span.milliseconds(1)
    var commits = ReservationCommits()
    /// The range with the deletions that the dispatcher does not know yet.
    private var missedDeletions: Range<Sequence>?
    /// The subjects of a purge that the dispatcher does not know yet; empty for all subjects.
    private var missedPurge: [UInt8]?
    /// Whether the request that has created the consumer is still unanswered.
    var isNew = false
    /// Whether the consumer is in its topic's list of those that wait for messages.
    var isWaitingForMessages = false
    /// Whether the consumer is in its topic's list of those that may hold messages.
    var isListedAsHolder = false
    /// Whether the consumer is in the list of those with changes to log or to copy.
    var isListedAsChanged = false

    init(_ stored: StoredConsumer, origin: Dispatcher.Origin, in topic: TopicConsumers) {
        let configuration = stored.definition.configuration
        context = topic.context
        self.topic = topic
        number = context.shard.token()
        nameBytes = Array(configuration.name.utf8)
        // A consumer that interest retention has made a logged one stays so.
        isVolatile = configuration.isVolatile && (origin == .created || origin == .copy)
        host = RunnerHost(topic, configuration)
        dispatcher = Dispatcher(stored, origin: origin, host)
        meter = ActivityMeter(dispatcher.reading, at: topic.context.shard.now)
        super.init()
        owner = topic.account
        host.routine = self
        startDeathHandler(lostCount: stored.progress.deadLetterCounts.lost)
        measure(configuration)
        if Mutant.leafAcksNotAnnounced.isOn { return }
        if stored.definition.servesLeaves { host.announceAcks() }
    }

    /// The consumer's settings and start.
    package var definition: ConsumerDefinition { dispatcher.definition }
    /// The progress, including changes that are not in the log yet.
    package var progress: ConsumerProgress { dispatcher.progress }
    /// The number of matching messages that have not been delivered yet.
    package var pendingCount: UInt64 { dispatcher.pendingCount(host) }
    var cursor: Sequence { dispatcher.progress.cursor }
    /// The progress of the search for matches, during which ``pendingCount`` is too low.
    package var scanPosition: Sequence? { dispatcher.scanPosition }
    var urgency: LogUrgency { dispatcher.urgency }
    var hasNewDefinition: Bool { dispatcher.hasNewDefinition }
    var memoryBytes: Int {
        fixedBytes + dispatcher.memoryBytes + (verifier?.memoryBytes ?? 0)
            + (answers?.memoryBytes ?? 0)
    }

    /// Returns the consumer's settings and state, which may not be committed yet.
    package func info() -> ConsumerInfo {
        forgetMissedDeletions()
        var info = dispatcher.info(host)
        if isPendingEstimated { info.pending += unsearchedCount }
        chargePulls()
        context.shard.work.charge(bytes: 8 * progress.ackPendingCount)
        if info.configuration.deadLetterTopic != nil { deathHandler?.explain(&info) }
        return info
    }

    /// Returns the same as ``info()``, with the recent activity and a condition that considers it.
    package func explainedInfo() -> ConsumerInfo {
        var info = info()
        _ = outcomes()
        meter.observe(dispatcher.reading, at: context.shard.now)
        let problem = dispatcher.stop == .reading ? topic.archiveProblem : nil
        if problem != nil, info.condition == .delivering { info.condition = .archiveUnreadable }
        meter.explain(&info, of: dispatcher, topic: topic.flow.inflow, host)
        if isOfQueue, info.condition == .workerBusy, case .absent = surveyWorkers().trouble {
            info.condition = .noPullRequest
        }
        info.activity?.archiveProblem = problem ?? ""
        // A session normally queues messages for an absent device.
        if topic.queues != nil, info.waiting == 0 { info.activity?.isStuck = false }
        return info
    }

    /// Returns how the messages have ended, including changes that are not in the log yet.
    package func outcomes() -> MessageOutcomes {
        let counts = dispatcher.settleOutcomes(host)
        if dispatcher.urgency > .whenever, !isListedAsChanged { context.scheduler.wake(self) }
        return counts.outcomes
    }

    // MARK: Operators

    /// Calls `completion` with a page of the unacknowledged messages, as they are now.
    package func listUnacked(_ query: UnackedQuery, completion: @escaping (UnackedPage) -> Void) {
        forgetMissedDeletions()
        var page = UnackedPage()
        page.total = UInt64(progress.unackedCount)
        let limit = Int(query.limit)
        page.messages = dispatcher.unacked(
            from: Sequence(query.from),
            limit: limit + 1,
            since: meter.start,
            host
        )
        if page.messages.count > limit { page.next = page.messages.removeLast().sequence }
        context.shard.work.charge(steps: page.messages.count)
        if query.wantsSubjects { addErrors(to: &page.messages) }
        guard query.wantsSubjects, !page.messages.isEmpty, lookupCount < Self.lookupsMax else {
            return completion(page)
        }
        lookupCount += 1
        let lookup = SubjectLookup(page.messages, of: self, topic.slot, context) {
            [self] messages in
            lookupCount -= 1
            page.messages = messages
            completion(page)
        }
        context.scheduler.wake(lookup)
    }

    /// Returns the keys with the most waiting messages, and the one with the oldest.
    package func keyReport() -> KeyReport {
        forgetMissedDeletions()
        let report = dispatcher.keyReport(host)
        context.scheduler.charge(steps: Int(report.count + 16 * report.overrideCount))
        context.scheduler.wake(self)  // The report may have found deleted messages.
        return report
    }

    /// Pauses, resumes or limits a key.
    package func setLimits(_ limits: KeyLimits, of key: ByteString) {
        forgetMissedDeletions()
        dispatcher.setLimits(limits, of: key, at: context.shard.now)
        context.scheduler.wake(self)
    }

    /// Counts the unfinished messages of a key, as far as the leader has read them.
    package func counts(ofKey key: ByteString) -> JobCounts {
        let backlog = dispatcher.keyBacklog(of: key, host)
        var counts = JobCounts()
        counts.waiting = backlog.waiting
        counts.running = backlog.inFlight
        counts.retrying = UInt64(dispatcher.retryingCount(ofKey: key))
        return counts
    }

    /// Retries an unacknowledged message after `delay` nanoseconds, or terminates it.
    package func intervene(
        _ intervention: Intervention,
        in sequence: Sequence,
        after delay: UInt64 = 0
    ) throws(Intervention.Refusal) {
        forgetMissedDeletions()
        try dispatcher.intervene(intervention, in: sequence, after: delay, host)
        topic.reaper?.collect(from: self)
        context.scheduler.wake(self)
    }

    // MARK: Clients

    /// Allows deliveries, once the response to the create request has been sent.
    package func start() {
        isNew = false
        dispatcher.start(at: context.shard.now)
        context.scheduler.wake(self)
    }

    /// Serves a pull request, which waits if it cannot be filled at once.
    package func pull(_ given: PullRequest, inbox: [UInt8]) {
        var request = given
        if request.diesLate, context.lower.cluster.meta.level < .release05 {
            request.diesLate = false
        }
        meter.notePull(at: context.shard.now)
        dispatcher.pull(request, inbox: inbox, horizon: topic.horizon, host)
        chargePulls()
        let waits = dispatcher.collectsPulls(host) || !context.scheduler.hasBudget
        if waits { context.scheduler.wake(self) } else { run() }
    }

    /// Acknowledges the messages that a mirror or a source has committed.
    func acknowledgeUnread(before end: Sequence) {
        guard topic.mayDeliver else { return }
        forgetMissedDeletions()
        copiedBefore = end
        dispatcher.acknowledgeUnread(before: end, most: 1 << 15, host)
        meter.notePull(at: context.shard.now)
        dispatcher.keepActive(until: context.shard.now + OriginRequest.waitMax)
        topic.reaper?.collect(from: self)
        context.scheduler.wake(self)
    }

    /// Handles the reply to a flow control request, which may name the last message that is stored.
    package func confirmFlow(_ number: UInt64, storedThrough last: Sequence?) {
        dispatcher.confirmFlow(number, at: context.shard.now)
        if let last {
            dispatcher.acknowledgeFlow(through: last, host)
            topic.reaper?.collect(from: self)
        }
        context.scheduler.wake(self)
    }

    /// Ends the pin of the pinned client, if there is one.
    package func unpin() {
        dispatcher.unpin(host)
        context.scheduler.wake(self)
    }

    /// Makes the reader that resumes after a sequence ask again, if its request is waiting.
    package func endResumingPulls(hasLeft: Bool) {
        dispatcher.endResumingPulls(hasLeft: hasLeft, host)
        context.scheduler.wake(self)
    }

    /// Publishes an advisory about this consumer.
    package func report(_ event: ConsumerEvent) { host.report(event) }

    package override func run() {
        guard !topic.isTakingOver else { return }  // The takeover wakes it again.
        let scheduler = context.scheduler
        forgetMissedDeletions()
        guard topic.mayDeliver else {
            return scheduler.wake(self, by: context.shard.now + .milliseconds(50))
        }
        context.counters.runs += 1
        host.beginRun(keyCount: dispatcher.keyCount)
        dispatcher.run(host)
        if dispatcher.hasBacklogToLimit { limitBacklog() }
        topic.queues?.measure(self)
        host.endRun()
        if context.shard.limits.checksConsistency { dispatcher.checkConsistency() }
        if countedFrom != nil { topic.filters?.startSearch(for: self, isRecent: false) }
        if host.mustAnnounceAcks { serveLeaves() }
        if !isListedAsHolder, holdsMessages { topic.noteHolder(self) }
        meter.observe(dispatcher.reading, at: context.shard.now)
        chargePulls()
        topic.reaper?.collect(from: self)
        if !host.redrives.isEmpty { host.redrives.removeFinished(progress, topic.slot, context) }
        deathHandler?.add(dispatcher.takeNewDeaths())
        switch dispatcher.stop {
        case .inactive: return topic.remove(self)
        case .yielded: scheduler.yield(self)
        case .caughtUp, .standingBy, .committing, .paused:
            // A match wakes its consumer, so a commit costs nothing for those that it does not match.
            if dispatcher.followsEveryCommit { topic.waitForMessages(self) }
        case .memoryFull: scheduler.wake(self, by: context.shard.now + .seconds(1))
        case .congested:
            scheduler.waitUntilWritable(self)
            scheduler.wake(self, by: context.shard.now + congestionPause)
        case .reading:
            context.cache.prefetch(topic.slot) { UpcomingMatches.of(dispatcher, most: $0) }
        case .notStarted, .noClient, .scanning, .ackPendingFull, .stalled, .throttled: break
        }
        if dispatcher.readsAhead { topic.waitForMessages(self) }
        if dispatcher.hasKeysToRead, dispatcher.stop != .notStarted { scheduler.yield(self) }
        congestionPause =
            dispatcher.stop == .congested
            ? min(congestionPause.scaled(by: 2), .seconds(1)) : .milliseconds(1)
        scheduler.wake(self, by: dispatcher.deadline)
        if dispatcher.urgency > .whenever { topic.noteChanges(of: self) }
        if let end = dispatcher.uncommittedReservations { commit(before: end) }
        charge()
    }

    private func serveLeaves() {
        dispatcher.serveLeaves()
        topic.noteDefinition(of: self)
        host.announceAcks()
    }

    private func limitBacklog() {
        guard let limit = topic.backlogLimit.current(context, topic.slot) else {
            return dispatcher.endBacklogLimit()
        }
        let (steps, dropped, hasMore) = dispatcher.limitBacklog(to: limit, host)
        context.scheduler.charge(steps: 4 * steps)
        if dropped > 0 {
            topic.backlogLimit.didDrop(dropped, of: definition.configuration, context, topic.slot)
        }
        if hasMore { context.scheduler.requeue(self) }
    }

    // MARK: The topic

    func didDelete(from start: Sequence, to end: Sequence) {
        if dispatcher.didDelete(from: start, to: end) { context.scheduler.wake(self) }
    }

    /// Notes that some messages in `range` are deleted, which the next run finds out.
    func didDeleteSome(in range: Range<Sequence>) {
        let old = missedDeletions ?? range
        missedDeletions =
            min(old.lowerBound, range.lowerBound)..<max(old.upperBound, range.upperBound)
        context.scheduler.wake(self)
    }

    /// Notes a purge of the subjects `pattern`, or of all subjects.
    func didPurge(_ pattern: [UInt8]?) {
        missedPurge = missedPurge?.isEmpty == true ? [] : pattern ?? []
        context.scheduler.wake(self)
    }

    private func skipPurged() {
        guard let pattern = missedPurge.take() else { return }
        let filters = dispatcher.configuration.filters.map(\.utf8)
        context.scheduler.charge(steps: filters.count)
        guard !pattern.isEmpty, !filters.isEmpty else {
            return dispatcher.skipPurged(ofAllFilters: false, host)
        }
        guard filters.contains(where: { Subject.overlaps(pattern, $0) }) else { return }
        let isCovered = pattern.withUnsafeBytes { outer in
            filters.allSatisfy { $0.withUnsafeBytes { Subject.covers(outer, $0) } }
        }
        dispatcher.skipPurged(ofAllFilters: isCovered, host)
    }

    func forgetMissedDeletions() {
        defer { skipPurged() }
        guard let range = missedDeletions.take() else { return }
        let (groups, slot) = (context.lower.replicas.groups, topic.slot)
        let steps = dispatcher.didDelete(in: range) { word in
            groups.withTopic(slot) { $0.removedBits(inWord: word) }
        }
        context.scheduler.charge(steps: steps)
    }

    func update(_ configuration: ConsumerConfiguration) {
        if configuration.filters != dispatcher.configuration.filters { meter.noteNewFilters() }
        dispatcher.update(configuration, host)
        topic.reaper?.collect(from: self)
        startDeathHandler(lostCount: progress.deadLetterCounts.lost)
        host.update(configuration)
        measure(configuration)
        context.scheduler.wake(self)
    }

    func takePulls(from old: ConsumerRunner) { dispatcher.takePulls(from: old.dispatcher) }

    func listFinished(_ isListing: Bool) { dispatcher.listFinished(isListing) }

    func takeFinished(into messages: inout [FinishedMessage]) {
        dispatcher.takeFinished(into: &messages)
    }

    var holdsMessages: Bool { dispatcher.holdsMessages }
    var needsAllFrom: Sequence? { dispatcher.needsAllFrom }

    func neededEnd(from sequence: Sequence) -> Sequence { dispatcher.neededEnd(from: sequence) }

    func firstHeld(from start: Sequence) -> Sequence? { dispatcher.firstHeld(from: start) }

    func heldBits(inWord word: UInt64) -> UInt64 { dispatcher.heldBits(inWord: word) }

    /// Makes a volatile consumer a logged one with this ID.
    func beginLogging(id: UInt64) {
        var discarded = RecordWriter()
        writeChanges(to: &discarded)
        dispatcher.beginLogging(id: id)
        isVolatile = false
    }

    /// Logs the deadlines again, and recomputes the end of a pause.
    func clockDidStep() {
        dispatcher.restateDeadlines(host)
        context.scheduler.wake(self)
    }

    func prepareHandover() {
        dispatcher.skipUnmatched(host)
        dispatcher.settleOutcomes(host)
        dispatcher.prepareHandover(at: context.shard.now)
        context.scheduler.wake(self)  // The handover may fail.
    }

    func writeChanges(to writer: inout RecordWriter, isFinal: Bool = true) {
        commits.unwritten = nil
        dispatcher.writeChanges(to: &writer, isFinal: isFinal, host)
        if dispatcher.urgency > .whenever { context.scheduler.wake(self) }
    }

    func writeCheckpoint(to writer: inout RecordWriter) {
        dispatcher.writeCheckpoint(to: &writer, host)
    }

    /// An upper estimate of the size of ``writeCheckpoint(to:)``, in bytes.
    var checkpointBytes: Int {
        fixedBytes / 8 + 32 * progress.ackPendingCount + progress.deathBytes + progress.waitingBytes
            + progress.keyRecords.byteCount
            + progress.retryBytes
    }

    /// Ends the consumer on this node.
    ///
    /// If it `isDeleted`, its waiting pull requests are told.
    func close(isDeleted: Bool) {
        if isDeleted { dispatcher.close(host) }
        context.scheduler.cancel(self)
        host.close()
        if let deathHandler { context.scheduler.cancel(deathHandler) }
        if let verifier { context.scheduler.cancel(verifier) }
        if let answers { context.scheduler.cancel(answers) }
        topic.memory.update(self, from: charged, to: TopicMemory.Use())
        charged = TopicMemory.Use()
    }

    // MARK: Dead letters

    /// The sender of the dead letters, while the consumer has a topic for them.
    var courier: DeadLetterCourier? {
        guard !isCancelled, definition.configuration.deadLetterTopic != nil else { return nil }
        return deathHandler as? DeadLetterCourier
    }

    func didCopyDeadLetter(_ sequence: Sequence) {
        dispatcher.didCopyDeadLetter(sequence)
        host.redrives.keep(sequence)
        topic.reaper?.collect(from: self)
        context.scheduler.wake(self)
    }

    private func startDeathHandler(lostCount: UInt64) {
        guard deathHandler == nil, definition.configuration.deadLetterTopic != nil else { return }
        if host.isJobQueue {
            deathHandler = DeadJobMover(self, in: topic)
        } else {
            deathHandler = DeadLetterCourier(self, in: topic, lostCount: lostCount)
            topic.expiry = topic.expiry ?? ExpiryForwarder(topic)
            topic.expiry?.add(self)
        }
    }

    // MARK: Memory

    private func measure(_ configuration: ConsumerConfiguration) {
        fixedBytes = configuration.memoryBytes
        charge()
    }

    func chargePulls() { context.scheduler.charge(steps: 2 * dispatcher.takeSteps()) }

    /// Updates the memory that is charged to the node's budget.
    func charge() {
        guard !isCancelled else { return }
        let use = TopicMemory.Use(
            bytes: memoryBytes,
            spareWords: dispatcher.spareWords,
            isShrunk: countedFrom != nil
        )
        topic.memory.update(self, from: charged, to: use)
        charged = use
    }
}
