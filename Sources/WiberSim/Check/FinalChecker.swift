import WiberBase
import WiberLog
import WiberNode
import WiberRaft

/// After the last fault: the cluster works again, and every replica holds the same.
extension World {
    /// Whether all sound machines have applied the same of every group, to the end of their logs.
    var isSettled: Bool {
        if canMove, sound.contains(where: { $0.core?.needlesslyMisplaced != nil }) { return false }
        for (id, group) in checker.groups
        where sound.contains(where: { $0.core?.knows(id) == true }) {
            if canMove, sound.contains(where: { $0.core?.isMoving(id) == true }) { return false }
            var ends: Set<LogIndex> = []
            for machine in sound
            where group.replicas.contains(where: { $0.node == machine.id }) || id == .meta {
                guard let core = machine.core, let view = view(core, id) else { return false }
                guard view.leader != nil else { return false }
                // Who holds a topic has a vote, or a move would be over too early.
                if canMove, id != .meta, !view.configuration.learners.isEmpty { return false }
                ends.formUnion([view.applied, view.last.index])
            }
            guard ends.count <= 1 else { return false }
        }
        return areLimitsKept && restoresUnderWay == 0
            && sound.allSatisfy { $0.core?.erasures ?? 0 == 0 }
    }

    /// Whether the topic `keys` has deleted all that its limits and times to live ask for.
    private var areLimitsKept: Bool {
        guard let place = leader(of: "keys"), let core = machines[place].core else { return true }
        let floor = core.keepFrom("keys")
        let isOverdue = ledger.topics["keys"]?.live.keys.contains { sequence in
            sequence < floor ?? .max && checker.expiry.isOverdue(sequence, of: "keys", at: now)
        }
        return isOverdue != true && ledger.isWithin(settings.keysMax, "keys", floor: floor)
            && ledger.isRolledUp("keys")
    }

    private func view(_ core: ShardCore, _ id: GroupID) -> GroupView? {
        for slot in 0..<core.groupCount {
            if let view = core.view(slot), view.id == id { return view }
        }
        return nil
    }

    /// Reads every log from every disk, and compares it with what was committed
    /// (docs/invariants.md, "Acknowledged messages", "Identical replicas").
    func checkLogs() {
        for machine in machines {
            guard let core = machine.core else { continue }
            for slot in 0..<core.groupCount {
                guard let view = core.view(slot), let group = checker.groups[view.id],
                    !checker.ended.contains(view.id)
                else { continue }
                check(view, group, core, machine)
            }
        }
        checkFirstSequences()
        checkStatistics()
        checkRemovals()
        checkErasures()
    }

    private func check(
        _ view: GroupView,
        _ group: SafetyChecker.GroupRecord,
        _ core: ShardCore,
        _ machine: Machine
    ) {
        do throws(LogError) {
            let chunks = try core.entries(view.id, through: view.applied)
            checker.require(
                chunks.last?.header.index ?? .zero == view.applied,
                "log",
                "\(machine.name) has \(view.name) up to \(chunks.last?.id ?? .zero), but applied"
                    + " \(view.applied)"
            )
            for chunk in chunks {
                let place = Int(chunk.header.index.rawValue) - 1
                guard place < group.entries.count else { continue }
                checker.require(
                    group.entries[place].checksum == chunk.header.checksum,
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

    /// A chunk's checksum says nothing of the bodies: these are compared with what was published.
    private func checkMessages(of chunk: Chunk, _ view: GroupView, _ machine: Machine) {
        guard chunk.header.kind == .messages else { return }
        checkErased(of: chunk, view, machine)
        chunk.forEachMessage { message in
            let text = ledger.topics[view.name]?.texts[message.sequence.rawValue]
            checker.require(
                text?.isSame(as: message.body.payload) ?? false,
                "replicas are equal",
                "\(machine.name) has a different message \(message.sequence) in \(view.name)"
            )
            return true
        }
    }

    /// Whose bodies are erased have left the topic.
    private func checkErased(of chunk: Chunk, _ view: GroupView, _ machine: Machine) {
        guard chunk.header.erasedCount > 0 else { return }
        var missing = chunk.header.baseSequence.rawValue
        func require(goneBefore end: UInt64) {
            checker.require(
                ledger.areGone(view.name, missing, before: end),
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
            // With too few nodes for a move, who is to hold the topic may still be catching up.
            let voters = checker.id(named: topic).flatMap { checker.groups[$0]?.replicas } ?? []
            let holders = sound.filter { machine in
                canMove || voters.contains { $0.node == machine.id }
            }
            let firsts = Set(holders.compactMap { $0.core?.view(of: topic)?.firstSequence })
            checker.require(
                firsts.count <= 1,
                "retention",
                "the replicas of \(topic) start at different sequences: \(firsts)"
            )
        }
    }

    /// What has applied the same has the same statistics.
    private func checkStatistics() {
        var known: [GroupID: [LogIndex: GroupView]] = [:]
        for core in sound.compactMap(\.core) {
            for view in (0..<core.groupCount).compactMap({ core.view($0) }) {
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

    /// Every replica knows the same messages to be gone.
    private func checkRemovals() {
        guard let keys = ledger.topics["keys"], keys.first <= keys.last else { return }
        for machine in sound where machine.core?.view(of: "keys") != nil {
            for sequence in keys.first...keys.last {
                let isGone = machine.core?.isRemoved("keys", Sequence(sequence))
                checker.require(
                    isGone == (keys.gone[sequence] != nil),
                    "removed",
                    "\(machine.name) treats message \(sequence) of topic keys as"
                        + " \(isGone == true ? "deleted" : "present")"
                )
            }
        }
    }

    /// Whether every client has got all its replies, and every message of what it follows.
    var areClientsServed: Bool {
        for client in clients where client.link != nil {
            let isAnswered = client.pending.isEmpty || client.hasOnlyUnknownOutcomes(self)
            guard isAnswered || waitsForPlace(client) else { return false }
            guard client.subscriptions.allSatisfy(isServed) else { return false }
        }
        return true
    }

    /// Whether a client's next reply is about a topic that is not made before there are nodes for it.
    private func waitsForPlace(_ client: SimClient) -> Bool {
        guard case .publish(let publish) = client.pending.first else { return false }
        return machines.contains { $0.core?.waitsForPlace(publish.topic) ?? false }
    }

    /// Whether a subscription has had all that is there.
    func isServed(_ subscription: SimClient.Subscription) -> Bool {
        let last = ledger.topics[subscription.topic]?.last ?? 0
        guard let next = subscription.next else { return true }
        return ledger.areGone(subscription.topic, next, before: last + 1)
    }
}
