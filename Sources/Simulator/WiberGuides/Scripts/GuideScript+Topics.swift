/// Sequences, a retry that is stored only once, and a retention limit.
extension GuideScript {
    func tellTopics() throws(GuideError) {
        let (began, leader, followers) = try opening()
        try say(
            at: began,
            "A topic is a named log",
            """
            This topic is called \(Guide.topicName). It has a replica on each node, and is \
            configured to keep its newest \(Guide.retainedMessages) messages.
            """
        ) { $0.nodes.allSatisfy { !$0.log.isEmpty } }
        let first = try store("A", id: "order-1")
        try say(
            at: first,
            "Each message gets a sequence",
            """
            A is stored as sequence \(first.sequence). Subscribers use sequences to resume where \
            they stopped. The client also gave A a message ID of its own choice: order-1.
            """,
            rule: .sequence
        ) { $0.nodes[leader].log.last?.messages.first?.sequence == first.sequence }
        let sent = try publish("B", id: "order-2", through: followers[0])
        let forwarded = try wait(for: .forwarded, after: sent)
        try say(
            at: forwarded,
            "Any node takes a publish",
            """
            The client sends B, with the ID order-2, to \(forwarded.node). That follower forwards \
            it to the leader.
            """
        ) { $0.nodes[followers[0]].role == .follower && forwarded.peer == leader }
        try wait(for: .committed, of: "B", after: forwarded)
        let lost = try cause(.unknown, pause: 2) { run.stop([followers[0]], cuttingPower: false) }
        try say(
            at: lost,
            "The answer gets lost",
            """
            B is committed, but \(lost.node) crashes before it can pass on the OK. The client \
            cannot know whether B was stored.
            """
        ) { $0.nodes(.down) == [followers[0]] && $0.nodes[leader].state(of: "B") == .committed }
        let retry = try publish("B", id: "order-2", through: leader)
        let duplicate = try wait(for: .duplicate, of: "B", after: retry)
        try say(
            at: duplicate,
            "The retry is recognized",
            """
            The client sends B again with the same ID. \(duplicate.node) knows that ID, and \
            answers with the original sequence \(duplicate.sequence). The log does not grow.
            """
        ) { $0.nodes[leader].labels == "AB" && duplicate.sequence == 2 }
        try tellFailoverAndRetention(leader, followers)
    }

    private func tellFailoverAndRetention(_ leader: Int, _ followers: [Int]) throws(GuideError) {
        let back = try cause(.restarted) { run.restart(followers[0]) }
        try wait(for: .followed, on: followers[0], after: back)
        let crash = try cause(.crashed) { run.stop([leader], cuttingPower: false) }
        try wait(for: .committed, after: wait(for: .elected, after: crash))
        let late = try publish("B", id: "order-2", through: nil)
        let known = try wait(for: .duplicate, of: "B", after: late)
        try say(
            at: known,
            "A new leader knows the IDs too",
            """
            The leader has crashed, and \(known.node) has taken over. It recognizes one more retry \
            of B, because message IDs are stored in the replicated log.
            """
        ) {
            $0.nodes(.down) == [leader] && $0.nodes(.leader) == [known.nodeIndex]
                && $0.stored == "AB"
        }
        try wait(for: .learned, on: leader, after: cause(.restarted) { run.restart(leader) })
        run.advance(milliseconds: 300)
        let full = try store("C", id: "order-3")
        try say(
            at: full,
            "The topic is full",
            """
            With C, the topic holds \(Guide.retainedMessages) messages, which is its limit. A \
            topic can also be limited by bytes or by age.
            """,
            rule: .limit
        ) { $0.stored.count == Guide.retainedMessages && $0.nodes(with: "A", .expired).isEmpty }
        let expired = try wait(for: .learned, after: publish("D", through: nil)) {
            $0.picture.nodes(with: "A", .expired).count == 3
        }
        try say(
            at: expired,
            "The oldest message expires",
            """
            D is committed, and every replica deletes A. The topic now starts at sequence 2. \
            Reading a message never deletes it: any number of subscribers can read it until it \
            expires.
            """,
            rule: .of(.expired)
        ) { $0.stored == "ABCD" && $0.nodes.allSatisfy { $0.firstSequence == 2 } }
    }
}
