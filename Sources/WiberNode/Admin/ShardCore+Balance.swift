import WiberBase
import WiberMeta
import WiberRaft

/// Carries out `wiber cluster balance`: first the moves that ``Balancer`` plans, then its leader
/// changes. The cluster never does either by itself.
extension ShardCore {
    /// How many topics change their leader at a time.
    private static let changesMax = 8

    private var balancer: Balancer {
        Balancer(meta, defaultReplicas: defaultReplicas) { isUp($0) && !isStuck($0) }
    }

    func balance(_ token: UInt64, _ work: AdminTask.Work, within wait: Instant.Span) {
        adminTasks[token] = AdminTask(work: work, deadline: time.now + wait, nextAsk: time.now)
        advance(token)
    }

    /// Starts the next move.
    ///
    /// Moves can outlast any request, so the caller repeats the command.
    func advanceBalancingMoves(_ token: UInt64, _ task: AdminTask) {
        func isLed(_ group: GroupID) -> Bool {
            slotOfGroup[group].flatMap { groups[$0].leader }.map(isUp) ?? false
        }
        let moving = meta.movingTopics.count { topic in
            isLed(topic.group) && topic.move.map { canEnd($0, of: topic) } ?? false
        }
        let move = moving < Self.movesMax ? balancer.nextMove(isMovable: isLed) : nil
        if moving == 0, move == nil, isMetaCurrent {
            return balanceLeaders(token, outcome: .balanced(shortTopics: balancer.shortTopicCount))
        }
        if let move { sendCommand(move.encoded, .meta) }
        guard time.now >= task.deadline else { return }
        let isStalled = !isMetaCurrent || moving == 0 && fullDisk != nil
        end(token, isStalled ? .late(commandUntaken) : .balancing(movingTopics: moving))
    }

    func balanceLeaders(_ token: UInt64, outcome: AdminOutcome) {
        let changes = balancer.leaderChanges { group in
            guard let slot = slotOfGroup[group], let leader = groups[slot].leader else {
                return nil
            }
            let voters = groups[slot].raft?.configuration.voters ?? groups[slot].members
            return (leader, voters.map(\.node).filter(isAbleToLead))
        }
        balance(token, .balance(changes, then: outcome), within: .seconds(9))
    }

    private func isAbleToLead(_ node: NodeID) -> Bool {
        guard meta.node(node)?.isDrained == false, !clock.shuns(node) else { return false }
        guard let place = place(of: node) else { return lameDuck == nil && fullDisk == nil }
        return peers[place].health == .alive && !liveness.isDiskStalled(node)
    }

    func advance(
        _ token: UInt64,
        _ targets: [(group: GroupID, target: NodeID)],
        _ outcome: AdminOutcome
    ) {
        guard let task = adminTasks[token] else { return }
        let open = targets.filter { group, target in
            slotOfGroup[group].map { groups[$0].leader != target } ?? false
        }
        guard !open.isEmpty else { return end(token, outcome) }
        guard !diskPace.isOverdue(task.deadline, at: time.now) else {
            let text =
                "\(open.count) of \(targets.count) topics have not changed their leader yet."
                + " Check `wiber cluster status`, then run the command again."
            return end(token, .late(text))
        }
        guard task.nextAsk <= time.now else { return }
        adminTasks[token]?.nextAsk = time.now + .milliseconds(100)
        // By chance, so that those that cannot change now hold up no others.
        for (group, target) in open.shuffled(using: &random).prefix(Self.changesMax) {
            guard let slot = slotOfGroup[group] else { continue }
            askForTransfer(slot, to: target)
        }
    }
}
