/// Cluster time, Lamport and hybrid clocks, and a leader whose clock jumps.
extension GuideScript {
    func tellClocks() throws(GuideError) {
        let (began, leader, _) = try opening()
        say(
            at: began,
            "No two clocks agree",
            """
            Each machine has its own system clock, and these three differ by a few milliseconds. \
            Messages still need timestamps in the right order. The table shows each node's clocks.
            """
        )
        let measured = try cause(.measured) { run.noteMeasurement(on: leader) }
        say(
            at: measured,
            "The nodes compare clocks",
            """
            Heartbeats carry the sender's time, so each node knows how far the other clocks are \
            from its own. All nodes use the middle clock of the three as cluster time.
            """
        )
        let appended = try wait(for: .stamped, of: "A", after: publish("A", through: leader))
        say(
            at: appended,
            "A Lamport clock counts events",
            """
            \(appended.node) stamps A with its Lamport clock. This is only a counter. A node \
            raises it whenever it sends something, and attaches the value.
            """
        )
        let copied = try wait(for: .replicated, of: "A", after: appended)
        say(
            at: copied,
            "Causes come before effects",
            """
            \(copied.node) receives A, and raises its own counter to at least the sender's value. \
            Whatever \(copied.node) does next gets a higher number than A, without any real clock.
            """
        )
        let stored = try wait(for: .acknowledged, of: "A", after: copied)
        say(
            at: stored,
            "A hybrid clock also tells the time",
            """
            A counter cannot say when something happened. The hybrid clock follows cluster time, \
            but obeys the same rule: it never falls behind a value that the node has seen. It \
            provides the timestamp of A.
            """
        )
        try tellClockJump(on: leader)
    }

    private func tellClockJump(on leader: Int) throws(GuideError) {
        let skewed = try cause(.skewed) { run.skew(leader, milliseconds: -5_000) }
        say(
            at: skewed,
            "The leader's clock jumps back",
            """
            The system clock of \(skewed.node) is suddenly five seconds behind. By that clock, the \
            next message would seem to be older than A.
            """
        )
        let sent = try publish("B", through: leader, pause: 5)
        let second = try wait(for: .committed, on: leader, of: "B", after: sent)
        say(
            at: second,
            "The timestamp is still right",
            """
            B has a later timestamp than A. \(second.node) stamped it with cluster time, and one \
            wrong clock cannot drag the median along.
            """
        )
        let outlier = try wait(for: .outlier, on: leader, after: skewed)
        say(
            at: outlier,
            "The wrong clock is found",
            """
            After three heartbeats, \(outlier.node) is marked as an outlier. It offers its \
            leadership to a node with a good clock.
            """
        )
        let won = try wait(for: .elected, after: outlier)
        let third = try store("C")
        say(
            at: third,
            "The order survives a new leader",
            """
            \(won.node) has taken over and stamped C. Timestamps and Lamport values rise from A to \
            B to C, across two leaders and one broken clock.
            """
        )
    }
}
