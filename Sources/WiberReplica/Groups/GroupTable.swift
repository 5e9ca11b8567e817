package import WiberBase
package import WiberLog
package import WiberShard
import WiberStorage
package import WiberTopic
import WiberTransport
import WiberWire

/// Where the message with a sequence is to be had.
package enum SequenceLocation {
    case chunk(Chunk)
    case plan(ReadPlan)
    /// Nothing has this sequence; the next that exists is this one.
    case gap(next: Sequence)
    case end
}

/// All Raft groups that this node knows, indexed by slot.
///
/// Topics in which nothing happens cost next to nothing, however many there are: a sweep looks at those in
/// which something happened within the last second, and at a tenth of the others.
package final class GroupTable {
    private let shard: ShardContext
    private let log: LogScheduler
    private let peers: PeerTable

    private var groups: ContiguousArray<Group> = []
    package private(set) var slotOfGroup: [GroupID: Int] = [:]
    package private(set) var slotOfName: [[UInt8]: Int] = [:]
    /// Places of topics that are gone, for new ones.
    private var freeSlots: [Int] = []
    /// The memory for message ids, of all topics together.
    let dedupBudget: DedupBudget
    package let subjectBudget: SubjectBudget
    let deadlineBudget: DeadlineBudget
    /// How often topics were swept.
    private var topicSweeps = 0
    /// Until when each group is looked at in each sweep, by slot.
    private var activeUntil: ContiguousArray<Instant> = []
    private var dirtyGroups: [Int] = []
    /// Groups whose forwarded publishes were refused: tried again at the next sweep.
    private var retrySlots: Set<Int> = []
    /// Grows when a name or subject may mean another topic.
    package private(set) var topicsVersion: UInt64 = 1
    private var counters = Counters()

    private struct Counters {
        var topicsDeleted: UInt64 = 0
    }

    init(_ lower: ReplicaDependencies, seed: UInt64) {
        shard = lower.shard
        log = lower.storage.log
        peers = lower.transport.peers
        let memory = shard.configuration.memory
        dedupBudget = DedupBudget(limit: memory.ids, seed: seed)
        subjectBudget = SubjectBudget(limit: memory.subjects, seed: seed)
        deadlineBudget = DeadlineBudget(limit: memory.timesToLive)
    }

    /// Names a node that holds the topic, one that can be reached if there is one.
    package func redirect(_ slot: Int) -> AdminOutcome? {
        guard !groups[slot].isLost else { return .refused(groups[slot].lostText) }
        let holders = [groups[slot].leader].compactMap { $0 } + groups[slot].members
        let places = holders.compactMap { peers.index(of: $0) }
        guard let place = places.first(where: { peers[$0].openLink != nil }) ?? places.first else {
            return nil
        }
        let address = peers[place].address.forHTTPClients
        return .elsewhere(host: address.host, httpPort: address.port)
    }

    /// Why a publish or a command finds no leader, for people.
    package func noLeaderText(_ slot: Int) -> String {
        leaderlessText(slot, outcome: " The request was not stored.")
    }

    /// Why a topic has no leader.
    private func leaderlessText(_ slot: Int, outcome: String = "") -> String {
        groups[slot].leaderlessText(
            down: groups[slot].members.filter { !peers.isUp($0) }.map { peers.name(of: $0) },
            isDamaged: groups[slot].raft == nil && log.store.isRegistered(groups[slot].id),
            outcome: outcome
        )
    }

    /// Finds a committed message; what is read from disk has `byteBudget` bytes at most, or one chunk.
    package func locate(
        of sequence: Sequence,
        _ slot: Int,
        byteBudget: Int = 1 << 20
    ) -> SequenceLocation {
        let id = groups[slot].id
        switch log.withStore({ $0.index(id, of: sequence, byteBudget: byteBudget) }) {
        case .memory(let index):
            guard index <= groups[slot].applied,
                let chunk = log.withStore({ $0.chunk(id, at: index) })
            else {
                return .end
            }
            return .chunk(chunk)
        case .segment(let plan): return .plan(plan)
        case .belowStart(let first):
            return .gap(next: Swift.max(first, groups[slot].topic.firstSequence))
        case .beyondEnd: return .end
        }
    }

    private static let activeSpan = Instant.Span.seconds(1)

    /// Something happens in a topic, or goes on by time: each sweep looks at it for a second.
    package func markActive(_ slot: Int) { activeUntil[slot] = shard.now + Self.activeSpan }

    /// Something happens that may matter to any topic.
    package func markAllActive() { for slot in groups.indices { markActive(slot) } }

    package func isActive(_ slot: Int) -> Bool { activeUntil[slot] >= shard.now }

    /// Why a read finds no leader, for people.
    package func unreadableText(_ slot: Int) -> String { leaderlessText(slot) }

    package static let metaSlot = 0

    /// What sessions remember of the topic that they named last may be another one now.
    package func invalidateNameCaches() { topicsVersion &+= 1 }

    /// Asks a topic's state something where it is.
    package func withTopic<Answer>(_ slot: Int, _ ask: (inout TopicState) -> Answer) -> Answer {
        ask(&groups[slot].topic)
    }

    package func markDirty(_ slot: Int) {
        markActive(slot)
        guard !groups[slot].isDirty else { return }
        groups[slot].isDirty = true
        dirtyGroups.append(slot)
    }

    /// The meta group.
    package var meta: Group { groups[Self.metaSlot] }

    /// Adds a group in a free slot, and returns the slot.
    func insert(_ group: Group) -> Int {
        let slot = freeSlots.popLast() ?? groups.count
        if slot == groups.count {
            groups.append(group)
            activeUntil.append(shard.now)
        } else {
            group.stepCount = groups[slot].stepCount &+ 1
            groups[slot] = group
        }
        slotOfGroup[group.id] = slot
        if group.id != .meta { slotOfName[group.nameBytes] = slot }
        return slot
    }

    /// Frees the slot of a deleted topic.
    func remove(at slot: Int) {
        let group = groups[slot]
        slotOfGroup[group.id] = nil
        if slotOfName[group.nameBytes] == slot { slotOfName[group.nameBytes] = nil }
        groups[slot] = .vacant(dedupBudget)
        groups[slot].stepCount = group.stepCount &+ 1
        freeSlots.append(slot)
        counters.topicsDeleted += 1
    }

    /// Whether any group has work to do before the turn ends.
    package var hasDirty: Bool { !dirtyGroups.isEmpty }

    /// Empties the list of groups with work to do. The caller resets ``Group/isDirty``.
    package func takeDirty() -> [Int] {
        let slots = dirtyGroups
        dirtyGroups.removeAll(keepingCapacity: true)
        return slots
    }

    /// Marks every group as having work to do before the turn ends.
    package func markAllDirty() { for slot in groups.indices { markDirty(slot) } }

    /// Marks a group as dirty at the next sweep.
    package func retryLater(_ slot: Int) { retrySlots.insert(slot) }

    /// Whether a group is waiting for ``retryNow()``.
    package var hasRetries: Bool { !retrySlots.isEmpty }

    /// Marks the groups of ``retryLater(_:)`` as dirty.
    package func retryNow() {
        for slot in retrySlots.sorted() { markDirty(slot) }
        retrySlots.removeAll(keepingCapacity: true)
    }

    /// Calls `body` for each active group, and for a tenth of the quiescent ones in rotation.
    package func forEachDue(_ body: (_ slot: Int) -> Void) {
        topicSweeps &+= 1
        for slot in groups.indices where isActive(slot) || (slot &+ topicSweeps).isMultiple(of: 10)
        {
            body(slot)
        }
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_removals_waiting",
                "Message deletions inside topics that are not yet written to the log.",
                groups.reduce(0) { $0 + $1.topic.removalQueueCount }
            ),
            .gauge(
                "wiber_removals_bytes",
                "Memory used to track deleted messages, in bytes.",
                groups.reduce(0) { $0 + $1.topic.removalByteCount }
            ),
            .gauge(
                "wiber_subjects_bytes",
                "Memory used by subject indexes, in bytes.",
                subjectBudget.used
            ),
            .gauge(
                "wiber_subjects_bytes_limit",
                "Maximum memory for subject indexes, in bytes.",
                subjectBudget.limit
            ),
            .gauge(
                "wiber_ttl_messages",
                "Messages with a TTL tracked by this node.",
                groups.reduce(0) { $0 + $1.topic.deadlineCount }
            ),
            .gauge(
                "wiber_ttl_bytes",
                "Memory used by the TTL table, in bytes.",
                deadlineBudget.used
            ),
            .gauge(
                "wiber_ttl_bytes_limit",
                "Maximum size of the TTL table, in bytes.",
                deadlineBudget.limit
            ),
            .counter("wiber_topics_deleted_total", "Topics deleted.", counters.topicsDeleted),
        ]
    }
}

extension GroupTable: RandomAccessCollection {
    package var startIndex: Int { 0 }
    package var endIndex: Int { groups.count }

    package subscript(slot: Int) -> Group { groups[slot] }
}
