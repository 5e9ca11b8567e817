package import WiberBase
import WiberMeta
import WiberRaft
import WiberReplica
package import WiberShard
import WiberStorage
import WiberTransport

/// Carries out `wiber cluster balance`: first the moves that ``Balancer`` plans, then its leader
/// changes. The cluster never does either by itself.
extension CommandRouter {
    /// The most commands that are under way here.
    package static let tasksMax = 64

    /// How long a transfer may take.
    private static let transferWait = Instant.Span.seconds(3)

    /// The time between two requests for the same transfer: a leader gives one up after 800 ms.
    private static let transferRetry = Instant.Span.seconds(1)

    /// Goes on with what is under way.
    package func sweep() {
        for token in adminTasks.keys.sorted() { advance(token) }
    }

    func advance(_ token: UInt64) {
        guard let task = adminTasks[token] else { return }
        switch task.work {
        case .command(let group, let command): advance(token, group, command)
        case .transfer(let group, let target): advance(token, group, to: target)
        case .balancingMoves: advanceBalancingMoves(token, task)
        case .balance(let targets, let outcome): advance(token, targets, outcome)
        }
    }

    private func advance(_ token: UInt64, _ group: GroupID, to target: NodeID) {
        guard let task = adminTasks[token] else { return }
        guard let slot = groups.slotOfGroup[group] else {
            return end(token, .refused("The topic was deleted while the command was running."))
        }
        let leader = groups[slot].leader
        // Without a replica it is a guess until the leader says so.
        if leader == target, groups[slot].raft != nil || reports.received(slot) != nil {
            return end(token, .done)
        }
        guard !shard.diskPace.isOverdue(task.deadline, at: shard.now) else {
            let who = leader.map { "the leader is \(peers.name(of: $0))" } ?? "no leader is known"
            let text =
                "Node \(peers.name(of: target)) did not become leader in time (\(who)). It may be"
                + " down or far behind. Check `wiber cluster status` and `wiber topic info`,"
                + " then try again."
            return end(token, .late(text))
        }
        guard task.nextAsk <= shard.now else { return }
        adminTasks[token]?.nextAsk = shard.now + Self.transferRetry
        leadership.askForTransfer(slot, to: target)
    }

    /// How many topics change their leader at a time.
    private static let changesMax = 8

    private var balancer: Balancer {
        Balancer(meta.state, defaultReplicas: meta.defaultReplicas) {
            peers.isUp($0) && !peers.isStuck($0)
        }
    }

    private func balance(_ token: UInt64, _ work: AdminTask.Work, within wait: Instant.Span) {
        adminTasks[token] = AdminTask(work: work, deadline: shard.now + wait, nextAsk: shard.now)
        advance(token)
    }

    /// Starts the next move.
    ///
    /// Moves can outlast any request, so the caller repeats the command.
    private func advanceBalancingMoves(_ token: UInt64, _ task: AdminTask) {
        func isLed(_ group: GroupID) -> Bool {
            groups.slotOfGroup[group].flatMap { groups[$0].leader }.map(peers.isUp) ?? false
        }
        let moving = meta.state.movingTopics.count { topic in
            isLed(topic.group) && topic.move.map { placement.canEnd($0, of: topic) } ?? false
        }
        let move = moving < TopicPlacement.movesMax ? balancer.nextMove(isMovable: isLed) : nil
        if moving == 0, move == nil, meta.isCurrent {
            return balanceLeaders(token, outcome: .balanced(shortTopics: balancer.shortTopicCount))
        }
        if let move { send(move.encoded, .meta) }
        guard shard.now >= task.deadline else { return }
        let isStalled = !meta.isCurrent || moving == 0 && disk.fullDisk != nil
        end(token, isStalled ? .late(commandUntaken) : .balancing(movingTopics: moving))
    }

    package func balanceLeaders(_ token: UInt64, outcome: AdminOutcome) {
        let changes = balancer.leaderChanges { group in
            guard let slot = groups.slotOfGroup[group], let leader = groups[slot].leader else {
                return nil
            }
            let voters = groups[slot].raft?.configuration.voters ?? groups[slot].members
            return (leader, voters.map(\.node).filter(isAbleToLead))
        }
        balance(token, .balance(changes, then: outcome), within: .seconds(9))
    }

    private func isAbleToLead(_ node: NodeID) -> Bool {
        guard meta.state.node(node)?.isDrained == false, !shard.clock.shuns(node) else {
            return false
        }
        guard let place = peers.index(of: node) else {
            return !shard.isLameDuck && disk.fullDisk == nil
        }
        return peers[place].health == .alive && !peers.liveness.isDiskStalled(node)
    }

    private func advance(
        _ token: UInt64,
        _ targets: [(group: GroupID, target: NodeID)],
        _ outcome: AdminOutcome
    ) {
        guard let task = adminTasks[token] else { return }
        let open = targets.filter { group, target in
            groups.slotOfGroup[group].map { groups[$0].leader != target } ?? false
        }
        guard !open.isEmpty else { return end(token, outcome) }
        guard !shard.diskPace.isOverdue(task.deadline, at: shard.now) else {
            let text =
                "\(open.count) of \(targets.count) topics have not changed their leader yet."
                + " Check `wiber cluster status`, then run the command again."
            return end(token, .late(text))
        }
        guard task.nextAsk <= shard.now else { return }
        adminTasks[token]?.nextAsk = shard.now + .milliseconds(100)
        // By chance, so that those that cannot change now hold up no others.
        for (group, target) in open.shuffled(using: &shard.random).prefix(Self.changesMax) {
            guard let slot = groups.slotOfGroup[group] else { continue }
            leadership.askForTransfer(slot, to: target)
        }
    }

    /// Makes `target` the leader of a group, and answers the command when it leads.
    package func transfer(_ token: UInt64, _ group: GroupID, to target: NodeID) {
        adminTasks[token] = AdminTask(
            work: .transfer(group, target),
            deadline: shard.now + Self.transferWait,
            nextAsk: shard.now
        )
        advance(token)
    }

    /// Adds missing replicas and spreads replicas and leaders, for `wiber cluster balance`.
    package func balanceReplicas(_ token: UInt64) {
        balance(token, .balancingMoves, within: .seconds(5))
    }

    /// The number of admin commands in progress.
    package var taskCount: Int { adminTasks.count }

    var queueLimits: [QueueLimit] {
        [QueueLimit("commands", adminTasks.count, limit: Self.tasksMax)]
    }
}
