package import WiberBase
import WiberCluster
import WiberLog
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Builds the subject index of topics from their logs, and finishes interrupted rollups.
///
/// Only topics that need the index or have TTLs are read. Their closed segments get summaries, so
/// that the next start need not read the bodies (decision 35).
///
/// A rollup may delete more messages than
/// one chunk can list. If its leader fails before all are listed, the next leader finishes it.
package final class SubjectIndexer: TopicComponent {
    private let work: WorkMeter
    private let log: LogScheduler
    private let disk: DiskHealth
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let topics: TopicWriter
    private let commits: CommitQueue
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

    init(_ lower: BrokerDependencies, _ commits: CommitQueue) {
        work = lower.shard.work
        log = lower.storage.log
        topics = lower.topics
        disk = lower.storage.disk
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        readiness = lower.cluster.readiness
        self.commits = commits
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
        var budget = Self.indexBudget
        while states[slot].indexRead == nil, let next = topics[slot].indexNeeds() {
            guard budget == Self.indexBudget || budget > 0 && !work.isExhausted else { return }
            budget -= Self.chunkOverhead
            switch groups.locate(of: next, slot) {
            case .chunk(let chunk):
                budget -= chunk.bytes.count
                addToIndex(chunk, slot)
            case .plan(let plan):
                if let segment = plan.closedSegmentStart, segment != states[slot].unsummarized {
                    return readSummary(plan, of: segment, from: next, slot)
                }
                let id = groups[slot].id
                let token = diskReads.start(plan) { [unowned self] in handle($0, of: id) }
                states[slot].indexRead = (token, next)
            case .gap(let first): topics[slot].skipIndex(to: max(first, next.next))
            case .end: return
            }
        }
        guard states[slot].indexRead == nil, groups[slot].topic.lacksMessages else { return }
        // All committed messages are indexed. The uncommitted chunks are in memory.
        let id = groups[slot].id
        var index = groups[slot].applied.next
        while let chunk = log.groups.chunk(id, at: index) {
            topics[slot].feedIndex(chunk)
            index = index.next
        }
        commits.finishChunk(slot)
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
        guard let slot = endIndexRead(group, token) else { return }
        for chunk in chunks { addToIndex(chunk, slot) }
        buildIndex(slot)
    }

    /// Returns the slot of a finished read, unless it was abandoned or the index was restarted.
    private func endIndexRead(_ group: GroupID, _ token: UInt64) -> GroupSlot? {
        guard let slot = groups.slotOfGroup[group], let read = states[slot].indexRead,
            read.token == token
        else { return nil }
        states[slot].indexRead = nil
        // Skip the messages that expired during the read.
        guard let next = topics[slot].indexNeeds(), next >= read.from else { return nil }
        return slot
    }

    /// Adds the next chunk, and skips any gap in the sequences before it.
    private func addToIndex(_ chunk: Chunk, _ slot: GroupSlot) {
        readiness.noteLoading()
        work.charge(bytes: chunk.bytes.count)
        work.charge(steps: 2 * Int(chunk.header.count))
        topics[slot].skipIndex(to: chunk.header.baseSequence)
        topics[slot].feedIndex(chunk)
    }

    // MARK: - Summaries

    /// Schedules the summary of the next closed segment, unless the disk has other work.
    private func summarize(_ slot: GroupSlot) {
        let (id, after) = (groups[slot].id, states[slot].summarized)
        guard !log.isSummarizing,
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
            guard let slot = endIndexRead(id, token) else { return }
            let end = pages.first.flatMap { page in
                try? SummaryPage.forEachMessage(in: page) { topics[slot].feedIndex($0) }
            }
            readiness.noteLoading()
            work.charge(bytes: 16 * (pages.first?.bytes.count ?? 0))
            if end == nil { states[slot].unsummarized = segment }
            topics[slot].finishFeeding(before: end ?? .zero)
            buildIndex(slot)
        }
        states[slot].indexRead = (token, next)
    }

    // MARK: - Finishing rollups

    /// Checks the next chunk that may contain an unfinished rollup, if this node is the leader.
    package func sweep(_ slot: GroupSlot) {
        let next =
            groups[slot].isLeader && !states[slot].isReadingRollups
            ? topics[slot].rollupsNeed() : nil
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
        guard groups[slot].isLeader, topics[slot].rollupsNeed() == sequence else { return }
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
