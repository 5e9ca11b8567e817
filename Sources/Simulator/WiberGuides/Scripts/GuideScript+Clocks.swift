import WiberBase

/// Cluster time, Lamport and hybrid clocks, and a leader whose clock jumps.
extension GuideScript {
    func tellClocks() throws(GuideError) {
        let (began, leader, _) = try opening()
        let skews = began.picture.nodes.map(\.skew)
        let order = run.nodeIndexes.sorted { skews[$0] < skews[$1] }
        let spread = (skews[order[2]] - skews[order[0]]) / 1_000_000
        try say(
            at: began,
            "No two clocks agree",
            """
            Each machine has its own system clock. In the table, \(name(order[2])) is \(spread) ms \
            ahead of \(name(order[0])). Messages still need timestamps in the right order, \
            whichever node stamps them.
            """
        ) { Set($0.nodes.map(\.skew)).count == 3 }
        let measured = try cause(.measured) { run.noteMeasurement(on: leader) }
        let errorMax = measured.picture.clocks.map(\.clusterError.magnitude).max() ?? 0
        let error = (errorMax + 999_999) / 1_000_000
        try say(
            at: measured,
            "The nodes compare clocks",
            """
            Heartbeats carry the sender's time, so each node can measure the other clocks. Cluster \
            time follows the middle clock, that of \(name(order[1])). The measurements are not \
            exact on this slow network, but each node's cluster time is within \(error) ms of that \
            clock.
            """
        ) { $0.nodes[order[1]].skew == 0 && error < spread / 4 }
        try tellLogicalClocks(on: leader)
    }

    private func tellLogicalClocks(on leader: Int) throws(GuideError) {
        let appended = try wait(for: .stamped, of: "A", after: publish("A", through: leader))
        let stamp = appended.picture.stamp(of: "A")?.lamport ?? 0
        let counter = appended.picture.clocks[leader].lamport
        try say(
            at: appended,
            "A Lamport clock counts events",
            """
            A Lamport clock is only a counter. \(appended.node) stamps A with its next value, \
            \(stamp). Sending A to the followers counts too, so the counter of \(appended.node) \
            already shows \(counter).
            """,
            rule: .lamport
        ) { $0.stamp(of: "A") != nil && counter > stamp }
        let copied = try wait(for: .replicated, of: "A", after: appended)
        let before = appended.picture.clocks[copied.nodeIndex ?? leader].lamport
        let after = copied.picture.clocks[copied.nodeIndex ?? leader].lamport
        try say(
            at: copied,
            "Causes come before effects",
            """
            \(copied.node) receives A together with the sender's counter, and raises its own to \
            \(after). Whatever \(copied.node) does next gets a higher number than the \(stamp) of \
            A, without any real clock.
            """,
            rule: .catchUpClocks
        ) { _ in before < stamp && after > stamp }
        let stored = try wait(for: .acknowledged, of: "A", after: copied)
        try say(
            at: stored,
            "A hybrid clock also tells the time",
            """
            A counter cannot say when something happened. The hybrid clock can: at each event, it \
            moves up to cluster time, or past any later value that the node has seen. It gave A \
            its timestamp, and all three hybrid clocks have now reached that.
            """,
            rule: .hybrid
        ) { picture in picture.clocks.allSatisfy { $0.hybrid >= picture.stamps[0].time } }
        try tellClockJump(on: leader)
    }

    private func tellClockJump(on leader: Int) throws(GuideError) {
        let skewed = try cause(.skewed) { run.skew(leader, milliseconds: -5_000) }
        try say(
            at: skewed,
            "The leader's clock jumps back",
            """
            The system clock of \(skewed.node) is suddenly five seconds behind. By that clock, the \
            next message would seem to be older than A.
            """
        ) { $0.nodes[leader].skew == -5_000_000_000 && $0.nodes(.leader) == [leader] }
        let sent = try publish("B", through: leader, pause: 5)
        let second = try wait(for: .stamped, on: leader, of: "B", after: sent)
        try say(
            at: second,
            "The timestamp is still right",
            """
            \(second.node) stamps B with a later time than A, although its system clock shows an \
            earlier one. Its cluster time has stayed close to the other two clocks, and the \
            hybrid clock follows cluster time.
            """,
            rule: .oneWrongClock
        ) { $0.areStampsRising("AB") && $0.clocks[leader].clusterError.magnitude < 100_000_000 }
        let outlier = try wait(for: .outlier, on: leader, after: skewed)
        try say(
            at: outlier,
            "The wrong clock is found",
            """
            The clock of \(outlier.node) has disagreed with cluster time for \
            \((outlier.time - skewed.time) / 1_000_000) ms, so \(outlier.node) marks itself as an \
            outlier. It will hand its leadership to a node with a good clock.
            """
        ) { picture in picture.clocks.indices.filter { picture.clocks[$0].isOutlier } == [leader] }
        let won = try wait(for: .elected, after: outlier)
        let third = try wait(for: .stamped, of: "C", after: publish("C", through: nil))
        try say(
            at: third,
            "The order survives a new leader",
            """
            \(won.node) has taken over and stamped C. Timestamps and Lamport values rise from A to \
            B to C, across two leaders and one broken clock.
            """,
            rule: .handOverClocks
        ) {
            $0.areStampsRising("ABC") && $0.nodes(.leader) == [won.nodeIndex]
                && won.nodeIndex != leader
        }
    }
}
