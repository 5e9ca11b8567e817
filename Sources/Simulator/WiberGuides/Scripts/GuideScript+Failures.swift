/// A leader on the minority side of a partition, and a node that was down.
extension GuideScript {
    func tellFailures() throws(GuideError) {
        let (began, old, _) = try opening()
        try say(
            at: began,
            "A healthy cluster",
            """
            \(began.node) leads five nodes, so every commit needs three of them. Soon the network \
            will split into two parts. This is called a partition.
            """
        ) { $0.nodes(.leader) == [old] && $0.nodes(.follower).count == 4 }
        try store("A")
        // Neighbors in the ring make the two sides easy to see.
        let minority = [old, (old + 1) % run.nodeIndexes.count]
        let majority = run.nodeIndexes.filter { !minority.contains($0) }
        let cut = try cause(.cut) { run.cut(minority, from: majority) }
        try say(
            at: cut,
            "The network splits",
            """
            Message A is committed everywhere. Now \(GuideSimulation.list(minority)) can no longer \
            reach \(GuideSimulation.list(majority)). All five are running, and \(began.node) still \
            believes that it leads.
            """
        ) { $0.nodes(with: "A", .committed).count == 5 && $0.nodes(.leader) == [old] }
        let sent = try publish("X", through: old, pause: 20)
        let stuck = try wait(for: .synced, on: minority[1], of: "X", after: sent)
        try say(
            at: stuck,
            "The minority cannot commit",
            """
            A client publishes X to \(began.node). X reaches two disks, but needs three. It is not \
            committed, so no client gets OK and no subscriber sees it.
            """,
            rule: .majority
        ) { $0.nodes(with: "X", .durable) == minority.sorted() && $0.stored == "A" }
        try tellTwoLeaders(minority, majority, after: cut)
    }

    private func tellTwoLeaders(
        _ minority: [Int],
        _ majority: [Int],
        after cut: GuideEvent
    ) throws(GuideError) {
        let old = minority[0]
        let won = try wait(for: .elected, after: cut)
        try say(
            at: won,
            "Two leaders, for a moment",
            """
            The other three have stopped hearing \(name(old)), and elect \(won.node) for term \
            \(won.term). That news cannot cross the partition, so \(name(old)) still calls itself \
            the leader of term \(won.picture.nodes[old].term). This is safe: its side has only \
            two of the five nodes, so it can commit nothing.
            """,
            rule: .twoLeaders
        ) { $0.nodes(.leader).count == 2 && $0.nodes[old].term < won.term }
        let resigned = try wait(for: .lostMajority, on: old, after: cut)
        try say(
            at: resigned,
            "The old leader gives up",
            """
            \(resigned.node) has not heard from a majority for too long, and steps down. Only \
            \(won.node) leads now. The outcome of X is unknown to its client, which must retry.
            """
        ) { $0.nodes(.leader) == [won.nodeIndex] && !isAcknowledged("X", at: resigned) }
        let stored = try store("B")
        try say(
            at: stored,
            "The logs now disagree",
            """
            The majority commits B. Compare the logs: where the minority has X, the majority has \
            an entry from term \(won.term).
            """,
            rule: .of(.replicated)
        ) { picture in
            let position = picture.nodes[old].log.count - 1
            return minority.allSatisfy { picture.nodes[$0].labels == "AX" }
                && majority.allSatisfy {
                    picture.nodes[$0].log.dropFirst(position).first?.term == won.term
                }
        }
        try tellHealing(minority, majority, won)
    }

    private func tellHealing(
        _ minority: [Int],
        _ majority: [Int],
        _ won: GuideEvent
    ) throws(GuideError) {
        let healed = try cause(.healed) { run.heal(minority, with: majority) }
        let dropped = try wait(for: .truncated, on: minority[0], of: "X", after: healed)
        try say(
            at: dropped,
            "The newer term wins",
            """
            The network heals. \(dropped.node) follows \(won.node), deletes X and takes the \
            leader's entries. X was never acknowledged, so no promise is broken.
            """
        ) { $0.nodes[minority[0]].leader == won.nodeIndex && !isAcknowledged("X", at: dropped) }
        try wait(for: .learned, on: minority[1], of: "B", after: healed)
        let sleeper = majority.first { $0 != won.nodeIndex } ?? 0
        try cause(.crashed) { run.stop([sleeper], cuttingPower: false) }
        try store("C")
        let missed = try store("D")
        try say(
            at: missed,
            "A node falls behind",
            """
            \(name(sleeper)) has crashed and misses C and D. The other four carry on without it.
            """,
            rule: .majority
        ) {
            $0.nodes(.down) == [sleeper] && $0.nodes[sleeper].labels == "AB" && $0.stored == "ABCD"
        }
        let back = try cause(.restarted) { run.restart(sleeper) }
        let caught = try wait(for: .synced, on: sleeper, of: "D", after: back)
        try say(
            at: caught,
            "It catches up by itself",
            """
            \(caught.node) restarts, and the leader sends it the missing entries. All five logs \
            are identical again, and contain every message that was acknowledged.
            """,
            rule: .catchUp
        ) { picture in
            picture.nodes.allSatisfy { $0.log == picture.nodes[0].log && $0.labels == "ABCD" }
        }
    }
}
