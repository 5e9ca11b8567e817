/// Sequences, a retry that is stored only once, and a retention limit.
extension GuideScript {
    func tellTopics() throws(GuideError) {
        let (began, leader, followers) = try opening()
        say(
            at: began,
            "A topic is a named log",
            """
            This topic is called \(Guide.topicName). It has a replica on each node, and is \
            configured to keep its newest \(Guide.retainedMessages) messages.
            """
        )
        let first = try store("A", id: "order-1")
        say(
            at: first,
            "Each message gets a sequence",
            """
            A is stored as sequence \(first.sequence). Subscribers use sequences to resume where \
            they stopped. The client also gave A a message ID of its own choice: order-1.
            """
        )
        let sent = try publish("B", id: "order-2", through: followers[0])
        let forwarded = try wait(for: .forwarded, after: sent)
        say(
            at: forwarded,
            "Any node takes a publish",
            """
            The client sends B, with the ID order-2, to \(forwarded.node). That follower forwards \
            it to the leader.
            """
        )
        try wait(for: .committed, of: "B", after: forwarded)
        let lost = try cause(.unknown, pause: 2) { run.stop([followers[0]], cuttingPower: false) }
        say(
            at: lost,
            "The answer gets lost",
            """
            B is committed, but \(lost.node) crashes before it can pass on the OK. The client \
            cannot know whether B was stored.
            """
        )
        let retry = try publish("B", id: "order-2", through: leader)
        let duplicate = try wait(for: .duplicate, of: "B", after: retry)
        say(
            at: duplicate,
            "The retry is recognized",
            """
            The client sends B again with the same ID. \(duplicate.node) knows that ID, and \
            answers with the original sequence \(duplicate.sequence). The log does not grow.
            """
        )
        try tellFailoverAndRetention(leader, followers)
    }

    private func tellFailoverAndRetention(_ leader: Int, _ followers: [Int]) throws(GuideError) {
        let back = try cause(.restarted) { run.restart(followers[0]) }
        try wait(for: .followed, on: followers[0], after: back)
        let crash = try cause(.crashed) { run.stop([leader], cuttingPower: false) }
        try wait(for: .committed, after: wait(for: .elected, after: crash))
        let late = try publish("B", id: "order-2", through: nil)
        let known = try wait(for: .duplicate, of: "B", after: late)
        say(
            at: known,
            "A new leader knows the IDs too",
            """
            The leader has crashed, and \(known.node) has taken over. It recognizes one more retry \
            of B, because message IDs are stored in the replicated log.
            """
        )
        try wait(for: .learned, on: leader, after: cause(.restarted) { run.restart(leader) })
        run.advance(milliseconds: 300)
        let full = try store("C", id: "order-3")
        say(
            at: full,
            "The topic is full",
            """
            With C, the topic holds \(Guide.retainedMessages) messages, which is its limit. A \
            topic can also be limited by bytes or by age.
            """
        )
        let expired = try wait(for: .expired, of: "A", after: publish("D", through: nil))
        say(
            at: expired,
            "The oldest message expires",
            """
            D is committed, and A is deleted. The topic now starts at sequence 2. Reading a \
            message never deletes it: any number of subscribers can read it until it expires.
            """
        )
    }
}
