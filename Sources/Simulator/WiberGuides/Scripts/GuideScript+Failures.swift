/// A leader on the minority side of a partition, and a node that was down.
extension GuideScript {
    func tellFailures() throws(GuideError) {
        let (began, old, _) = try opening()
        say(
            at: began,
            "A healthy cluster",
            """
            \(began.node) leads five nodes, so every commit needs three of them. Soon the network \
            will split into two parts. This is called a partition.
            """
        )
        try store("A")
        // Neighbors in the ring make the two sides easy to see.
        let minority = [old, (old + 1) % run.nodeIndexes.count]
        let majority = run.nodeIndexes.filter { !minority.contains($0) }
        let cut = try cause(.cut) { run.cut(minority, from: majority) }
        say(
            at: cut,
            "The network splits",
            """
            Message A is committed everywhere. Now \(GuideSimulation.list(minority)) can no longer reach \
            \(GuideSimulation.list(majority)). All five are running, and \(began.node) still believes \
            that it leads.
            """
        )
        let sent = try publish("X", through: old, pause: 20)
        let stuck = try wait(for: .synced, on: minority[1], of: "X", after: sent)
        say(
            at: stuck,
            "The minority cannot commit",
            """
            A client publishes X to \(began.node). X reaches two disks, but needs three. It is not \
            committed, so no client gets OK and no subscriber sees it.
            """
        )
        let won = try wait(for: .elected, after: cut)
        say(
            at: won,
            "The majority elects a leader",
            """
            The three nodes on the other side have stopped hearing \(began.node). They are a \
            majority, and elect \(won.node) for term \(won.term).
            """
        )
        let resigned = try wait(for: .lostMajority, on: old, after: cut)
        say(
            at: resigned,
            "The old leader gives up",
            """
            \(resigned.node) has not heard from a majority for too long, and steps down. The \
            outcome of X is unknown to its client, which must retry.
            """
        )
        let stored = try store("B")
        say(
            at: stored,
            "The logs now disagree",
            """
            The majority commits B. Compare the logs: where the minority has X, the majority has \
            an entry from term \(won.term).
            """
        )
        try tellHealing(minority, majority, won)
    }

    private func tellHealing(
        _ minority: [Int],
        _ majority: [Int],
        _ won: GuideEvent
    ) throws(GuideError) {
        let healed = try cause(.healed) { run.heal(minority, with: majority) }
        let dropped = try wait(for: .truncated, on: minority[0], of: "X", after: healed)
        say(
            at: dropped,
            "The newer term wins",
            """
            The network heals. \(dropped.node) follows \(won.node), deletes X and takes the \
            leader's entries. X was never acknowledged, so no promise is broken.
            """
        )
        try wait(for: .learned, on: minority[1], of: "B", after: healed)
        let sleeper = majority.first { $0 != won.nodeIndex } ?? 0
        try cause(.crashed) { run.stop([sleeper], cuttingPower: false) }
        try store("C")
        let missed = try store("D")
        say(
            at: missed,
            "A node falls behind",
            """
            \(name(sleeper)) has crashed and misses C and D. The other four carry on without it.
            """
        )
        let back = try cause(.restarted) { run.restart(sleeper) }
        let caught = try wait(for: .synced, on: sleeper, of: "D", after: back)
        say(
            at: caught,
            "It catches up by itself",
            """
            \(caught.node) restarts, and the leader sends it the missing entries. All five logs \
            are identical again, and contain every message that was acknowledged.
            """
        )
    }
}
