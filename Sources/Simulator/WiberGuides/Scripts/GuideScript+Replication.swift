/// How a message reaches a majority of the disks, and what happens if it cannot.
extension GuideScript {
    func tellReplication() throws(GuideError) {
        let (began, leader, followers) = try opening()
        try say(
            at: began,
            "Every node has a log",
            """
            A log is a list of entries that grows only at its end. The leader, \(began.node), must \
            make all three logs the same. They start with one entry for the cluster's own use.
            """
        ) { $0.nodes.allSatisfy { $0.log.count == 1 && $0.labels.isEmpty } }
        let sent = try publish("A", through: leader)
        let appended = try wait(for: .appended, of: "A", after: sent)
        try say(
            at: appended,
            "The leader appends the message",
            """
            A client publishes message A, and \(appended.node) adds it to its log. The dashed \
            outline means that A is only in memory. The client gets no answer yet.
            """
        ) { $0.nodes(with: "A", .memory) == [leader] && !isAcknowledged("A", at: appended) }
        let copied = try wait(for: .replicated, of: "A", after: appended)
        try say(
            at: copied,
            "The followers get a copy",
            """
            \(copied.node) receives the entry. Each follower writes it to disk before it confirms \
            it to the leader.
            """
        ) { $0.nodes(with: "A", .memory).contains { $0 == copied.nodeIndex } }
        let committed = try wait(for: .committed, of: "A", after: copied)
        try say(
            at: committed,
            "Two of three: committed",
            """
            \(committed.node) has A on its own disk, and the first follower has confirmed its \
            copy. That is a majority, so \(committed.node) commits A without waiting for the other \
            follower. From now on, A survives the loss of any one node, including the leader.
            """
        ) { $0.nodes(with: "A", .committed) == [leader] && !$0.nodes(with: "A", .durable).isEmpty }
        let answer = try wait(for: .acknowledged, of: "A", after: committed)
        try say(
            at: answer,
            "The client gets its answer",
            """
            Only now does the client get OK, with the sequence \(answer.sequence). The leader has \
            also sent word of the commit to the followers. Each marks A as committed when that \
            arrives.
            """
        ) { $0.stored == "A" }
        try tellLostFollowers(followers, of: leader)
    }

    private func tellLostFollowers(_ followers: [Int], of leader: Int) throws(GuideError) {
        try cause(.crashed) { run.stop([followers[0]], cuttingPower: false) }
        let second = try store("B")
        try say(
            at: second,
            "One follower may fail",
            """
            \(name(followers[0])) has crashed, and B is still acknowledged. The leader and \
            \(name(followers[1])) are a majority.
            """,
            rule: .of(.committed)
        ) {
            $0.nodes(.down) == [followers[0]]
                && $0.nodes(with: "B", .durable, .committed).count == 2
        }
        try cause(.crashed) { run.stop([followers[1]], cuttingPower: false) }
        let third = try publish("C", through: leader)
        let stuck = try wait(for: .synced, on: leader, of: "C", after: third)
        try say(
            at: stuck,
            "One copy is not enough",
            """
            Now both followers are down. C is on the leader's disk, but one of three is no \
            majority. C is not committed, and the client keeps waiting.
            """,
            rule: .majority
        ) { $0.nodes(.down) == followers && $0.nodes(with: "C", .durable) == [leader] }
        let back = try cause(.restarted, pause: 60) { run.restart(followers[0]) }
        let caught = try wait(for: .replicated, on: followers[0], of: "C", after: back)
        try say(
            at: caught,
            "A follower catches up",
            """
            \(caught.node) restarts. The leader finds the last entry that both logs share, and \
            sends everything after it.
            """,
            rule: .catchUp
        ) { $0.nodes[followers[0]].log == $0.nodes[leader].log }
        let done = try wait(for: .committed, of: "C", after: caught)
        try say(
            at: done,
            "The majority is back",
            """
            C is on two disks and is committed. Wiber would rather make a client wait than \
            acknowledge a message that it could still lose.
            """
        ) {
            $0.nodes(with: "C", .committed) == [leader]
                && $0.nodes(with: "C", .durable) == [followers[0]]
        }
    }
}
