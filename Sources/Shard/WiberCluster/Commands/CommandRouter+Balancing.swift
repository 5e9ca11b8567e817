package import WiberBase
import WiberMeta
import WiberRaft
import WiberReplica
package import WiberShardContext
import WiberStorage
import WiberTransport

/// Carries out leadership transfers and `wiber cluster balance`.
///
/// Balancing first makes the moves that `Balancer` plans, and then its leader changes. Without a
/// command, only leaders move, through ``LeaderSpreader``.
extension CommandRouter {
    /// The time limit of a single leadership transfer.
    private static let transferTimeout = Instant.Span.seconds(3)
    /// The interval between requests for the same transfer.
    ///
    /// A leader aborts a transfer after 800 ms.
    private static let transferRetryInterval = Instant.Span.seconds(1)
    /// The maximum number of leadership transfers that one attempt requests.
    private static let transfersMax = 8

    // MARK: Leadership transfers

    /// Makes `target` the leader of a group, and then records it as the preferred one.
    package func transfer(_ token: UInt64, _ group: GroupID, to target: NodeID) {
        start(token, .transfer(group, target), within: Self.transferTimeout)
    }

    func advanceTransfer(_ token: UInt64, _ group: GroupID, to target: NodeID) {
        guard let task = adminTasks[token] else { return }
        guard let slot = groups.slotOfGroup[group] else {
            return finish(token, AdminOutcome(.topicDeleted))
        }
        let leader = groups[slot].leader
        // On a node without a replica, the leader is only a guess until a report confirms it.
        if leader == target, groups[slot].raft != nil || reports.received(slot) != nil {
            return recordPreference(token, for: target, in: group)
        }
        guard !shard.diskPace.isOverdue(task.deadline, at: shard.now) else {
            let leaderText =
                leader.map { "the leader is \(peers.name(of: $0))" } ?? "no leader is known"
            let text =
                "Node \(peers.name(of: target)) did not become leader in time (\(leaderText))."
                + " It may be down or far behind. Check `wiber cluster status` and"
                + " `wiber topic info`, then try again."
            return finish(token, .failed(.unknown, text))
        }
        guard task.nextAttempt <= shard.now else { return }
        adminTasks[token]?.nextAttempt = shard.now + Self.transferRetryInterval
        leadership.requestTransfer(slot, to: target)
    }

    /// Keeps ``LeaderSpreader`` from undoing a transfer, which it could only do from this level on.
    private func recordPreference(_ token: UInt64, for leader: NodeID, in group: GroupID) {
        guard meta.level >= .release05, group != .meta, peers.count > 1 else {
            return finish(token, .done)
        }
        let command = MetaCommand.preferLeader(group, leader.node)
        adminTasks[token] = AdminTask(
            work: .command(.meta, command.encoded),
            deadline: shard.now + Self.transferTimeout,
            newLeader: leader,
            nextAttempt: shard.now
        )
        groups.markDirty(.meta)
    }

    /// Returns the outcome of a transfer that has succeeded, given the outcome of its record.
    func outcome(ofTransferTo leader: NodeID, recorded: AdminOutcome) -> AdminOutcome {
        guard recorded.isLate else { return recorded }
        let text =
            "Node \(peers.name(of: leader)) leads the topic, but the cluster has not recorded that"
            + " it should stay the leader. Run the command again when `wiber cluster status` shows"
            + " a meta leader."
        return .failed(.unknown, text)
    }

    // MARK: Balancing

    /// Adds missing replicas, and then spreads replicas and leaders evenly over the nodes.
    package func balanceReplicas(_ token: UInt64) {
        start(token, .balancingMoves, within: .seconds(5))
    }

    /// Ends all preferences for leaders, spreads the leaders evenly, and then reports `outcome`.
    package func balanceLeaders(_ token: UInt64, outcome: AdminOutcome) {
        let changes = balancer.leaderChanges { group in
            guard let slot = groups.slotOfGroup[group], let leader = groups[slot].leader else {
                return nil
            }
            let voters = groups[slot].raft?.configuration.voters ?? groups[slot].members
            return (leader, voters.map(\.node).filter(placement.isFitToLead))
        }
        start(token, .balance(changes, then: outcome), within: .seconds(9))
    }

    /// Starts the next move, or balances the leaders once no move is left.
    ///
    /// Moves can outlast any request, so the client repeats the command.
    func advanceBalancingMoves(_ token: UInt64, _ task: AdminTask) {
        func hasLiveLeader(_ group: GroupID) -> Bool {
            groups.slotOfGroup[group].flatMap { groups[$0].leader }.map(peers.isUp) ?? false
        }
        // The balancer would propose the missing replicas again and again.
        func isMovable(_ group: GroupID) -> Bool {
            guard shard.tenancy.isEnabled, var topic = meta.state.topic(group)?.configuration else {
                return hasLiveLeader(group)
            }
            topic.replicas = topic.wantedReplicas(default: meta.defaultReplicas)
            return hasLiveLeader(group) && quotas.refusal(of: topic) == nil
        }
        let moving = meta.state.movingTopics.count { topic in
            hasLiveLeader(topic.group)
                && topic.move.map { placement.canFinish($0, of: topic) } ?? false
        }
        let move =
            moving < TopicPlacement.movesMax ? balancer.nextMove(isMovable: isMovable) : nil
        if moving == 0, move == nil, meta.isCurrent {
            return balanceLeaders(token, outcome: .balanced(shortTopics: balancer.shortTopicCount))
        }
        if let move { send(move.encoded, .meta) }
        guard shard.now >= task.deadline else { return }
        let isStalled = !meta.isCurrent || moving == 0 && disk.fullDisk != nil
        finish(
            token,
            isStalled ? .failed(.noLeader, metaTimeoutText) : .balancing(movingTopics: moving)
        )
    }

    func advanceLeaderChanges(
        _ token: UInt64,
        _ targets: [(group: GroupID, target: NodeID)],
        _ outcome: AdminOutcome
    ) {
        guard let task = adminTasks[token] else { return }
        let remaining = targets.filter { group, target in
            groups.slotOfGroup[group].map { groups[$0].leader != target } ?? false
        }
        let hasPreferences = meta.state.hasPreferredLeaders
        guard !remaining.isEmpty || hasPreferences else { return finish(token, outcome) }
        guard !shard.diskPace.isOverdue(task.deadline, at: shard.now) else {
            if hasPreferences { return finish(token, .failed(.noLeader, metaTimeoutText)) }
            let text =
                "\(remaining.count) of \(targets.count) topics have not changed their leader yet."
                + " Check `wiber cluster status`, then run the command again."
            return finish(token, .failed(.unknown, text))
        }
        guard task.nextAttempt <= shard.now else { return }
        adminTasks[token]?.nextAttempt = shard.now + .milliseconds(100)
        guard !hasPreferences else { return send(MetaCommand.clearPreferredLeaders.encoded, .meta) }
        // Pick at random, so that topics that cannot be transferred now do not block the others.
        for (group, target) in remaining.shuffled(using: &shard.random).prefix(Self.transfersMax) {
            guard let slot = groups.slotOfGroup[group] else { continue }
            leadership.requestTransfer(slot, to: target)
        }
    }

    private var balancer: Balancer {
        Balancer(meta.state, defaultReplicas: meta.defaultReplicas) {
            peers.isStaying($0) && !peers.isStuck($0)
        }
    }
}
