public import WiberBase
import WiberLog
import WiberPeerProtocol
import WiberRaft
package import WiberShardContext
import WiberStorage
public import WiberTopic
import WiberTransport

/// All Raft groups that this node knows, indexed by slot.
///
/// The slot of a deleted topic is reused, so work that outlives an event-loop turn must keep the
/// group's ID instead.
///
/// Idle topics cost almost nothing. A sweep visits the groups that were active within the last
/// second, and those whose deadline has come (docs/design/resources.md#sleeping-topics).
@usableFromInline
package final class GroupTable {
    private let shard: ShardContext
    let log: LogScheduler
    private let peers: PeerTable

    /// The time before an exact deadline from which its group is kept active.
    private static let deadlineLead = Instant.Span.seconds(2)
    /// The number of groups up to which any work for all of them fits into one turn.
    private static let fewGroupsMax = 64

    /// Groups are references, so no access to this array can overlap another.
    @usableFromInline @exclusivity(unchecked)
    private(set) var groups = TypedArray<GroupSlot, Group>()
    /// The slot of each group, including the meta group.
    package private(set) var slotOfGroup: [GroupID: GroupSlot] = [:]
    /// The slot of each topic, by its account and name.
    package private(set) var slotOfName: [TopicName: GroupSlot] = [:]
    /// The slots of deleted topics, available for reuse.
    private var freeSlots: [GroupSlot] = []
    /// The memory limit for message IDs, shared by all topics.
    let dedupBudget: DedupBudget
    /// The memory limit for subject indexes, shared by all topics.
    package let subjectBudget: SubjectBudget
    /// The memory limit for per-message TTLs, shared by all topics.
    let deadlineBudget: DeadlineBudget
    private var schedule = SweepSchedule()
    private var visits = VisitQueue()
    private var dirtySlots: [GroupSlot] = []
    /// Groups whose forwarded publishes were refused.
    ///
    /// The next sweep retries them.
    private var retrySlots: Set<GroupSlot> = []
    /// A counter that grows whenever a name or a subject may resolve to a different topic.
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
        subjectBudget = SubjectBudget(limit: memory.subjects, seed: seed, shard.tenancy)
        deadlineBudget = DeadlineBudget(limit: memory.timesToLive, shard.tenancy)
    }

    // MARK: Groups

    /// The number of topics that were deleted since the node started.
    package var deletedCount: UInt64 { counters.topicsDeleted }

    /// Whether work for all groups must be spread over several turns
    /// (docs/design/elections.md#paced-failover).
    package var areMany: Bool { groups.count > Self.fewGroupsMax }

    /// Begins the part of this turn for one loop over groups.
    package func slice(_ size: WorkSlice.Size = .normal) -> WorkSlice {
        WorkSlice(shard.work, areMany ? size : .unlimited)
    }

    /// The meta group.
    package var meta: Group { groups[GroupSlot.meta] }

    /// The slot of an account's topic.
    package func slot(named name: some Swift.Sequence<UInt8>, in account: AccountName) -> GroupSlot?
    { slotOfName[TopicName(bytes: name, in: account)] }

    /// Whether a topic of the same account has a source with the name of the topic at `slot`.
    ///
    /// It visits every topic.
    package func isSourced(_ slot: GroupSlot) -> Bool {
        let (name, account) = (groups[slot].configuration.name, groups[slot].account)
        return slotOfName.values.contains { other in
            groups[other].account == account
                && groups[other].configuration.stream.copying.sources.contains { $0.name == name }
        }
    }

    /// The slot of the topic whose delayed messages the one at `slot` holds, if there is one.
    package func delayTarget(of queue: GroupSlot) -> GroupSlot? {
        groups[queue].configuration.delayTarget.flatMap {
            slot(named: $0.utf8, in: groups[queue].account)
        }
    }

    /// Visits the topics that exist now, unless they are deleted or renamed before their step.
    package func scanTopics<Value>(
        into initial: Value,
        _ add: @escaping (inout Value, GroupSlot, Group) -> Void
    ) -> Scan<Value> {
        Scan(Array(groups.indices), into: initial) { [self, known = slotOfName] value, slot in
            // A topic that is created again in a later slot would otherwise appear twice.
            guard !groups[slot].isVacant, known[groups[slot].qualifiedName] == slot else { return }
            add(&value, slot, groups[slot])
        }
    }

    /// Adds a group in a free slot, and returns the slot.
    func insert(_ group: Group) -> GroupSlot {
        let slot = freeSlots.popLast() ?? groups.endIndex
        if slot == groups.endIndex {
            groups.append(group)
            schedule.add(at: shard.now)
            visits.addSlot()
        } else {
            group.stepCount = groups[slot].stepCount &+ 1
            groups[slot] = group
            requestSweep(of: slot)
        }
        slotOfGroup[group.id] = slot
        if group.id != .meta { slotOfName[group.qualifiedName] = slot }
        return slot
    }

    /// Changes the name by which a topic is found, before it gets the settings with that name.
    package func rename(_ slot: GroupSlot, to name: TopicName) {
        let old = groups[slot].qualifiedName
        if slotOfName[old] == slot { slotOfName[old] = nil }
        slotOfName[name] = slot
        groups[slot].nameBytes = name.name.utf8
        invalidateNameCaches()
    }

    /// Frees the slot of a deleted topic.
    func remove(at slot: GroupSlot) {
        let group = groups[slot]
        slotOfGroup[group.id] = nil
        if slotOfName[group.qualifiedName] == slot { slotOfName[group.qualifiedName] = nil }
        invalidateNameCaches()
        groups[slot] = .vacant(dedupBudget)
        groups[slot].stepCount = group.stepCount &+ 1
        freeSlots.append(slot)
        counters.topicsDeleted += 1
    }

    /// Invalidates the topic lookups that connections have cached, by changing ``topicsVersion``.
    package func invalidateNameCaches() { topicsVersion &+= 1 }

    /// Lends a topic's state to `body` without copying it.
    ///
    /// `body` must not call another component, because it holds exclusive access.
    @inlinable
    package func withTopic<Value>(_ slot: GroupSlot, _ body: (TopicState) -> Value) -> Value {
        // An argument that is read from an `inout` parameter is passed in place.
        func lend(_ topic: inout TopicState) -> Value { body(topic) }
        return lend(&groups[slot].topic)
    }

    /// Lends a topic's settings to `body`, under the same rule as ``withTopic(_:_:)``.
    @inlinable
    package func withSettings<Value>(
        _ slot: GroupSlot,
        _ body: (TopicConfiguration) -> Value
    ) -> Value {
        func lend(_ settings: inout TopicConfiguration) -> Value { body(settings) }
        return lend(&groups[slot].configuration)
    }

    /// The messages that a topic retains now, through which readers get those of a chunk.
    package func contents(_ slot: GroupSlot) -> TopicContents { withTopic(slot) { $0.contents } }

    /// The meter of the shard, for checks whose work depends on the topics.
    package var work: WorkMeter { shard.work }

    /// The remotes that the origins of topics can name.
    package var remotes: [RemoteRoute] { shard.remotes }

    /// Finds the committed message with a sequence.
    ///
    /// A read plan covers at most `byteBudget` bytes, but at least one chunk. A caller that needs
    /// messages which have been deleted since passes the `contents` of that time.
    package func locate(
        of sequence: Sequence,
        _ slot: GroupSlot,
        byteBudget: Int = 1 << 20,
        contents: TopicContents? = nil
    ) -> SequenceLocation {
        let id = groups[slot].id
        switch (contents?.relocations ?? withTopic(slot) { $0.relocations }).place(of: sequence) {
        case .entry(let index): return locate(sequence, relocatedTo: index, of: id, byteBudget)
        case .gap(let next): return .gap(next: next)
        case nil where sequence < groups[slot].configuration.borrowed.end:
            let kept = withTopic(slot) { $0.firstKept(from: sequence) }
            return locateInArchive(sequence, slot, byteBudget: byteBudget, earlier: contents)
                ?? (kept > sequence ? .gap(next: kept) : .end)
        case nil where sequence < groups[slot].missingBefore:
            let kept = withTopic(slot) { $0.firstKept(from: sequence) }
            return kept > sequence ? .gap(next: kept) : .end
        case nil: break
        }
        switch log.groups.index(id, of: sequence, byteBudget: byteBudget) {
        case .memory(let index):
            if Mutant.deliveredBeforeCommit.isOn {
                return log.groups.chunk(id, at: index).map { .chunk($0) } ?? .end
            }
            guard index <= groups[slot].applied,
                let chunk = log.groups.chunk(id, at: index)
            else {
                return .end
            }
            return .chunk(chunk)
        case .segment(let plan): return .plan(plan)
        case .belowStart:
            // Later messages before the log's start may be relocated or archived.
            return locateInArchive(sequence, slot, byteBudget: byteBudget, earlier: contents)
                ?? .gap(next: withTopic(slot) { $0.firstKept(from: sequence.next) })
        case .beyondEnd: return .end
        }
    }

    private func locate(
        _ sequence: Sequence,
        relocatedTo index: LogIndex,
        of id: GroupID,
        _ byteBudget: Int
    ) -> SequenceLocation {
        if let chunk = log.groups.chunk(id, at: index) {
            let run = Relocation(chunk)?.chunks(from: sequence, byteBudget: 1).first
            return run.map { .chunk($0) } ?? .end
        }
        guard var plan = log.groups.plan(id, from: index, byteBudget: 1) else {
            return .end
        }
        plan.relocated = (sequence, byteBudget)
        return .plan(plan)
    }

    // MARK: Activity

    /// Makes every sweep visit a group for the next second.
    package func markActive(_ slot: GroupSlot) { schedule.markActive(slot, at: shard.now) }

    /// Marks every group as active, after an event that may affect any topic.
    package func markAllActive() { for slot in groups.indices { markActive(slot) } }

    /// Whether a group was marked as active within the last second.
    package func isActive(_ slot: GroupSlot) -> Bool { schedule.isActive(slot, at: shard.now) }

    /// Whether any group is active.
    package var hasActive: Bool { schedule.hasActive(at: shard.now) }

    /// The slots of the groups that are active.
    package var activeSlots: [GroupSlot] { schedule.activeSlots(at: shard.now) }

    /// Makes a sweep visit a group once `wait` has passed, at most a second late.
    ///
    /// A visit ends all earlier requests, so a component repeats its own for as long as it waits.
    package func requestSweep(of slot: GroupSlot, after wait: Instant.Span = .seconds(0)) {
        // An hour is longer than any sleep, and the sum cannot overflow.
        schedule.wake(slot, by: shard.now + Swift.min(wait, .seconds(3_600)))
    }

    /// Like ``requestSweep(of:after:)``, but the group is active by the time that `wait` has passed.
    package func activate(_ slot: GroupSlot, within wait: Instant.Span) {
        guard wait > Self.deadlineLead else { return markActive(slot) }
        let sleep = wait.nanoseconds - Self.deadlineLead.nanoseconds
        requestSweep(of: slot, after: Instant.Span(nanoseconds: sleep))
    }

    /// Makes sweeps visit every group within a second.
    package func requestSweepOfAll() { schedule.wakeAll(at: shard.now) }

    /// The number of groups that sweeps must visit by `time`.
    package func dueCount(by time: Instant) -> Int { schedule.dueCount(at: time) }

    /// Says whether sweeps are frequent, so that each may leave idle groups for the next ones.
    package func setSweepsRotate(_ isRotating: Bool) { schedule.isRotating = isRotating }

    /// The slots of the active groups, and of the idle ones that are due and whose turn it is.
    package var dueSlots: [GroupSlot] { schedule.dueSlots(at: shard.now) }

    /// Advances the rotation, and queues the ``dueSlots`` for ``visit(within:_:)``.
    package func queueVisits(isAwaited: (GroupSlot) -> Bool) {
        schedule.beginSweep()
        for slot in dueSlots {
            let isUrgent = !areMany || slot == .meta || isAwaited(slot)
            visits.append(slot, to: isUrgent ? .awaited : isActive(slot) ? .active : .idle)
        }
    }

    /// Whether any group waits for its visit.
    package var hasQueuedVisits: Bool { !visits.isEmpty }

    /// Calls `body` for the next queued groups, for as long as the slice has time.
    package func visit(within slice: WorkSlice, _ body: (GroupSlot) -> Void) {
        while slice.hasTime, let (slot, lane) = visits.popFirst() {
            if lane == .active { schedule.keepActive(slot, at: shard.now) }
            schedule.beginVisit(slot, at: shard.now)
            shard.work.charge(.visit)
            body(slot)
        }
    }

    /// The slots of the groups whose turn it would be if they did not sleep.
    package var sleepingSlots: [GroupSlot] { schedule.sleepingSlots(at: shard.now) }

    /// Whether a group is active, or is to be visited within a second.
    package func isDue(_ slot: GroupSlot) -> Bool { schedule.isDue(slot, at: shard.now) }

    // MARK: Pending work

    /// Marks a group as active, and as having work to do before the turn ends.
    package func markDirty(_ slot: GroupSlot) {
        markActive(slot)
        let group = groups[slot]
        guard !group.isDirty else { return }
        group.isDirty = true
        dirtySlots.append(slot)
    }

    /// Marks every group as having work to do before the turn ends.
    package func markAllDirty() { for slot in groups.indices { markDirty(slot) } }

    /// Whether any group has work to do before the turn ends.
    package var hasDirty: Bool { !dirtySlots.isEmpty }

    /// Calls `body` for the groups that are dirty now, and keeps those for which the slice has no time.
    package func forEachDirty(within slice: WorkSlice, _ body: (GroupSlot) -> Void) {
        guard slice.hasTime else { return }
        let slots = dirtySlots
        dirtySlots.removeAll(keepingCapacity: true)
        for (position, slot) in slots.enumerated() {
            guard slice.hasTime else {
                return dirtySlots.insert(contentsOf: slots[position...], at: 0)
            }
            groups[slot].isDirty = false
            shard.work.charge(.endOfTurn)
            body(slot)
        }
    }

    /// Marks a group as dirty at the next sweep.
    package func retryLater(_ slot: GroupSlot) { retrySlots.insert(slot) }

    /// Whether a group is waiting for ``retryNow()``.
    package var hasRetries: Bool { !retrySlots.isEmpty }

    /// Marks the groups of ``retryLater(_:)`` as dirty.
    package func retryNow() {
        for slot in retrySlots.sorted() { markDirty(slot) }
        retrySlots.removeAll(keepingCapacity: true)
    }

    // MARK: Unavailable topics

    /// Redirects a request to a node with a replica, preferring connected nodes and the leader.
    ///
    /// - Returns: A refusal if the topic is lost, or `nil` if no member's address is known.
    package func redirect(_ slot: GroupSlot) -> AdminOutcome? {
        guard !groups[slot].isLost else { return .failed(.lost, groups[slot].lostText) }
        let nodes = [groups[slot].leader].compactMap { $0 } + groups[slot].members
        let peerIndices = nodes.compactMap { peers.index(of: $0) }
        guard
            let peerIndex = peerIndices.first(where: { peers[$0].openLink != nil })
                ?? peerIndices.first
        else {
            return nil
        }
        let address = peers[peerIndex].address.forHTTPClients
        return .elsewhere(host: address.host, httpPort: address.port)
    }

    /// Whether a commit in this node's group needs a replica that has no space for messages.
    ///
    /// The leader must then admit none, because a purge could not commit behind them.
    package func needsExhaustedReplica(_ slot: GroupSlot) -> Bool {
        guard peers.isAnyShortOfSpace, groups[slot].members.contains(where: peers.isExhausted)
        else { return false }
        let isStorable = groups[slot].raft?.configuration.isQuorum {
            peers.isUp($0) && !peers.isExhausted($0)
        }
        return isStorable == false
    }

    /// The error message for a publish while ``needsExhaustedReplica(_:)`` holds.
    package func exhaustedText(_ slot: GroupSlot) -> String {
        let nodes = groups[slot].members.filter(peers.isExhausted).map { peers.name(of: $0) }
        let subject =
            slot == .meta ? "The cluster" : "Topic \(self[slot].configuration.name)"
        return "\(subject) has no majority with disk space: the disk is full on"
            + " \(nodes.joined(separator: " and ")). The message was not stored. To resume"
            + " publishing, free disk space there."
    }

    /// The error message for a publish or a command that finds no leader.
    package func noLeaderText(_ slot: GroupSlot) -> String {
        leaderlessText(slot, outcome: " The request was not stored.")
    }

    /// The error message for a read that finds no leader.
    package func unreadableText(_ slot: GroupSlot) -> String { leaderlessText(slot) }

    private func leaderlessText(_ slot: GroupSlot, outcome: String = "") -> String {
        groups[slot].leaderlessText(
            down: groups[slot].members.filter { !peers.isUp($0) }.map { peers.name(of: $0) },
            isDamaged: groups[slot].raft == nil && log.groups.isRegistered(groups[slot].id),
            outcome: outcome
        )
    }

    // MARK: Metrics

    /// The use of the memory that all topics share.
    package var budgetUses: [BudgetUse] {
        func use(_ budget: Budget, _ memory: some MemoryBudget) -> BudgetUse {
            BudgetUse(
                budget,
                used: memory.used,
                cached: memory.cachedBytes,
                limit: memory.limit,
                isExhausted: memory.isExhausted
            )
        }
        return [
            use(.dedupMemory, dedupBudget), use(.subjectMemory, subjectBudget),
            use(.ttlMemory, deadlineBudget),
        ]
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
                "wiber_ttl_messages",
                "Messages with a TTL tracked by this node.",
                groups.reduce(0) { $0 + $1.topic.deadlineCount }
            ),
            .counter("wiber_topics_deleted_total", "Topics deleted.", counters.topicsDeleted),
        ]
    }
}

extension GroupTable: RandomAccessCollection {
    @inlinable package var startIndex: GroupSlot { groups.startIndex }
    @inlinable package var endIndex: GroupSlot { groups.endIndex }

    @inlinable package subscript(slot: GroupSlot) -> Group { groups[slot] }
}
