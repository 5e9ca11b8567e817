import WiberBase
import WiberLog
import WiberNode
import WiberPeerProtocol
import WiberRaft
import WiberReplica

/// Tracks each node's durable state after every disk job, and checks it at each start and before
/// each send.
extension SafetyChecker {
    /// Records that a replica was removed from a node.
    ///
    /// The node keeps its term and vote.
    private func removed(_ group: GroupID, _ machine: Machine) {
        machine.durable[group]?.through = .zero
        machine.durable[group]?.logTerm = .zero
        machine.proven[group] = machine.durable[group]
        // A later replica of the group starts from scratch.
        for slot in machine.seen.indices where machine.seen[slot].id == group {
            machine.seen[slot] = Machine.Seen()
            machine.seenInTotal = nil
        }
    }

    /// Checks at startup that the node has recovered everything that it had reported as durable.
    func recovered(_ recovery: Recovery, on machine: Machine, _ world: World) {
        rollbacks.watch(machine)
        for group in recovery.removed { removed(group, machine) }
        if recovery.isNew {  // A wiped disk has no durable state.
            require(
                machine.isDamaged || machine.durable.isEmpty,
                "durable log",
                "\(machine.name) starts with an empty disk"
            )
            // Acknowledgements from this disk, or from an earlier one, may still be in flight.
            machine.lost.merge(machine.durable.mapValues(\.through)) { _, new in new }
            machine.durable = [:]
            machine.proven = [:]
        }
        // A temporary read error also leads to a repair from other replicas.
        require(
            machine.isDamaged || machine.disk.unreadable != nil || recovery.impaired.isEmpty
                || machine.disk.isFull && recovery.impairedBy.isEmpty,
            "undamaged disks recover intact",
            "\(machine.name) starts with damaged groups \(recovery.impaired), but no damage"
                + " was injected: \(recovery.impairedBy)"
        )
        checkSlots(recovery, on: machine)
        // The groups that the previous process repaired but did not get to use.
        let healed = machine.impaired.intersection(recovery.groups.map(\.id))
        machine.impaired = Set(machine.durable.keys).union(recovery.impaired)
            .subtracting(recovery.groups.map(\.id))
        for group in recovery.groups {
            let before = machine.durable[group.id] ?? DurableState()
            let isVoteKept =
                group.term > before.term
                || group.term == before.term
                    && (before.votedFor == .zero || group.votedFor == before.votedFor)
            require(
                isVoteKept || machine.damageCount > 1,
                "durable vote",
                "\(machine.name) starts with term \(group.term) and vote \(group.votedFor) in"
                    + " group \(group.id), but had acknowledged \(before)"
            )
            let unseen = machine.unseen[group.id] ?? .init(.max)
            require(
                group.last.index >= min(before.through, unseen) || group.last.term > before.logTerm
                    || machine.isDamaged,
                "durable log",
                "\(machine.name) starts group \(group.id) with \(group.last), but had acknowledged"
                    + " \(before)"
            )
            if healed.contains(group.id) {
                checkHealed(group.id, group.last, machine, world)
                machine.proven[group.id] = nil
            }
            let proven = machine.proven[group.id] ?? DurableState()
            require(
                group.last.index >= min(proven.through, unseen) || group.last.term > proven.logTerm
                    || machine.damageCount > 1,
                "proven log",
                "\(machine.name) starts group \(group.id) with \(group.last), but a later batch"
                    + " had followed \(proven)"
            )
            machine.durable[group.id] = DurableState(
                term: max(group.term, before.term),
                votedFor: group.term >= before.term ? group.votedFor : before.votedFor,
                through: group.last.index,
                logTerm: group.last.term
            )
        }
        machine.proven = machine.durable
        machine.unseen = [:]
        machine.damageCount = 0
    }

    /// Checks that a node keeps the vote of a deleted topic until its meta log starts after the
    /// deletion (docs/design/metadata.md#slot-reuse).
    private func checkSlots(_ recovery: Recovery, on machine: Machine) {
        if machine.isDamaged || recovery.impaired.contains(.meta) {
            repairedMachines.insert(machine.index)
        }
        guard !repairedMachines.contains(machine.index),
            let base = recovery.groups.first(where: { $0.id == .meta })?.base.index
        else { return }
        let kept = Set(recovery.groups.map(\.id) + recovery.removed + recovery.impaired)
        let early = machine.durable.filter { group, state in
            state.term > .zero && !kept.contains(group) && metadata.isDeleted(group)
                && !metadata.isDeleted(group, by: base)
        }
        require(
            early.isEmpty,
            "slot reuse",
            "\(machine.name) has no slots for the groups \(early.keys.sorted()), although its meta log"
                + " starts at \(base.next), before their deletion"
        )
    }

    /// Checks a repaired group.
    ///
    /// It must have every committed entry that it had acknowledged, unless a majority has the entry
    /// without this replica.
    private func checkHealed(_ id: GroupID, _ last: EntryID, _ machine: Machine, _ world: World) {
        let before = machine.durable[id] ?? DurableState()
        let committed = LogIndex(UInt64(groups[id]?.entries.count ?? 0))
        let needed = min(before.through, committed)
        guard last.index < needed, last.term <= before.logTerm else { return }
        let replicas = groups[id]?.replicas ?? []
        let holders = world.machines.filter { other in
            other.index != machine.index && replicas.contains { $0.node == other.id }
                && other.durable[id]?.through ?? .zero >= needed
        }
        require(
            holders.count > replicas.count / 2,
            "durable log",
            "\(machine.name) repaired group \(id) up to \(last), but had acknowledged \(before)"
        )
    }

    /// Checks a group that was damaged or removed at startup, and is now back in service.
    ///
    /// `found` is what the disk holds. The view may already have a later term that is not yet durable.
    func healed(_ view: GroupView, _ found: HardState?, on machine: Machine, _ world: World) {
        checkHealed(view.id, view.last, machine, world)
        let before = machine.durable[view.id] ?? DurableState()
        // As at any start, include state that the previous process wrote but never reported.
        let term = max(found?.term ?? .zero, before.term)
        let known = HardState(term: before.term, votedFor: before.votedFor)
        let hardState = [found, known].lazy.compactMap(\.self).first { $0.term == term }
        machine.durable[view.id] = DurableState(
            term: term,
            votedFor: hardState?.votedFor ?? .zero,
            through: view.durable,
            logTerm: view.last.term
        )
        // Lost entries that were never committed are no longer part of the proven log.
        machine.proven[view.id] = machine.durable[view.id]
    }

    /// Records the state that a completed job of the log thread has made durable.
    func completed(_ job: LogJob, on machine: Machine) {
        if job.hasBatch { machine.proven = machine.durable }
        for completion in job.completions {
            switch completion {
            case .log(let group, let through, let tag):
                machine.durable[group, default: DurableState()].through = through
                machine.durable[group]?.logTerm = tag
            case .hardState(let group, let term, let votedFor):
                machine.durable[group, default: DurableState()].term = term
                machine.durable[group]?.votedFor = votedFor
            case .removed(let group):
                require(
                    metadata.isReleased(group, by: machine.id),
                    "explicit deletion",
                    "\(machine.name) removes group \(group), which no committed entry allows"
                )
                removed(group, machine)
            case .installed(let group, let entry):
                machine.installs += 1
                guard let entry else { continue }
                machine.durable[group, default: DurableState()].through = entry.index
                machine.durable[group]?.logTerm = entry.term
                if let before = machine.durable[group], entry.term > before.term {
                    // The same write has also raised the term.
                    machine.durable[group]?.term = entry.term
                    machine.durable[group]?.votedFor = .zero
                }
                machine.proven[group] = machine.durable[group]
            case .superblock, .intact: break
            }
        }
    }

    /// Checks that the sender's disk has all state that the frames report
    /// (docs/design/elections.md#durable-before-sent).
    func sent(_ bytes: [UInt8], by machine: Machine, to target: Int, _ world: World) {
        bytes.withUnsafeBytes { raw in
            FrameWalk.forEach(in: raw) { kind, _, body in
                let body = UnsafeRawBufferPointer(rebasing: raw[body])
                if kind == .raft, let peek = RaftPeek(body) {
                    check(peek, machine, world.machines[target])
                } else if kind == .snapshot, let snapshot = FrameWalk.snapshot(in: body) {
                    check(snapshot, machine)
                }
            }
        }
    }

    private func check(_ peek: RaftPeek, _ machine: Machine, _ target: Machine) {
        let disk = machine.durable[peek.group] ?? DurableState()
        if case .nothing = peek.promise { return }
        require(
            peek.term <= disk.term,
            "term is durable",
            "\(machine.name) sends term \(peek.term) in group \(peek.group), but its disk"
                + " has \(disk.term)"
        )
        switch peek.promise {
        case .nothing, .term: break
        case .vote, .candidacy:
            var candidate = target
            if case .candidacy = peek.promise { candidate = machine }
            let isVote = candidate.id == .zero || disk.votedFor.node == candidate.id
            require(
                disk.term > peek.term || isVote,
                "vote is durable",
                "\(machine.name) votes for \(candidate.name) in term \(peek.term) of group"
                    + " \(peek.group), but its disk has \(disk)"
            )
            let before = groups[peek.group]?.votes[peek.term]?[machine.index] ?? candidate.index
            require(
                before == candidate.index,
                "one vote per term",
                "\(machine.name) votes for m\(before + 1) and m\(candidate.index + 1) in term"
                    + " \(peek.term) of group \(peek.group)"
            )
            groups[peek.group]?.votes[peek.term, default: [:]][machine.index] = candidate.index
        case .match(let index):
            require(
                index <= disk.through,
                "acknowledged is durable",
                "\(machine.name) acknowledges \(index) of group \(peek.group), but its disk has"
                    + " \(disk.through)"
            )
        }
    }

    /// Checks that a leader discards a follower's old acknowledgements at the handshake.
    ///
    /// The restarted follower may have lost those entries (docs/design/elections.md#incarnations).
    func checkMatches(
        _ view: GroupView,
        of machine: Machine,
        _ incarnation: UInt64,
        _ world: World
    ) {
        for other in world.machines where other.index != machine.index {
            let match = other.core?.inspector.match(
                view.id,
                of: machine.id,
                incarnation: incarnation
            )
            require(
                match ?? .zero <= view.durable,
                "match after a restart",
                "\(other.name) counts \(match ?? .zero) of \(view.name) for \(machine.name), whose"
                    + " repaired log ends at \(view.durable)"
            )
        }
    }
}
