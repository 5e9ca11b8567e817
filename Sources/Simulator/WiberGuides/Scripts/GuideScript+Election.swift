/// Why copies need a leader, how five nodes replace it, and why three of them must agree.
extension GuideScript {
    func tellElection() throws(GuideError) {
        let (began, old, followers) = try opening()
        try say(
            at: began,
            "Why keep copies?",
            """
            A single server loses its messages when its disk breaks, and is unavailable while it \
            restarts. So five servers, called nodes, each keep a copy of the same topic. Each copy \
            is a list of messages, called a log.
            """
        ) { $0.nodes.count == 5 && $0.nodes.allSatisfy { !$0.log.isEmpty } }
        let sent = try publish("A", through: followers[0])
        try publish("B", through: followers[2], pause: 0)
        let forwarded = try wait(for: .forwarded, after: wait(for: .forwarded, after: sent))
        try say(
            at: forwarded,
            "Why have a leader?",
            """
            At the same moment, A reaches \(name(followers[0])) and B reaches \
            \(name(followers[2])). If each node stored messages as they arrived, the copies would \
            disagree about the order. So both pass their message to one node, the leader \
            \(began.node).
            """
        ) { $0.nodes.allSatisfy { $0.labels.isEmpty } && forwarded.peer == old }
        let copied = try wait(for: .learned, after: forwarded) { event in
            ["A", "B"].allSatisfy { event.picture.nodes(with: $0, .committed).count == 5 }
        }
        try say(
            at: copied,
            "One leader, one order",
            """
            \(began.node) put \(copied.picture.stored.prefix(1)) first, and the other nodes, its \
            followers, copied that order. But what if the leader fails? Press Next and watch the \
            small dots. They are heartbeats, which tell the followers that the leader is alive.
            """,
            rule: .of(.began)
        ) { picture in picture.nodes.allSatisfy { $0.labels == picture.stored } }
        try tellFailover(from: old)
    }

    private func tellFailover(from old: Int) throws(GuideError) {
        let failure = try cause(.powerCut, pause: 200) { run.stop([old], cuttingPower: true) }
        try say(
            at: failure,
            "The leader loses power",
            """
            \(failure.node) stops without warning. Each follower now waits for a random time \
            between 400 and 800 ms. The arc around a follower shows how long its leader has been \
            silent.
            """
        ) { $0.nodes(.down) == [old] && $0.nodes.count { $0.silentSince != nil } == 4 }
        let won = try wait(for: .elected, after: failure)
        let asked = try wait(for: .preVote, on: won.nodeIndex, after: failure)
        try say(
            at: asked,
            "A timeout runs out",
            """
            \(asked.node) has waited long enough. The timeouts are random so that one node usually \
            goes first. It asks the others: "Would you vote for me?"
            """
        ) {
            $0.nodes(.preCandidate).contains { $0 == asked.nodeIndex } && $0.nodes(.leader).isEmpty
        }
        let stood = try wait(for: .candidate, on: won.nodeIndex, after: asked) {
            $0.term == won.term
        }
        try say(
            at: stood,
            "A new term begins",
            """
            Two more nodes have said yes, because they miss the leader too. \(stood.node) becomes \
            a candidate and starts term \(stood.term). Terms number the elections, so every node \
            can tell old news from new.
            """
        ) {
            $0.nodes(.candidate).contains { $0 == stood.nodeIndex } && stood.term == asked.term + 1
        }
        let vote = try wait(for: .voteGranted, after: stood) { $0.peer == won.nodeIndex }
        try say(
            at: vote,
            "Each node has one vote",
            """
            \(vote.node) votes for \(won.node). It will vote for no other node in term \
            \(vote.term), even after a restart.
            """
        ) { $0.nodes(.leader).isEmpty && vote.term == won.term }
        try say(
            at: won,
            "Three of five is a majority",
            """
            \(won.node) has three votes, including its own, and leads term \(won.term). No other \
            candidate can collect three votes in this term, because only two are left.
            """
        ) {
            $0.nodes(.leader) == [won.nodeIndex]
                && events(.voteGranted, until: won).count { $0.peer == won.nodeIndex } >= 2
        }
        try tellReturn(of: old, after: won)
    }

    private func tellReturn(of old: Int, after won: GuideEvent) throws(GuideError) {
        let back = try cause(.restarted, pause: 200) { run.restart(old) }
        let followed = try wait(for: .followed, on: old, after: back)
        try say(
            at: followed,
            "The old leader returns",
            """
            \(followed.node) restarts, hears of term \(followed.term) and follows \(won.node). It \
            does not get its old job back.
            """
        ) { $0.nodes[old].role == .follower && $0.nodes[old].leader == won.nodeIndex }
        try tellSplitVote(crashing: won.nodeIndex ?? old)
    }

    private func tellSplitVote(crashing old: Int) throws(GuideError) {
        let others = run.nodeIndexes.filter { $0 != old }
        let crash = try cause(.crashed, pause: 200) { run.stop([old], cuttingPower: false) }
        // The stall makes the nodes ask at the same moment, whatever their timeouts are.
        run.setStalled(true, between: others)
        let asking = try wait(for: .preVote, after: crash) {
            $0.picture.nodes(.preCandidate) == others
        }
        try say(
            at: asking,
            "Bad timing",
            """
            Now \(crash.node) crashes, which the others notice quickly. By bad luck, the network \
            also stalls for a moment. No node hears that another one is already asking for \
            support, so all four ask.
            """,
            rule: .of(.crashed)
        ) { $0.nodes(.down) == [old] }
        let flowing = try cause(.healed, pause: 16) { run.setStalled(false, between: others) }
        let refused = try wait(for: .voteRefused, after: flowing)
        try say(
            at: refused,
            "A split vote",
            """
            The requests arrive together, and all four become candidates for term \(refused.term). \
            Each has voted for itself, and must refuse the others. No candidate can get three \
            votes, so this term will have no leader.
            """,
            rule: .of(.voteGranted)
        ) { picture in
            others.allSatisfy {
                picture.nodes[$0].role == .candidate && picture.nodes[$0].term == refused.term
            }
        }
        let won = try wait(for: .elected, after: refused)
        try say(
            at: won,
            "Chance breaks the tie",
            """
            Each candidate pauses for a random time, and then tries again with a new term. \
            \(won.node) gets ahead of the others, and wins term \(won.term). The split vote has \
            cost \((won.time - refused.time) / 1_000_000) ms, and no data.
            """,
            rule: .splitVote
        ) {
            $0.nodes(.leader) == [won.nodeIndex] && won.term > refused.term
                && $0.nodes.allSatisfy { $0.labels.count == 2 }
        }
        try wait(for: .followed, on: old, after: cause(.restarted) { run.restart(old) })
        try tellLoner(others.first { $0 != won.nodeIndex } ?? old, after: won)
    }

    private func tellLoner(_ loner: Int, after won: GuideEvent) throws(GuideError) {
        let others = run.nodeIndexes.filter { $0 != loner }
        let cut = try cause(.cut, pause: 200) { run.cut([loner], from: others) }
        let alone = try wait(for: .preVote, on: loner, after: cut)
        try say(
            at: alone,
            "One node cannot take over",
            """
            All five nodes are running again, but the network cuts \(alone.node) off. To \
            \(alone.node), this looks as if the leader had died. It asks for support, but cannot \
            reach a majority, so its term stays at \(alone.term).
            """
        ) { $0.nodes(.preCandidate) == [loner] && $0.nodes.allSatisfy { $0.term == won.term } }
        let healed = try cause(.healed) { run.heal([loner], with: others) }
        let home = try wait(for: .followed, on: loner, after: healed) { $0.term == won.term }
        try say(
            at: home,
            "No harm done",
            """
            The network heals, and \(home.node) follows \(won.node) again without an election. \
            This algorithm is called Raft. It keeps a leader in place for as long as a majority of \
            the nodes can talk to each other.
            """
        ) { $0.nodes.allSatisfy { $0.leader == won.nodeIndex && $0.term == won.term } }
    }
}
