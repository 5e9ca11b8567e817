import WiberBase
import WiberLog
import WiberNode
import WiberRaft
import WiberReplica
import WiberShardContext

/// A failed check of the simulator.
package struct Violation: Error, Equatable, Sendable {
    /// The name of the check, such as `election safety`.
    package var check: String
    /// A description of the observed behaviour.
    package var text: String
    /// The time of the failure, in nanoseconds of true time.
    package var at: UInt64 = 0
}

/// Checks every node after every turn, every Raft message before it is sent, and every entry when
/// it is committed (docs/design/elections.md#invariants).
final class SafetyChecker {
    /// The observed history of one group, across all nodes.
    struct GroupRecord {
        var name: String
        /// The voters of the newest committed configuration.
        var replicas: [NodeID]
        /// The committed log, from index 1.
        ///
        /// `committedIn` is the term of the first node that reported the entry as committed.
        var entries: [(term: Term, checksum: UInt32, committedIn: Term)] = []
        var leaders: [Term: Int] = [:]
        /// The clock reading of each term's leader at its election.
        var elections: [Term: ShardTime] = [:]
        var votes: [Term: [Int: Int]] = [:]
    }

    private(set) var violation: Violation?
    var groups: [GroupID: GroupRecord] = [:]
    /// The highest feature level that any node has applied.
    var level = FeatureLevel.base
    let spread = SpreadChecker()
    var rollbacks: RollbackChecker = RollbackChecker()
    var now: UInt64 = 0
    private var placements = PlacementAudit()
    private(set) var metadata = MetadataChecker()
    /// The groups of topics that were deleted as idle.
    var ended: Set<GroupID> = []
    /// The machines whose meta log may have been repaired, and so may start earlier than it did.
    var repairedMachines: Set<Int> = []
    var causality = CausalityChecker()
    var expiry = ExpiryChecker()
    /// The committed messages of the topic with event times.
    var eventLog: [EventTimeModel.Row] = []
    let consumers = ConsumerChecker()
    let copies = CopyChecker()
    let archive = ArchiveChecker()
    let features = FeatureChecker()
    /// The topics of the scenario `index`.
    var indexed: [IndexChecker] = []
    /// The queues of the scenario `jobs`.
    var jobQueues: [JobChecker] = []
    var uuidQueue: UUIDQueueChecker?
    let indexFiles = IndexFileChecker()
    let diskUse = DiskUseChecker()
    var isolation = IsolationChecker()
    let mqtt = MQTTChecker()
    var regions = RegionChecker()
    weak var failover: FailoverChecker?
    var users: UserChecker?
    var sqs: SQSChecker?
    var moves: MoveChecker?
    var workflows: WorkflowChecker?

    /// Records a violation unless `condition` holds.
    ///
    /// Only the first violation is kept.
    func require(_ condition: Bool, _ check: String, _ text: @autoclosure () -> String) {
        guard !condition, violation == nil else { return }
        violation = Violation(check: check, text: text(), at: now)
    }

    /// The entry of the meta log that formed the cluster, once it is committed.
    var formation: LogIndex? { placements.formation }

    /// Whether the committed meta log lists the node.
    func hasNode(_ node: NodeID) -> Bool { placements.hasNode(node) }

    /// Whether the committed meta log lists the node, and does not mark it as leaving.
    func isStaying(_ node: NodeID) -> Bool { placements.isStaying(node) }

    func id(named topic: String) -> GroupID? { groups.first { $0.value.name == topic }?.key }

    /// Without `--force-bootstrap`, the `form` entry names the store of every founder.
    private func checkFounders(of core: ShardCore, _ settings: Settings) {
        guard !settings.forcesBootstrap, let stores = core.inspector.storesInLog else { return }
        let absent = stores.filter { $0.key.rawValue <= settings.nodes && $0.value == .zero }
        require(
            absent.isEmpty,
            "formation",
            "the cluster formed without the founders \(absent.keys.sorted())"
        )
    }

    // MARK: After a turn

    func inspect(at machineIndex: Int, _ effects: [ShardEffect], _ world: World) {
        now = world.now
        let machine = world.machines[machineIndex]
        guard let core = machine.core else { return }
        rollbacks.watch(machine)
        if core.inspector.isFormed {
            if !machine.hasFormed { checkFounders(of: core, world.settings) }
            machine.hasFormed = true
            machine.id = core.inspector.nodeNumber
        }
        if !core.inspector.isClockConfirmed { machine.unconfirmedAt = now }
        if world.settings.scenario.hasConsumers { consumers.deadlines.measure(machine, world) }
        checkLevel(of: core, on: machine, world)
        let excess = core.inspector.turnOverLimit(effects)
        require(excess == nil, "work in one turn", "\(machine.name): \(excess ?? "")")
        let total = core.inspector.totalStepCount
        if total != machine.seenInTotal { inspect(at: core, on: machine, world) }
        machine.seenInTotal = total
        if world.statistics.turns % 64 == 0 {
            ClockChecker(world: world).checkBounds(of: core, on: machine)
            require(
                !rollbacks.isFalselySuspect(machine),
                "rollback",
                "\(machine.name) takes its intact disk for an older copy"
            )
            let queue = core.inspector.queueOverLimit
            require(queue == nil, "limits", "\(machine.name): \(queue ?? "")")
            let left = metadata.leftover(on: core.inspector)
            require(left == nil, "metadata checkpoints", "\(machine.name) \(left ?? "")")
        }
    }

    private func inspect(at core: ShardCore, on machine: Machine, _ world: World) {
        for slot in core.inspector.slots {
            if slot >= machine.seen.endIndex { machine.seen.append(Machine.Seen()) }
            let count = core.inspector.stepCount(slot)
            guard count != machine.seen[slot].stepCount, let view = core.inspector.view(slot) else {
                continue
            }
            if view.id != machine.seen[slot].id { machine.seen[slot] = Machine.Seen() }
            if machine.impaired.remove(view.id) != nil {
                healed(view, core.inspector.recoveredHardState(view.id), on: machine, world)
                checkMatches(view, of: machine, core.inspector.incarnation, world)
            }
            inspect(at: view, slot, core, machine, world)
            machine.seen[slot] = Machine.Seen(
                id: view.id,
                configuration: view.configuration,
                stepCount: count,
                commit: view.commit,
                applied: view.applied
            )
        }
    }

    private func inspect(
        at view: GroupView,
        _ slot: GroupSlot,
        _ core: ShardCore,
        _ machine: Machine,
        _ world: World
    ) {
        var before = machine.seen[slot]
        // Entries that are already applied at startup were checked in an earlier process.
        if before.stepCount == .max { before.applied = view.applied }
        if groups[view.id] == nil {
            groups[view.id] = GroupRecord(name: view.name, replicas: view.configuration.voters)
        }
        require(
            view.commit >= before.commit && view.applied >= before.applied,
            "commit index never decreases",
            "\(machine.name) went back to commit \(view.commit) in \(view.name)"
        )
        require(view.applied <= view.commit, "applied", "\(machine.name) applied \(view.applied)")
        if view.role == .leader {
            checkLeader(view, slot, core, machine, world)
            // Skip deleted topics, because the other replicas may already have removed their logs.
            if view.commit > before.commit, !metadata.isDeleted(view.id) {
                checkQuorum(view, before.configuration, machine, world)
            }
        }
        if view.applied > before.applied {
            apply(view, after: before.applied, core, machine, world)
        }
        if view.id == .meta, view.applied > before.applied || before.stepCount == .max {
            let problem = metadata.problem(on: core.inspector)
            require(problem == nil, "metadata checkpoints", "\(machine.name) \(problem ?? "")")
        }
        let promised = machine.durable[view.id]?.term ?? .zero
        require(
            view.term >= promised || machine.isDamaged,
            "durable vote",
            "\(machine.name) runs \(view.name) in term \(view.term), after term \(promised)"
        )
    }

    /// Checks that a term has one leader (docs/design/elections.md#election-safety).
    ///
    /// The leader must have every committed entry of earlier terms
    /// (docs/design/elections.md#leader-completeness).
    private func checkLeader(
        _ view: GroupView,
        _ slot: GroupSlot,
        _ core: ShardCore,
        _ machine: Machine,
        _ world: World
    ) {
        guard let group = groups[view.id] else { return }
        if let other = group.leaders[view.term] {
            return require(
                other == machine.index,
                "election safety",
                "n\(other + 1) and \(machine.name) lead \(view.name) in term \(view.term)"
            )
        }
        groups[view.id]?.leaders[view.term] = machine.index
        groups[view.id]?.elections[view.term] = world.time(machine.index)
        if !group.leaders.isEmpty { world.statistics.leaderChanges += 1 }
        world.trace.note(.role, machine.index, view.id.rawValue, view.term.rawValue, world.now)
        world.trace.record(
            "leader",
            node: machine.name,
            [("topic", view.name), ("term", "\(view.term)")],
            world.now
        )
        // A delayed vote can elect a stale leader, which need not have the entries of later terms.
        guard let last = group.entries.lastIndex(where: { $0.committedIn < view.term })
        else { return }
        let index = LogIndex(UInt64(last) + 1)
        let own = core.inspector.term(slot, at: index)
        require(
            own == nil && index < view.last.index || own == group.entries[last].term,
            "leader completeness",
            "\(machine.name) leads \(view.name) in term \(view.term) but lacks entry"
                + " \(index)/\(group.entries[last].term), which is committed"
        )
    }

    /// Checks that a leader's commit index is durable on a majority
    /// (docs/design/elections.md#majority-commit).
    ///
    /// The majority may be of the current configuration, or of the one before this turn.
    private func checkQuorum(
        _ view: GroupView,
        _ before: Configuration?,
        _ machine: Machine,
        _ world: World
    ) {
        func holds(_ node: NodeID) -> Bool {
            guard let machine = world.machine(node) else { return false }
            let durable = machine.durable[view.id]?.through ?? .zero
            return max(durable, machine.lost[view.id] ?? .zero) >= view.commit
        }
        require(
            view.configuration.isQuorum(holds) || before?.isQuorum(holds) ?? false,
            "committed is durable",
            "\(machine.name) commits \(view.commit) of \(view.name), which is on the disks of"
                + " \(view.configuration.members.filter(holds)) only"
        )
    }

    /// Checks that all nodes apply the same entries (docs/design/elections.md#identical-replicas),
    /// and that the messages are those that the clients published.
    private func apply(
        _ view: GroupView,
        after applied: LogIndex,
        _ core: ShardCore,
        _ machine: Machine,
        _ world: World
    ) {
        var index = applied.next
        while index <= view.applied, violation == nil {
            defer { index = index.next }
            let position = Int(index.rawValue) - 1
            let known = groups[view.id]?.entries.count ?? 0
            guard
                let chunk = core.inspector.chunk(view.id, at: index)
                    ?? coldChunk(core, view.id, index)
            else {
                require(position < known, "log", "entry \(index) of \(view.name) cannot be read")
                continue
            }
            if world.history.restores[view.name] == nil, !CopyChecker.isCopy(view.name),
                !view.name.hasSuffix("/\(Team.mirror)"), !RegionChecker.isMirror(view.name),
                failover == nil || !StandbyChecker.owns(view.name)
            {
                causality.applied(chunk, on: machine)
            }
            if position < known, let entry = groups[view.id]?.entries[position] {
                require(
                    entry.checksum == chunk.header.checksum && entry.term == chunk.header.term,
                    "state machine safety",
                    "\(machine.name) applies \(chunk.id) of \(view.name), but other nodes applied"
                        + " \(index)/\(entry.term) or different bytes"
                )
                continue
            }
            require(position == known, "log", "entry \(index) of \(view.name) follows \(known)")
            groups[view.id]?.entries.append(
                (chunk.header.term, chunk.header.checksum, view.term)
            )
            diskUse.committed(chunk)
            committed(chunk, view, world)
        }
    }

    private func coldChunk(_ core: ShardCore, _ group: GroupID, _ index: LogIndex) -> Chunk? {
        guard let found = try? core.inspector.entries(group, through: index) else { return nil }
        return found.last { $0.header.index == index }
    }

    private func committed(_ chunk: Chunk, _ view: GroupView, _ world: World) {
        world.statistics.committed += 1
        world.trace.note(
            .commit,
            0,
            view.id.rawValue << 40 | chunk.header.index.rawValue,
            UInt64(chunk.header.checksum),
            world.now
        )
        archive.committed(chunk, world)
        defer { checkRetention(chunk, view, world) }
        if case .configuration(let configuration) = EntryKind(chunk) {
            if !configuration.isJoint { world.statistics.membershipChanges += 1 }
            groups[view.id]?.replicas = configuration.voters
        }
        if view.id == .meta {
            checkMetaEntry(chunk, world)
        } else if ended.contains(view.id) {
            return  // This replica has not learned of the deletion yet.
        } else if view.name == DeadLetterChecker.topic {
            return consumers.deadLetters.committed(chunk, world)
        } else if StandbyChecker.owns(view.name) {
            if let failover { return failover.committed(chunk, of: view.id, in: world) }
            return regions.standby.committed(chunk, in: view.name, world)
        } else if world.settings.region != nil, RegionChecker.names.contains(view.name) {
            return regions.committed(chunk, in: view.name, world)
        } else if FeatureChecker.names.contains(view.name) {
            features.committed(chunk, in: view.name, world)
            return checkRelocation(chunk, view, world)
        } else if let topic = indexed.first(where: { $0.name == view.name }) {
            topic.committed(chunk, world)
            return checkRelocation(chunk, view, world)
        } else if committed(chunk, ofQueue: view, world) {
            return checkRelocation(chunk, view, world)
        } else if let queue = sqs?.queue(named: view.name) {
            queue.committed(chunk, world)
            return checkRelocation(chunk, view, world)
        } else if let queue = sqs?.fifoQueues.first(where: { $0.plan.topic == view.name }) {
            queue.committed(chunk, world)
            return checkRelocation(chunk, view, world)
        } else if MQTTChecker.topics.contains(view.name) {
            mqtt.committed(chunk, in: view.name, world)
            return checkRelocation(chunk, view, world)
        } else if view.name == Hoarder.topic {
            return Hoarder.committed(chunk, world)
        } else if let team = Team(owning: view.name) {
            isolation.committed(chunk, in: view.name, of: team, world)
            guard world.settings.scenario.hasApps else { return }
            AppChecker.checkRemovals(chunk, in: view.name, world)
            return checkRelocation(chunk, view, world)
        } else if copies.committed(chunk, in: view.name, world) {
            return  // No client has published to this topic.
        } else if world.history.restores[view.name] != nil {
            let problem = world.history.restored(view.name, chunk)
            return require(problem == nil, "restore", problem ?? "")
        } else {
            let limit = view.name == "keys" ? world.settings.keysMax : nil
            let problem = world.history.counted(view.name, chunk, limit: limit)
            require(problem == nil, "statistics", problem ?? "")
            checkRelocation(chunk, view, world)
            OutageLedger.committed(chunk, in: view.name, world)
            consumers.committed(chunk, view, world)
            for sequence in world.history.topic(view.name).expired {
                expiry.checkExpired(sequence, of: view.name, world)
            }
        }
        if chunk.header.kind == .messages { checkMessages(chunk, view, world) }
    }

    /// Checks an entry of a job queue, or returns `false` for any other topic.
    private func committed(_ chunk: Chunk, ofQueue view: GroupView, _ world: World) -> Bool {
        if let queue = jobQueues.first(where: { $0.queue.name == view.name }) {
            queue.committed(chunk, view, world)
        } else if let uuidQueue, view.name == UUIDQueueChecker.queue {
            uuidQueue.committed(chunk, view, world)
        } else {
            return committed(chunk, ofMoveQueue: view, world)
                || committed(chunk, ofWorkflowQueue: view, world)
        }
        return true
    }

    private func checkMetaEntry(_ chunk: Chunk, _ world: World) {
        let problem = placements.problem(with: chunk)
        require(problem == nil, "placement", problem ?? "")
        if let topic = placements.expired { expired(topic, world) }
        let difference = metadata.problem(with: chunk, &world.statistics)
        require(difference == nil, "metadata checkpoints", difference ?? "")
        let reused = metadata.reusedNumber
        require(reused == nil, "node numbers", "\(chunk.id) reuses number \(reused ?? .zero)")
        failover?.committed(metadata.current, in: world)
        users?.committed(metadata.current, in: world)
    }

    /// Compares the committed messages with the quota, and with what the clients have published.
    private func checkMessages(_ chunk: Chunk, _ view: GroupView, _ world: World) {
        if view.name == "keys", let quota = world.settings.keysQuota {
            require(
                chunk.header.liveMessages <= quota,
                "quota",
                "\(chunk.id) leaves \(chunk.header.liveMessages) messages, over the quota of \(quota)"
            )
        }
        let leader = groups[view.id]?.leaders[chunk.header.term].map { world.machines[$0] }
        chunk.forEachMessage { message in
            let bytes = Array(message.body.payload)
            let problem = world.history.committed(
                view.name,
                message.sequence.rawValue,
                message.time.rawValue,
                bytes
            )
            require(problem == nil, "log and clients", problem ?? "")
            if let publish = world.history.publish(bytes, in: view.name) {
                checkTimes(of: message, publish, leader: leader, world)
            }
            return problem == nil
        }
    }
}
