import WiberBase
import WiberRaft

/// A run of a Raft cluster with random faults, followed by a liveness check after healing.
package final class RandomWalk {
    let harness: RaftHarness
    let seed: UInt64
    private let changesMembers: Bool
    private var context: UInt64 = 0
    /// The number of membership changes that were started.
    private(set) var changes = 0

    /// Creates a run of `count` nodes.
    ///
    /// If `changesMembers` is set, only the first three start as voters.
    package init(count: Int, changesMembers: Bool, seed: UInt64) {
        self.seed = seed
        self.changesMembers = changesMembers
        harness = RaftHarness(count: count, voters: changesMembers ? 3 : count, seed: seed)
        harness.conditions.latency = 200_000...harness.pick(1_000_000...30_000_000)
        harness.conditions.diskTime = 200_000...harness.pick(1_000_000...40_000_000)
        harness.conditions.dropped = harness.roll(500) ? harness.pick(0...200) : 0
        harness.conditions.duplicated = harness.roll(500) ? harness.pick(0...200) : 0
        harness.conditions.slowReads = harness.roll(500) ? harness.pick(0...300) : 0
        harness.conditions.failedReads = harness.roll(500) ? harness.pick(0...300) : 0
        harness.conditions.entriesPerAppend = harness.pick(1...8)
    }

    /// The violated properties, at most 20.
    package var violations: [String] { harness.checks.violations }

    /// Injects faults, heals the cluster, and checks that it converges.
    package func go() {
        // In a stormy run, leaders are replaced before they have replicated much (Raft, figure 8).
        let isStormy = harness.roll(500)
        if isStormy {
            harness.conditions.latency = 200_000...2_000_000
            harness.conditions.diskTime = 200_000...harness.pick(1_000_000...8_000_000)
        }
        for _ in 0..<Int(harness.pick(20...120)) where harness.checks.violations.isEmpty {
            act()
            if isStormy, harness.roll(500) { harness.loseContact(randomNodeIndex()) }
            if changesMembers, harness.roll(250) { changeMembers() }
            harness.run(milliseconds: harness.pick(0...(isStormy ? 60 : 200)))
        }
        recover()
    }

    private func randomNodeIndex() -> Int { Int(harness.pick(0...UInt64(harness.nodes.count - 1))) }

    private func act() {
        let nodeIndex = randomNodeIndex()
        switch harness.pick(0...19) {
        case 0...6:
            for nodeIndex in harness.nodes.indices {
                for _ in 0...Int(harness.pick(0...5)) { harness.propose(nodeIndex) }
            }
        case 7...8: harness.crash(harness.roll(600) ? harness.leaderIndex ?? nodeIndex : nodeIndex)
        case 9...10: harness.restart(nodeIndex)
        case 11: harness.partition(split())
        case 12: harness.block(from: nodeIndex, to: randomNodeIndex())
        case 13...14: harness.heal()
        case 15: harness.nodes[nodeIndex].isDiskStalled.toggle()
        case 16:
            guard let leader = harness.leaderIndex else { return }
            let target = harness.roll(500) ? nil : harness.nodes[nodeIndex].id
            harness.step(leader, .transfer(to: target))
        case 17...18:
            context += 1
            harness.read(harness.roll(800) ? harness.leaderIndex ?? nodeIndex : nodeIndex, context)
        default:
            let other = randomNodeIndex()
            guard other != nodeIndex else { return }
            harness.step(nodeIndex, .linkEnded(NodeID(UInt64(other + 1))))
            harness.schedule(
                .reconnect(nodeIndex, other),
                after: harness.pick(1_000_000...50_000_000)
            )
        }
        for nodeIndex in harness.nodes.indices { harness.startDisk(nodeIndex) }
    }

    /// Asks the leader to change to a random configuration.
    private func changeMembers() {
        guard let leader = harness.leaderIndex, let raft = harness.nodes[leader].raft else {
            return
        }
        var target = Configuration.Target(voters: [])
        var newcomers: [Int] = []
        let known = harness.nodes[leader].log.lastIndex { $0.configuration != nil } ?? -1
        for nodeIndex in harness.nodes.indices {
            var id = harness.nodes[nodeIndex].id
            let choice = harness.pick(0...3)
            if choice < 3, !raft.configuration.contains(id) {
                guard !isWanted(id, after: known + 1) else { continue }
                id = NodeID(id.node, since: LogIndex(UInt64(changes + 1)))
                newcomers.append(nodeIndex)
            }
            switch choice {
            case 0...1: target.voters.append(id)
            case 2: target.learners.append(id)
            default: break
            }
        }
        if raft.refusal(of: target) == nil {
            changes += 1
            for nodeIndex in newcomers {
                harness.renew(nodeIndex, since: LogIndex(UInt64(changes)))
            }
        }
        harness.step(leader, .changeConfiguration(target))
    }

    /// Whether any log names the member in a configuration that may still take effect.
    ///
    /// A removed node returns as a new member (``NodeID/since``). Otherwise it would still follow
    /// its old leader, and refuse to vote for as long as that node is alive.
    private func isWanted(_ id: NodeID, after count: Int) -> Bool {
        harness.nodes.contains { node in
            [node.log, node.diskLog].contains { log in
                log.dropFirst(count).contains { $0.configuration?.contains(id) == true }
            }
        }
    }

    private func split() -> [[Int]] {
        var parts: [[Int]] = [[], []]
        for nodeIndex in harness.nodes.indices {
            parts[harness.roll(400) ? 0 : 1].append(nodeIndex)
        }
        return parts
    }

    /// Heals all faults, and checks that a leader is elected and that every member catches up.
    private func recover() {
        harness.conditions = RaftHarness.Conditions()
        harness.heal()
        for nodeIndex in harness.nodes.indices {
            harness.nodes[nodeIndex].isDiskStalled = false
            harness.restart(nodeIndex)
            harness.startDisk(nodeIndex)
        }
        harness.run(milliseconds: 10_000)
        guard let leader = harness.leaderIndex, harness.propose(leader) else {
            return harness.checks.fail("no leader after healing: \(summary)")
        }
        harness.run(milliseconds: 3_000)
        // A membership change may have completed just now, and may have removed the leader.
        guard let leader = harness.leaderIndex, let raft = harness.nodes[leader].raft else {
            return harness.checks.fail("no leader after a proposal: \(summary)")
        }
        if raft.configuration.isJoint { harness.checks.fail("joint for ever: \(summary)") }
        let last = harness.nodes[leader].log.count
        for node in harness.nodes
        where raft.configuration.contains(node.id) && Int(node.commit.rawValue) != last {
            harness.checks.fail("node \(node.id) is behind after healing: \(summary)")
        }
    }

    private var summary: String {
        harness.nodes.map { node in
            let raft = node.raft
            return
                "\(node.id): \(raft.map { "\($0.role)" } ?? "crashed") term=\(raft?.currentTerm ?? .zero) "
                + "leader=\(raft?.leader ?? .zero) commit=\(node.commit) log=\(node.log.count) "
                + "(\(raft?.configuration.description ?? "crashed"))"
        }.joined(separator: " | ")
    }
}
