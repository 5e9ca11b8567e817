import WiberBase
import WiberLog
import WiberNode
import WiberRaft

/// Checks after the last fault that the cluster works again and that all replicas are equal.
extension World {
    /// Whether all healthy machines have applied their entire logs, up to the same index in each
    /// group.
    var isSettled: Bool {
        if canMove,
            healthyMachines.contains(where: { $0.core?.inspector.needlesslyMisplaced != nil })
        {
            return false
        }
        for (id, group) in checker.groups
        where healthyMachines.contains(where: { $0.core?.inspector.knows(id) == true }) {
            if canMove, healthyMachines.contains(where: { $0.core?.inspector.isMoving(id) == true })
            {
                return false
            }
            var ends: Set<LogIndex> = []
            for machine in healthyMachines
            where group.replicas.contains(where: { $0.node == machine.id }) || id == .meta {
                guard let core = machine.core, let view = view(core, id) else { return false }
                guard view.leader != nil else { return false }
                // A remaining learner means that a topic move has not finished.
                if canMove, id != .meta, !view.configuration.learners.isEmpty { return false }
                ends.formUnion([view.applied, view.last.index])
            }
            guard ends.count <= 1 else { return false }
        }
        return unkeptLimit == nil && restoresInProgress.isEmpty
            && healthyMachines.allSatisfy { $0.core?.inspector.erasures ?? 0 == 0 }
    }

    /// The rule for which the topic `keys` has yet to delete a message, or `nil` if there is none.
    var unkeptLimit: String? {
        guard let machineIndex = leader(of: "keys"), let core = machines[machineIndex].core else {
            return nil
        }
        let hold = core.inspector.keepFrom("keys")
        let isOverdue = history.topics["keys"]?.live.keys.contains { sequence in
            sequence < hold ?? .max && checker.expiry.isOverdue(sequence, of: "keys", at: now)
        }
        if isOverdue == true { return "a TTL" }
        if !history.isWithin(settings.keysMax, "keys", hold: hold) { return "the subject limit" }
        return history.isRolledUp("keys") ? nil : "a rollup"
    }

    private func view(_ core: ShardCore, _ id: GroupID) -> GroupView? {
        for slot in core.inspector.slots {
            if let view = core.inspector.view(slot), view.id == id { return view }
        }
        return nil
    }

    /// Reads every log from every disk, and compares it with the committed entries
    /// (docs/design/publishing.md#acknowledged-messages,
    /// docs/design/elections.md#identical-replicas).
    func checkLogs() {
        for machine in machines {
            guard let core = machine.core else { continue }
            for slot in core.inspector.slots {
                guard let view = core.inspector.view(slot), let group = checker.groups[view.id],
                    !checker.ended.contains(view.id)
                else { continue }
                check(view, group, core, machine)
            }
        }
        checkFirstSequences()
        checkStatistics()
        checker.checkRemovals(on: healthyMachines, self)
        checkErasures(on: healthyMachines)
    }

    private func check(
        _ view: GroupView,
        _ group: SafetyChecker.GroupRecord,
        _ core: ShardCore,
        _ machine: Machine
    ) {
        do throws(LogError) {
            let chunks = try core.inspector.entries(view.id, through: view.applied)
            checker.require(
                chunks.last?.header.index ?? .zero == view.applied,
                "log",
                "\(machine.name) has \(view.name) up to \(chunks.last?.id ?? .zero), but applied"
                    + " \(view.applied)"
            )
            for chunk in chunks {
                let position = Int(chunk.header.index.rawValue) - 1
                guard position < group.entries.count else { continue }
                checker.require(
                    group.entries[position].checksum == chunk.header.checksum,
                    "replicas are equal",
                    "\(machine.name) has different bytes at \(chunk.id) of \(view.name)"
                )
                checkMessages(of: chunk, view, machine)
            }
        } catch {
            checker.require(
                machine.isDamaged,
                "log",
                "\(machine.name) cannot read \(view.name): \(error)"
            )
        }
    }

    /// Compares the bodies with the published messages, because a chunk's checksum does not cover
    /// them.
    private func checkMessages(of chunk: Chunk, _ view: GroupView, _ machine: Machine) {
        guard chunk.header.kind == .messages else { return }
        // A failover gives one name to several logs, and has a checker of its own.
        if settings.scenario == .failover, StandbyChecker.owns(view.name) { return }
        checkErased(of: chunk, view, machine)
        chunk.forEachMessage { message in
            let text = checker.text(of: message.sequence, in: view.name, self)
            checker.require(
                text?.isSame(as: message.body.payload) ?? false,
                "replicas are equal",
                "\(machine.name) has a different message \(message.sequence) in \(view.name)"
            )
            return true
        }
    }

    /// Checks that every message with an erased body has been deleted from the topic.
    private func checkErased(of chunk: Chunk, _ view: GroupView, _ machine: Machine) {
        // A standby stores remnants of messages that it never had, and has a checker of its own.
        guard chunk.header.erasedCount > 0, !StandbyChecker.owns(view.name) else { return }
        var missing = chunk.header.baseSequence.rawValue
        func require(goneBefore end: UInt64) {
            checker.require(
                checker.mayBeErased(view.name, missing, before: end, self),
                "erased is gone",
                "\(machine.name) is missing a message of \(view.name) between \(missing) and"
                    + " \(end)"
            )
        }
        chunk.forEachMessage { message in
            require(goneBefore: message.sequence.rawValue)
            missing = message.sequence.rawValue + 1
            return true
        }
        require(goneBefore: chunk.header.nextSequence.rawValue)
    }

    private func checkFirstSequences() {
        for topic in settings.topics {
            // With too few nodes to complete a move, a new replica may still be catching up.
            let voters = checker.id(named: topic).flatMap { checker.groups[$0]?.replicas } ?? []
            let holders = healthyMachines.filter { machine in
                canMove || voters.contains { $0.node == machine.id }
            }
            let firsts = Set(
                holders.compactMap { $0.core?.inspector.view(of: topic)?.firstSequence }
            )
            checker.require(
                firsts.count <= 1,
                "retention",
                "the replicas of \(topic) start at different sequences: \(firsts)"
            )
        }
    }

    /// Checks that replicas with the same applied index report the same statistics.
    private func checkStatistics() {
        var known: [GroupID: [LogIndex: GroupView]] = [:]
        for core in healthyMachines.compactMap(\.core) {
            for view in core.inspector.slots.compactMap({ core.inspector.view($0) }) {
                let other = known[view.id]?[view.applied] ?? view
                known[view.id, default: [:]][view.applied] = other
                checker.require(
                    view.nextSequence == other.nextSequence && view.messages == other.messages
                        && view.bytes == other.bytes,
                    "statistics",
                    "\(view.name) has \(view.messages) messages of \(view.bytes) bytes on one node, and"
                        + " \(other.messages) of \(other.bytes) on another, at \(view.applied)"
                )
            }
        }
    }

    /// Whether every client has received all replies, and all messages of its subscriptions.
    var areClientsServed: Bool {
        for client in clients where client.link != nil {
            let isAnswered = client.pending.isEmpty || client.hasOnlyUnknownOutcomes(self)
            guard isAnswered || waitsForPlacement(client) else { return false }
            guard client.subscriptions.allSatisfy(isServed) else { return false }
        }
        return true
    }

    /// Whether the client's next reply waits for a topic that cannot be created until more nodes
    /// are available.
    private func waitsForPlacement(_ client: SimClient) -> Bool {
        guard case .publish(let publish) = client.pending.first else { return false }
        return machines.contains { $0.core?.inspector.isUnplaced(publish.topic) ?? false }
    }

    /// Whether a subscription has received every message in its topic.
    func isServed(_ subscription: SimClient.Subscription) -> Bool {
        let last = history.topics[subscription.topic]?.last ?? 0
        guard let next = subscription.next else { return true }
        return history.areDeleted(subscription.topic, next, before: last + 1)
    }
}
