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
        let follower = copied.nodeIndex ?? leader
        let before = appended.picture.clocks[follower].lamport
        let after = copied.picture.clocks[follower].lamport
        try say(
            at: copied,
            "Causes come before effects",
            """
            \(copied.node) receives A with the sender's counter, and raises its own to \(after). \
            The textbook rule would give \(after + 1), because it counts the receipt too. Wiber \
            adds one only at the next stamp or send, which is still above the \(stamp) of A.
            """,
            rule: .catchUpClocks
        ) { _ in before < stamp && after > stamp && after <= counter }
        let hybrid = run.timeline.time(of: copied.picture.clocks[follower].hybrid) / 1_000_000
        let lag = clusterTime(of: follower, at: copied) - hybrid
        let gap = "\(lag.magnitude) ms \(lag < 0 ? "ahead of" : "behind")"
        let stored = try wait(for: .acknowledged, of: "A", after: copied)
        try say(
            at: stored,
            "A hybrid clock also tells the time",
            """
            A counter cannot say when something happened. The hybrid clock can: it moves up to \
            cluster time when its node stamps or sends. A receipt only raises it to the sender's \
            value: on \(copied.node), it was \(gap) cluster time in the previous step. All three \
            have now reached the timestamp of A.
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
        let skews = second.picture.nodes.map(\.skew)
        let middle = run.nodeIndexes.sorted { skews[$0] < skews[$1] }[1]
        let loss = clusterTime(of: leader, at: skewed) - clusterTime(of: leader, at: second)
        try say(
            at: second,
            "Cluster time steps back, but timestamps do not",
            """
            The middle clock is now that of \(name(middle)), so \(second.node) has corrected its \
            cluster time. It shows \(loss) ms less than in the previous step, not five seconds \
            less. The hybrid clock has not gone back, and B gets a later timestamp than A.
            """,
            rule: .oneWrongClock
        ) {
            $0.areStampsRising("AB") && (1..<100).contains(loss)
                && $0.clocks[leader].hybrid > skewed.picture.clocks[leader].hybrid
        }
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

    /// A node's cluster time as the table shows it, in whole milliseconds of the timeline.
    private func clusterTime(of nodeIndex: Int, at event: GuideEvent) -> Int64 {
        // The JSON has both terms in whole microseconds.
        (event.time / 1_000 + event.picture.clocks[nodeIndex].clusterError / 1_000) / 1_000
    }
}
