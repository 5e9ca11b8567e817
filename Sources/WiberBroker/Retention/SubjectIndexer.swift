import WiberBase
import WiberLog
import WiberReplica
import WiberShard
import WiberStorage
import WiberTopic

/// Builds the subject index of topics, and finishes rollups.
///
/// Rollups that take more along than one chunk can name, and whose leader went before it had named all.
///
/// Which messages have which subject: read from the log where it is wanted.
package final class SubjectIndexer {
    private let log: LogScheduler
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let commits: CommitQueue

    /// The slot that comes first when subjects are looked after.
    private var firstSweptSlot = 0
    /// The state of each group, by slot.
    private var states: ContiguousArray<State> = []

    private final class State {
        /// A read for the index of subjects, and the message from which on it is.
        var indexRead: (token: UInt64, from: Sequence)?
        /// Whether chunks are being read whose rollups may be unfinished.
        var isReadingRollups = false
    }

    init(_ lower: BrokerDependencies, _ commits: CommitQueue) {
        log = lower.storage.log
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        self.commits = commits
    }

    /// Looks at the next chunk that may have one, as the leader.
    package func sweepRollups(_ slot: Int) {
        guard groups[slot].isLeader, !states[slot].isReadingRollups,
            let next = groups[slot].topic.rollupsNeed()
        else { return }
        switch groups.locate(of: next, slot) {
        case .chunk(let chunk): finishRollups(in: [chunk], slot)
        case .plan(let plan):
            states[slot].isReadingRollups = true
            let id = groups[slot].id
            diskReads.read(plan) { [unowned self] chunks in finishRollupRead(id, next, chunks ?? [])
            }
        case .gap(let first): groups[slot].topic.skipRollups(to: max(first, next.next))
        case .end: return
        }
    }

    /// The chunks from a message on were read, or could not be.
    private func finishRollupRead(_ group: GroupID, _ sequence: Sequence, _ chunks: [Chunk]) {
        guard let slot = groups.slotOfGroup[group] else { return }
        states[slot].isReadingRollups = false
        guard groups[slot].isLeader, groups[slot].topic.rollupsNeed() == sequence else { return }
        finishRollups(in: chunks, slot)
    }

    private func finishRollups(in chunks: [Chunk], _ slot: Int) {
        for chunk in chunks {
            groups[slot].topic.finishRollups(in: chunk) { body in
                body.headers.flatMap { try? PublishHeaders.rollup($0) } == .subject
            }
            groups.markActive(slot)
        }
    }

    /// How many subjects are looked after at a time, of all topics and of one.
    private static let subjectsSwept = (all: 4_096, one: 1_024)

    /// How much of a log is added to an index at a time, in bytes, and what each chunk costs of that
    /// beside its own.
    private static let indexBudget = 4 << 20

    private static let smallChunk = 1 << 10

    /// Goes on with the indexes, and with what follows from them.
    package func sweep() {
        var left = Self.subjectsSwept.all
        for step in groups.indices {
            let slot = (firstSweptSlot + step) % groups.count
            guard groups[slot].topic.readsMessages, groups[slot].raft != nil else { continue }
            buildIndex(slot)
            guard left > 0 else { continue }
            let isLeader = groups[slot].isLeader
            let most = min(left, Self.subjectsSwept.one)
            left -= groups[slot].topic.sweepSubjects(most: most, isLeader: isLeader)
        }
        // Another one comes first the next time.
        firstSweptSlot = (firstSweptSlot + 1) % max(1, groups.count)
    }

    /// Gives the index of a topic's subjects, and its times to live, what they lack.
    private func buildIndex(_ slot: Int) {
        guard groups[slot].topic.lacksMessages else { return }
        goOnWithIndex(slot)
    }

    private func goOnWithIndex(_ slot: Int) {
        addToIndex(slot)
        if groups[slot].topic.isIndexComplete {
            groups[slot].topic.sweepSubjectsAgain()
        }
    }

    private func addToIndex(_ slot: Int) {
        var budget = Self.indexBudget
        while states[slot].indexRead == nil, let next = groups[slot].topic.indexNeeds() {
            guard budget > 0 else { return }
            budget -= Self.smallChunk
            switch groups.locate(of: next, slot) {
            case .chunk(let chunk):
                budget -= chunk.bytes.count
                addToIndex(chunk, slot)
            case .plan(let plan):
                let id = groups[slot].id
                let token = diskReads.start(plan) { [unowned self] in handle($0, of: id) }
                states[slot].indexRead = (token, next)
            case .gap(let first): groups[slot].topic.skipIndex(to: max(first, next.next))
            case .end: return
            }
        }
        guard states[slot].indexRead == nil, groups[slot].topic.lacksMessages else { return }
        // All that is committed is there: what follows is in memory.
        let id = groups[slot].id
        var index = groups[slot].applied.next
        while let chunk = log.store.chunk(id, at: index) {
            groups[slot].topic.feedIndex(chunk)
            index = index.next
        }
        commits.seal(slot)
    }

    /// What was read for the index is there; it may have been begun anew meanwhile.
    func feedIndex(_ group: GroupID, _ token: UInt64, _ chunks: [Chunk]) {
        guard let slot = groups.slotOfGroup[group], let read = states[slot].indexRead,
            read.token == token
        else { return }
        states[slot].indexRead = nil
        // Messages that have left the topic meanwhile are passed over.
        guard let next = groups[slot].topic.indexNeeds(), next >= read.from else { return }
        for chunk in chunks { addToIndex(chunk, slot) }
        goOnWithIndex(slot)
    }

    /// Adds a chunk that comes next; before it there may be sequences that no message has.
    private func addToIndex(_ chunk: Chunk, _ slot: Int) {
        groups[slot].topic.skipIndex(to: chunk.header.baseSequence)
        groups[slot].topic.feedIndex(chunk)
    }

    /// Forgets the state of a slot, which now holds another group or none.
    func reset(_ slot: Int) { states.store(State(), at: slot) }

    private func handle(_ event: ReadEvent, of group: GroupID) {
        guard let slot = groups.slotOfGroup[group] else { return }
        switch event {
        case .done(let chunks, let token): feedIndex(group, token, chunks)
        case .failed, .trimmed: states[slot].indexRead = nil  // The next sweep reads again.
        case .reissued(let token): states[slot].indexRead?.token = token
        case .waitingForRepair: break
        }
    }

    /// Abandons the reads for a retired replica.
    func didRetire(_ slot: Int) {
        states[slot].indexRead = nil
        states[slot].isReadingRollups = false
    }
}
