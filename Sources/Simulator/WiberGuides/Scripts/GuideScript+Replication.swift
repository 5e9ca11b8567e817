/// How a message reaches a majority of the disks, and what happens if it cannot.
extension GuideScript {
    func tellReplication() throws(GuideError) {
        let (began, leader, followers) = try opening()
        say(
            at: began,
            "Every node has a log",
            """
            A log is a list of entries that grows only at its end. The leader, \(began.node), must \
            make all three logs the same. They start with one entry for the cluster's own use.
            """
        )
        let sent = try publish("A", through: leader)
        let appended = try wait(for: .appended, of: "A", after: sent)
        say(
            at: appended,
            "The leader appends the message",
            """
            A client publishes message A, and \(appended.node) adds it to its log. The dashed \
            outline means that A is only in memory. The client gets no answer yet.
            """
        )
        let copied = try wait(for: .replicated, of: "A", after: appended)
        say(
            at: copied,
            "The followers get a copy",
            """
            \(copied.node) receives the entry. Each follower writes it to disk before it confirms \
            it to the leader.
            """
        )
        let committed = try wait(for: .committed, of: "A", after: copied)
        say(
            at: committed,
            "Two of three: committed",
            """
            A is on the disks of a majority, so \(committed.node) commits it. From now on, A \
            survives the loss of any one node, including the leader.
            """
        )
        let answer = try wait(for: .acknowledged, of: "A", after: committed)
        say(
            at: answer,
            "The client gets its answer",
            """
            Only now does the client get OK, with the sequence \(answer.sequence). The followers \
            learn of the commit at the same time.
            """
        )
        try tellLostFollowers(followers, of: leader)
    }

    private func tellLostFollowers(_ followers: [Int], of leader: Int) throws(GuideError) {
        try cause(.crashed) { run.stop([followers[0]], cuttingPower: false) }
        let second = try store("B")
        say(
            at: second,
            "One follower may fail",
            """
            \(name(followers[0])) has crashed, and B is still acknowledged. The leader and \
            \(name(followers[1])) are a majority.
            """
        )
        try cause(.crashed) { run.stop([followers[1]], cuttingPower: false) }
        let third = try publish("C", through: leader)
        let stuck = try wait(for: .synced, on: leader, of: "C", after: third)
        say(
            at: stuck,
            "One copy is not enough",
            """
            Now both followers are down. C is on the leader's disk, but one of three is no \
            majority. C is not committed, and the client keeps waiting.
            """
        )
        let back = try cause(.restarted, pause: 60) { run.restart(followers[0]) }
        let caught = try wait(for: .replicated, on: followers[0], of: "C", after: back)
        say(
            at: caught,
            "A follower catches up",
            """
            \(caught.node) restarts. The leader finds the last entry that both logs share, and \
            sends everything after it.
            """
        )
        let done = try wait(for: .committed, of: "C", after: caught)
        say(
            at: done,
            "The majority is back",
            """
            C is on two disks and is committed. Wiber would rather make a client wait than \
            acknowledge a message that it could still lose.
            """
        )
    }
}
