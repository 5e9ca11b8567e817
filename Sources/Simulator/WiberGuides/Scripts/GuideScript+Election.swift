/// How five nodes replace a leader, and why three of them must agree.
extension GuideScript {
    func tellElection() throws(GuideError) {
        let (began, old, _) = try opening()
        say(
            at: began,
            "Five nodes, one leader",
            """
            Five servers, called nodes, each keep a copy of the same topic. One of them, \
            \(began.node), is the leader and decides the order of the messages. Press Next and \
            watch the small dots. They are heartbeats, which tell the followers that the leader is \
            alive.
            """
        )
        let failure = try cause(.powerCut, pause: 200) { run.stop([old], cuttingPower: true) }
        say(
            at: failure,
            "The leader loses power",
            """
            \(failure.node) stops without warning. Each follower now waits for a random time \
            between 400 and 800 ms. The arc around a follower shows how long its leader has been \
            silent.
            """
        )
        let won = try wait(for: .elected, after: failure)
        let asked = try wait(for: .preVote, on: won.nodeIndex, after: failure)
        say(
            at: asked,
            "A timeout runs out",
            """
            \(asked.node) has waited long enough. The timeouts are random so that one node usually \
            goes first. It asks the others: "Would you vote for me?"
            """
        )
        let stood = try wait(for: .candidate, on: won.nodeIndex, after: asked) {
            $0.term == won.term
        }
        say(
            at: stood,
            "A new term begins",
            """
            A majority has lost the leader too. \(stood.node) becomes a candidate and starts term \
            \(stood.term). Terms number the elections, so every node can tell old news from new.
            """
        )
        let vote = try wait(for: .voteGranted, after: stood) { $0.peer == won.nodeIndex }
        say(
            at: vote,
            "Each node has one vote",
            """
            \(vote.node) votes for \(won.node). It will vote for no other node in term \
            \(vote.term), even after a restart.
            """
        )
        say(
            at: won,
            "Three of five is a majority",
            """
            \(won.node) has three votes, including its own, and leads term \(won.term). No other \
            candidate can collect three votes in this term, because only two are left.
            """
        )
        try tellReturn(of: old, after: won)
    }

    private func tellReturn(of old: Int, after won: GuideEvent) throws(GuideError) {
        let back = try cause(.restarted, pause: 200) { run.restart(old) }
        let followed = try wait(for: .followed, on: old, after: back)
        say(
            at: followed,
            "The old leader returns",
            """
            \(followed.node) restarts, hears of term \(followed.term) and follows \(won.node). It \
            does not get its old job back.
            """
        )
        let loner = run.nodeIndexes.first { $0 != old && $0 != won.nodeIndex } ?? old
        let others = run.nodeIndexes.filter { $0 != loner }
        let cut = try cause(.cut, pause: 200) { run.cut([loner], from: others) }
        let alone = try wait(for: .preVote, on: loner, after: cut)
        say(
            at: alone,
            "One node cannot take over",
            """
            Now the network cuts \(alone.node) off. To \(alone.node), this looks as if the leader \
            had died. It asks for support, but cannot reach a majority, so its term stays at \
            \(alone.term).
            """
        )
        let healed = try cause(.healed) { run.heal([loner], with: others) }
        let home = try wait(for: .followed, on: loner, after: healed) { $0.term == won.term }
        say(
            at: home,
            "No harm done",
            """
            The network heals, and \(home.node) follows \(won.node) again without an election. \
            This algorithm is called Raft. It keeps a leader in place for as long as a majority of \
            the nodes can talk to each other.
            """
        )
    }
}
