package import WiberBase
import WiberCluster
import WiberLog
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberSubject
import WiberTopic

/// Builds the subject index of topics from their logs, and finishes interrupted rollups.
///
/// Only topics that need the index or have TTLs are read. Their closed segments get summaries, so
/// that the next start need not read the bodies (docs/design/segments.md#summary-files).
///
/// A rollup may delete more messages than
/// one chunk can list. If its leader fails before all are listed, the next leader finishes it.
package final class SubjectIndexer: TopicComponent {
    private let work: WorkMeter
    private let log: LogScheduler
    private let disk: DiskHealth
    private let diskReads: DiskReads
    private let store: SubjectStore
    private let groups: GroupTable
    private let topics: TopicWriter
    private let clocks: TopicClocks
    private let commits: CommitQueue
    private let retention: Retention
    private let readiness: Readiness

    /// The maximum number of subjects that one sweep visits.
    private static let subjectsPerSweep = (total: 4_096, perTopic: 1_024)

    /// The number of bytes that one step adds to a topic's index.
    private static let indexBudget = 4 << 20

    /// The number of bytes that each chunk costs of ``indexBudget``, in addition to its size.
    private static let chunkOverhead = 1 << 10

    /// The state of each group, indexed by slot.
    private var states = TypedArray<GroupSlot, State>()
    /// Rotates the start of a sweep, so that one large topic cannot starve the others.
    private var sweepCount = 0

    private final class State {
        /// The disk read in progress for the index, and the sequence at which it starts.
        var indexRead: (token: UInt64, from: Sequence)?
        /// Whether a disk read for unfinished rollups is in progress.
        var isReadingRollups = false
        /// The first index of the last segment whose summary could not be read.
        var unsummarized = LogIndex.zero
        /// The first index of the last segment whose summary has been checked since the start.
        var summarized = LogIndex.zero
    }

    init(_ lower: BrokerDependencies, _ commits: CommitQueue, _ retention: Retention) {
        work = lower.shard.work
        log = lower.storage.log
        topics = lower.topics
        disk = lower.storage.disk
        diskReads = lower.storage.diskReads
        store = lower.replicas.subjects
        groups = lower.replicas.groups
        readiness = lower.cluster.readiness
        clocks = lower.replicas.clocks
        self.commits = commits
        self.retention = retention
        store.onSpace = { [unowned self] slot in
            if groups.withTopic(slot, { $0.lacksMessages }) { buildIndex(slot) }
        }
    }

    // MARK: - Building the index

    /// Continues to build the incomplete indexes, and enforces the per-subject limits.
    package func sweep() {
        var remaining = Self.subjectsPerSweep.total
        let slots = groups.dueSlots
        for step in slots.indices {
            let slot = slots[(sweepCount + step) % slots.count]
            guard groups.withTopic(slot, { $0.readsMessages }), groups[slot].raft != nil else {
                continue
            }
            // The rotation lets each topic be the first, which makes progress in any case.
            guard step == 0 || !work.isExhausted else { break }
            if groups[slot].topic.lacksMessages { buildIndex(slot) } else { summarize(slot) }
            guard remaining > 0 else { continue }
            let isLeader = groups[slot].isLeader
            let limit = min(remaining, Self.subjectsPerSweep.perTopic)
            let visited = topics[slot].sweepSubjects(most: limit, isLeader: isLeader)
            work.charge(steps: groups.subjectBudget.takeSteps())
            remaining -= visited
            if visited > 0 { groups.markActive(slot) }
        }
        sweepCount += 1
    }

    private func buildIndex(_ slot: GroupSlot) {
        groups.markActive(slot)
        loadChunks(slot)
        if groups[slot].topic.isIndexComplete {
            topics[slot].sweepSubjectsAgain()
        }
    }

    /// Adds chunks to the index until it is complete, the budget is spent or a disk read is needed.
    private func loadChunks(_ slot: GroupSlot) {
        guard store.prepare(slot) else { return }
        var budget = Self.indexBudget
        while let next = nextToRead(slot), states[slot].indexRead == nil {
            guard budget == Self.indexBudget || budget > 0 && !work.isExhausted else { return }
            budget -= Self.chunkOverhead
            switch groups.locate(of: next, slot, byteBudget: min(1 << 20, stepBytes(slot))) {
            case .chunk(let chunk):
                budget -= chunk.bytes.count
                addToIndex(chunk, from: next, slot)
            case .plan(let plan):
                if let segment = plan.closedSegmentStart, segment != states[slot].unsummarized,
                    usesSummaries(slot)
                {
                    return readSummary(plan, of: segment, from: next, slot)
                }
                let id = groups[slot].id
                let token = diskReads.start(plan) { [unowned self] in handle($0, of: id) }
                states[slot].indexRead = (token, next)
            case .gap(let first):
                IndexFeed.skip(from: next, to: max(first, next.next), in: &topics[slot])
            case .end: return
            }
        }
    }

    /// Adds the uncommitted chunks if they are next, and returns the committed message to read.
    private func nextToRead(_ slot: GroupSlot) -> Sequence? {
        let next = prepareRead(slot)
        guard groups.withTopic(slot, { $0.lacksUncommitted && !$0.pausesIndexing }) else {
            return next
        }
        let id = groups[slot].id
        var index = groups[slot].applied.next
        while let chunk = log.groups.chunk(id, at: index) {
            IndexFeed.add(chunk, in: &topics[slot])
            index = index.next
        }
        commits.finishChunk(slot)
        return prepareRead(slot)
    }

    private func prepareRead(_ slot: GroupSlot) -> Sequence? {
        let knowsAllForms = groups[slot].missingBefore == .zero
        return IndexFeed.prepareRead(knowsAllForms: knowsAllForms, in: &topics[slot])
    }

    /// The memory by which one read may let an index grow, in bytes.
    private func stepBytes(_ slot: GroupSlot) -> Int {
        let hasFiles = groups.withTopic(slot) { $0.storedRows != nil }
        return hasFiles ? max(4_096, groups.subjectBudget.unwrittenShare / 2) : .max
    }

    private func handle(_ event: ReadEvent, of group: GroupID) {
        guard let slot = groups.slotOfGroup[group] else { return }
        switch event {
        case .done(let chunks, let token): finishIndexRead(group, token, chunks)
        case .failed, .trimmed: states[slot].indexRead = nil  // The next sweep reads again.
        case .reissued(let token): states[slot].indexRead?.token = token
        case .waitingForRepair: break
        }
    }

    /// Adds the chunks from a disk read.
    func finishIndexRead(_ group: GroupID, _ token: UInt64, _ chunks: [Chunk]) {
        guard let (slot, start) = endIndexRead(group, token) else { return }
        for chunk in chunks { addToIndex(chunk, from: start, slot) }
        buildIndex(slot)
    }

    /// Returns the slot and the start of a finished read, unless it is no longer needed.
    private func endIndexRead(_ group: GroupID, _ token: UInt64) -> (GroupSlot, Sequence)? {
        guard let slot = groups.slotOfGroup[group], let read = states[slot].indexRead,
            read.token == token
        else { return nil }
        states[slot].indexRead = nil
        // Skip the messages that expired during the read.
        return prepareRead(slot) == nil ? nil : (slot, read.from)
    }

    /// Adds the next chunk of a read that began at `start`.
    private func addToIndex(_ chunk: Chunk, from start: Sequence, _ slot: GroupSlot) {
        readiness.noteLoading()
        work.charge(bytes: chunk.bytes.count)
        work.charge(steps: 2 * Int(chunk.header.count))
        let expiry = clocks.backlogExpiry(slot)
        let expired = IndexFeed.add(chunk, from: start, expiry: expiry, in: &topics[slot])
        retention.didExpire(count: expired)
    }

    // MARK: - Summaries

    /// Whether summaries have all that the index needs, which in a job queue includes the IDs.
    private func usesSummaries(_ slot: GroupSlot) -> Bool {
        JobReader(groups[slot].configuration) == nil
    }

    /// Schedules the summary of the next closed segment, unless the disk has other work.
    private func summarize(_ slot: GroupSlot) {
        let (id, after) = (groups[slot].id, states[slot].summarized)
        guard !log.isSummarizing, usesSummaries(slot),
            let segment = log.groups.closedSegment(id, after: after), !log.isBusy,
            disk.fullDisk == nil
        else { return }
        groups.markActive(slot)
        states[slot].summarized = segment.indices.lowerBound
        if groups[slot].topic.liveCount(from: segment.baseSequence, to: segment.nextSequence) > 0
            || groups[slot].topic.relocations.hasEntry(in: segment.indices)
        {
            log.summarize(id, at: segment.indices.lowerBound)
        }
    }

    /// Adds the messages of a summary page that fit one step, and returns the sequence after them.
    private func addToIndex(page: Chunk, from next: Sequence, _ slot: GroupSlot) -> Sequence? {
        var bytesLeft = stepBytes(slot)
        var stop: Sequence?
        let end = try? SummaryPage.forEachMessage(in: page) { message in
            guard stop == nil, message.sequence >= next else { return }
            IndexFeed.add(message, from: next, in: &topics[slot])
            bytesLeft -= MessageIndex.costMax + (message.body.subject?.count ?? 0)
            if bytesLeft <= 0 { stop = message.sequence.next }
        }
        return stop ?? end
    }

    /// Reads the summary page that lists `next`, and falls back to the bodies if there is none.
    private func readSummary(
        _ plan: ReadPlan,
        of segment: LogIndex,
        from next: Sequence,
        _ slot: GroupSlot
    ) {
        let id = groups[slot].id
        let token = diskReads.start(plan.forSummary) { [unowned self] event in
            guard case .done(let pages, let token) = event else { return handle(event, of: id) }
            guard let (slot, _) = endIndexRead(id, token) else { return }
            let end = pages.first.flatMap { addToIndex(page: $0, from: next, slot) }
            readiness.noteLoading()
            work.charge(bytes: 16 * (pages.first?.bytes.count ?? 0))
            if end == nil { states[slot].unsummarized = segment }
            let (before, expiry) = (end ?? .zero, clocks.backlogExpiry(slot))
            let expired = IndexFeed.finish(
                from: next,
                before: before,
                expiry: expiry,
                in: &topics[slot]
            )
            retention.didExpire(count: expired)
            buildIndex(slot)
        }
        states[slot].indexRead = (token, next)
    }

    // MARK: - Finishing rollups

    /// Checks the next chunk that may contain an unfinished rollup, if this node is the leader.
    package func sweep(_ slot: GroupSlot) {
        let next =
            groups[slot].isLeader && !states[slot].isReadingRollups
            ? topics[slot].prepareRollups() : nil
        if next != nil
            || groups.withTopic(slot, { $0.hasIndexWork }) && groups[slot].memberID != nil
        {
            groups.requestSweep(of: slot)
        }
        guard let next else { return }
        switch groups.locate(of: next, slot) {
        case .chunk(let chunk): finishRollups(in: [chunk], slot)
        case .plan(let plan):
            states[slot].isReadingRollups = true
            let id = groups[slot].id
            diskReads.read(plan) { [unowned self] in finishRollupRead(id, next, $0 ?? []) }
        case .gap(let first): topics[slot].skipRollups(to: max(first, next.next))
        case .end: return
        }
    }

    /// Handles the end of a disk read from `sequence` on, where `chunks` is empty if the read
    /// failed.
    private func finishRollupRead(_ group: GroupID, _ sequence: Sequence, _ chunks: [Chunk]) {
        guard let slot = groups.slotOfGroup[group] else { return }
        states[slot].isReadingRollups = false
        guard groups[slot].isLeader, topics[slot].prepareRollups() == sequence else { return }
        finishRollups(in: chunks, slot)
    }

    private func finishRollups(in chunks: [Chunk], _ slot: GroupSlot) {
        for chunk in chunks {
            topics[slot].finishRollups(in: chunk) { $0.rollup == .subject }
            work.charge(steps: groups.subjectBudget.takeSteps())
            groups.markActive(slot)
        }
    }

    // MARK: - Lifecycle

    /// Clears the state of a slot that now holds another group, or none.
    package func reset(_ slot: GroupSlot) { states.store(State(), at: slot) }

    /// Abandons the reads for a retired replica.
    package func didRetire(_ slot: GroupSlot) {
        states[slot].indexRead = nil
        states[slot].isReadingRollups = false
        states[slot].summarized = .zero
    }
}
