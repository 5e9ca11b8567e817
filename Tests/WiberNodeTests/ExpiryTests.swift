import Testing
import WiberBase
import WiberLog

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShard
@testable import WiberTopic

@Suite("Messages with a time to live, and the floor")
struct ExpiryTests {
    private func harness(
        seed: UInt64 = 1,
        _ change: (inout TopicConfiguration) -> Void = { _ in }
    ) -> NodeHarness {
        NodeHarness.news(seed: seed) { topic in
            topic.allowsTimeToLive = true
            change(&topic)
        }
    }

    private func expectThere(_ harness: NodeHarness, _ sequences: [UInt64]) {
        for place in 0..<3 where harness.machines[place].core != nil {
            #expect(
                harness.run { harness.sequences(place) == sequences },
                "\(harness.sequences(place))"
            )
        }
    }

    private func update(_ harness: NodeHarness, _ change: (inout TopicChanges) -> Void) {
        var changes = TopicChanges()
        change(&changes)
        #expect(harness.administer(at: 1, .updateTopic(name: "news", changes)) == .done)
        harness.run(for: .milliseconds(500))
    }

    @Test(arguments: 0..<3)
    func `a message goes when its time is over, and another one stays`(place: Int) {
        let harness = harness()
        let client = harness.natsClient(place)
        #expect(harness.publish(client, "news.a", "Nats-TTL: 30").contains("\"seq\":1"))
        #expect(harness.publish(client, "news.a").contains("\"seq\":2"))
        #expect(harness.publish(client, "news.a", "Nats-TTL: 1m").contains("\"seq\":3"))
        #expect(harness.publish(client, "news.a", "Nats-TTL: never").contains("\"seq\":4"))
        harness.run(for: .seconds(20))
        expectThere(harness, [1, 2, 3, 4])
        harness.run(for: .seconds(15))
        expectThere(harness, [2, 3, 4])
        harness.run(for: .seconds(30))
        expectThere(harness, [2, 4])
        let leader = harness.leader("news") ?? 0
        #expect(harness.counter("messages_expired", leader) == 2)
    }

    @Test func `a limit that was lifted takes nothing when a node starts alone`() throws {
        var options = NodeHarness.Options()
        options.topics = [TopicConfiguration(name: "news", replicas: 1)]
        options.topics[0].retention.maxMessages = 10
        options.log.flushThreshold = 1 << 20
        options.log.firstWALFileSize = 1 << 20
        options.log.walFileSize = 1 << 20
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        let place = try #require(harness.replicas("news").first)
        // What the meta log has so far gets to its segment.
        harness.handle(place, .shutdown)
        #expect(harness.run { harness.machines[place].core == nil })
        harness.start(place)
        #expect(harness.run { harness.isSettled("news") })
        update(harness) { $0.maxMessages = .some(nil) }
        for number in 1...50 { #expect(harness.publish(node: place, "news", "\(number)") != nil) }
        for other in 0..<3 { harness.kill(other) }
        harness.start(place)
        #expect(harness.run { harness.leader("news") == place })
        harness.run(for: .seconds(5))
        #expect(harness.firstSequence("news", place) == 1)
        for other in 0..<3 { harness.start(other) }
        #expect(harness.publish(node: place, "news", "51") == 51)
        #expect(harness.firstSequence("news", place) == 1)
        // A limit that was set holds once the others are there.
        harness.run(for: .seconds(1))
        update(harness) { $0.maxMessages = 20 }
        #expect(harness.run { harness.firstSequence("news", place) == 32 })
    }

    @Test func `a longer window for ids is still there after a start`() {
        let harness = harness { $0.dedupWindow = 2_000_000_000 }
        update(harness) { $0.dedupWindow = 600_000_000_000 }
        #expect(harness.ask(node: 0, "PUBID news a text") == ["OK 1"])
        for number in 2...60 { #expect(harness.publish(node: 0, "news", "\(number)") != nil) }
        harness.run(for: .seconds(10))
        #expect(harness.publish(node: 0, "news", "later") == 61)
        for place in 0..<3 {
            harness.handle(place, .shutdown)
            #expect(harness.run { harness.machines[place].core == nil })
            harness.start(place)
            #expect(harness.run { harness.isSettled("news") })
        }
        #expect(harness.ask(node: 1, "PUBID news a text") == ["OK 1 duplicate"])
    }

    @Test func `files that a purge left for their messages' ids go when those are forgotten`() {
        let harness = harness { $0.dedupWindow = 20_000_000_000 }
        let text = String(repeating: "x", count: 200)
        let client = harness.connect(to: 0)
        for part in 0..<10 {
            harness.ask(client, (0..<50).map { "PUBID news \(part)-\($0) \(text)" })
            #expect(harness.answers(client).allSatisfy { $0.hasPrefix("OK ") })
        }
        #expect(harness.run { (0..<3).allSatisfy { harness.segments("news", $0).count > 3 } })
        #expect(harness.administer(at: 0, .keep(topic: "news", newest: 0)) == .done)
        harness.run(for: .seconds(5))
        #expect((0..<3).allSatisfy { harness.segments("news", $0).count > 3 })
        #expect(
            harness.run(within: .seconds(60)) {
                (0..<3).allSatisfy { harness.segments("news", $0).count <= 1 }
            },
            "\((0..<3).map { harness.segments("news", $0) })"
        )
    }

    @Test func `what is no time to live is refused, and so is one that the topic does not take`() {
        let harness = harness()
        let client = harness.natsClient(2)
        for text in ["0", "500ms", "soon", "-1", "1d"] {
            let answer = harness.publish(client, "news", "Nats-TTL: \(text)")
            #expect(answer.contains("\"code\":400,\"err_code\":10165"), "\(text): \(answer)")
        }
        #expect(harness.publish(client, "news", "Nats-TTL: 1s").contains("\"seq\":1"))
        update(harness) { $0.allowsTimeToLive = false }
        let answer = harness.publish(client, "news", "Nats-TTL: 1s")
        #expect(answer.contains("\"err_code\":10166") && answer.contains("--message-ttl"))
        #expect(harness.publish(client, "news").contains("\"seq\":2"))
    }

    @Test func `a topic has a time to live for messages that do not say it`() {
        let harness = harness { $0.timeToLiveDefault = 10_000_000_000 }
        let client = harness.natsClient(1)
        #expect(harness.publish(node: 0, "news", "a line") == 1)
        #expect(harness.publish(client, "news").contains("\"seq\":2"))
        #expect(harness.publish(client, "news", "Nats-TTL: 40").contains("\"seq\":3"))
        #expect(harness.publish(client, "news", "Nats-TTL: never").contains("\"seq\":4"))
        harness.run(for: .seconds(15))
        expectThere(harness, [3, 4])
        harness.run(for: .seconds(30))
        expectThere(harness, [4])
    }

    @Test(arguments: 1...4 as ClosedRange<UInt64>)
    func `it survives another leader and a restart`(seed: UInt64) throws {
        let harness = harness(seed: seed)
        let client = harness.natsClient(0)
        for number in 0..<60 {
            let life = number % 2 == 0 ? "Nats-TTL: \(20 + number)" : "Other: x"
            #expect(harness.publish(client, "news.\(number % 5)", life).contains("\"seq\""))
        }
        harness.disconnect(client)
        harness.kill(try #require(harness.leader("news")))
        #expect(harness.run { harness.leader("news") != nil })
        // What is behind this is no longer in memory: the ends are read from disk.
        let living = try #require((0..<3).first { harness.machines[$0].core != nil })
        let text = String(repeating: "y", count: 400)
        for _ in 0..<90 { #expect(harness.publish(node: living, "news", text) != nil) }
        for place in 0..<3 { harness.cutPower(place) }
        harness.run(for: .seconds(100))
        for place in 0..<3 { harness.start(place) }
        #expect(harness.run { harness.isSettled("news") })
        let kept = (UInt64(1)...60).filter { $0 % 2 == 0 } + (61...150)
        expectThere(harness, kept)
    }

    @Test func `who begins with a snapshot knows it, too`() throws {
        var topic = TopicConfiguration(name: "news", replicas: 3)
        topic.allowsTimeToLive = true
        var options = NodeHarness.Options()
        options.topics = [topic]
        options.log.segmentSize = 4 << 10
        options.limits.replicaAbsence = .seconds(1)
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        harness.fill("news", rounds: 20)
        harness.kill(2)
        harness.fill("news", rounds: 20)
        let client = harness.natsClient(0)
        for number in 0..<40 {
            let life = number % 2 == 0 ? "Nats-TTL: 100" : "Other: x"
            #expect(harness.publish(client, "news", life).contains("\"seq\""))
        }
        #expect(harness.administer(at: 0, .purge(topic: "news", before: Sequence(401))) == .done)
        harness.run(for: .seconds(10))
        harness.start(2)
        #expect(harness.run(within: .seconds(60)) { harness.isSettled("news") })
        #expect(harness.counter("snapshots_installed", 2) == 1)
        expectThere(harness, Array(401...440))
        #expect(harness.administer(at: 1, .transfer(topic: "news", node: "n3")) == .done)
        harness.run(for: .seconds(120))
        expectThere(harness, (UInt64(401)...440).filter { $0 % 2 == 0 })
        #expect(harness.counter("messages_expired", 2) == 20)
    }

    @Test func `a restored topic lets go what is due`() throws {
        let harness = harness()
        let client = harness.natsClient(0)
        for life in ["3", "200", "never"] {
            #expect(harness.publish(client, "news", "Nats-TTL: \(life)").contains("\"seq\""))
        }
        let blocks = harness.backUp("news", at: 1)
        harness.run(for: .seconds(30))
        try harness.restore(blocks, as: "copy", at: 2)
        for place in 0..<3 {
            #expect(harness.run { harness.sequences(place, of: "copy") == [2, 3] })
        }
        harness.run(for: .seconds(200))
        for place in 0..<3 { #expect(harness.run { harness.sequences(place, of: "copy") == [3] }) }
    }

    @Test func `times to live that are allowed later hold for messages that have one`() {
        let harness = harness()
        let client = harness.natsClient(0)
        #expect(harness.publish(client, "news", "Nats-TTL: 5").contains("\"seq\":1"))
        #expect(harness.publish(client, "news").contains("\"seq\":2"))
        update(harness) { $0.allowsTimeToLive = false }
        harness.run(for: .seconds(20))
        expectThere(harness, [1, 2])
        update(harness) { $0.allowsTimeToLive = true }
        expectThere(harness, [2])
    }

    // MARK: The floor

    private func refusal(_ harness: NodeHarness, _ command: AdminCommand) -> String {
        guard case .refused(let text) = harness.administer(at: 2, command) else { return "" }
        return text
    }

    @Test func `the floor keeps messages from limits, commands and publishers`() throws {
        let harness = harness { topic in
            topic.keepFrom = 4
            topic.allowsRollup = true
            topic.timeToLiveDefault = 2_000_000_000
        }
        for number in 1...6 { #expect(harness.publish(node: number % 3, "news.a", "x") != nil) }
        harness.run(for: .seconds(20))
        expectThere(harness, [4, 5, 6])
        update(harness) { changes in
            changes.maxMessages = .some(1)
            changes.maxPerSubject = .some(1)
        }
        expectThere(harness, [4, 5, 6])
        #expect(
            refusal(harness, .purge(topic: "news", before: Sequence(6))).contains(
                "from sequence 4."
            )
        )
        #expect(refusal(harness, .keep(topic: "news", newest: 1)).contains("--keep-from none"))
        #expect(refusal(harness, .remove(topic: "news", Sequence(5))).contains("from sequence 4."))
        let subject = AdminCommand.purgeSubject(
            topic: "news",
            subject: "news.*",
            before: nil,
            keep: 0
        )
        #expect(refusal(harness, subject).contains("from sequence 4."))
        #expect(harness.administer(at: 0, .purge(topic: "news", before: Sequence(4))) == .done)
        let client = harness.natsClient(0)
        let rolled = harness.publish(client, "news.b", "Nats-Rollup: all")
        #expect(rolled.contains("\"err_code\":10111") && rolled.contains("from sequence 4."))
        expectThere(harness, [4, 5, 6])
        for place in 0..<3 { harness.cutPower(place) }
        for place in 0..<3 { harness.start(place) }
        #expect(harness.run { harness.isSettled("news") })
        harness.run(for: .seconds(5))
        expectThere(harness, [4, 5, 6])
        update(harness) { $0.keepFrom = .some(6) }
        expectThere(harness, [6])
        update(harness) { $0.keepFrom = .some(nil) }
        expectThere(harness, [])
    }

    @Test func `a floor that comes while a purge waits ends it with words`() throws {
        let harness = harness()
        for _ in 0..<6 { #expect(harness.publish(node: 0, "news", "x") != nil) }
        let leader = try #require(harness.leader("news"))
        let core = try #require(harness.machines[leader].core)
        let slot = try #require(core.slotOfName[Array("news".utf8)])
        // The purge cannot be committed, and the floor is decided by others.
        harness.isolate(leader)
        harness.handle(leader, .admin(77, .purge(topic: "news", before: Sequence(6))))
        core.groups[slot].configuration.keepFrom = 3
        core.groups[slot].topic.configure(core.groups[slot].configuration)
        #expect(
            harness.run(within: .milliseconds(400)) { !harness.machines[leader].outcomes.isEmpty }
        )
        guard case .refused(let text) = harness.machines[leader].outcomes.last else {
            Issue.record("\(harness.machines[leader].outcomes)")
            return
        }
        #expect(text.contains("from sequence 3."))
    }

    // MARK: What publishers expect

    @Test(arguments: 0..<3)
    func `a publish is refused if the last message has another id`(place: Int) throws {
        let harness = harness()
        let client = harness.natsClient(place)
        let last = "Nats-Expected-Last-Msg-Id"
        #expect(harness.publish(client, "news.a", "\(last): a").contains("10070"))
        #expect(harness.publish(client, "news.a", "Nats-Msg-Id: a").contains("\"seq\":1"))
        let wrong = harness.publish(client, "news.a", "\(last): b")
        #expect(
            wrong.contains("\"code\":400,\"err_code\":10070,\"description\":\"wrong last msg ID")
        )
        #expect(
            harness.publish(client, "news.a", "\(last): a", "Nats-Msg-Id: b").contains("\"seq\":2")
        )
        #expect(harness.publish(client, "news.a", "\(last): a", "Nats-Msg-Id: c").contains("10070"))
        harness.disconnect(client)
        harness.kill(try #require(harness.leader("news")))
        #expect(harness.run { harness.leader("news") != nil })
        harness.run(for: .seconds(5))
        for machine in 0..<3 where harness.machines[machine].core == nil { harness.start(machine) }
        #expect(harness.run { harness.isSettled("news") })
        for machine in 0..<3 { harness.cutPower(machine) }
        for machine in 0..<3 { harness.start(machine) }
        #expect(harness.run { harness.isSettled("news") })
        let other = harness.natsClient(place)
        #expect(harness.publish(other, "news.a", "\(last): a").contains("10070"))
        #expect(harness.publish(other, "news.a", "\(last): b").contains("\"seq\":3"))
    }

    @Test func `an id whose chunk has left the memory is read again`() throws {
        let harness = harness()
        let client = harness.natsClient(0)
        #expect(harness.publish(client, "news.a", "Nats-Msg-Id: a").contains("\"seq\":1"))
        let leader = try #require(harness.leader("news"))
        let core = try #require(harness.machines[leader].core)
        let slot = try #require(core.slotOfName[Array("news".utf8)])
        core.groups[slot].topic.tailID.forget()
        core.groups[slot].topic.openID.forget()
        let last = "Nats-Expected-Last-Msg-Id"
        #expect(
            harness.run { harness.publish(client, "news.a", "\(last): a").contains("\"seq\":2") }
        )
    }

    @Test func `of publishers that expect the same one succeeds`() {
        let harness = harness()
        let clients = (0..<3).map { harness.natsClient($0) }
        #expect(harness.publish(clients[0], "news.a", "X: y").contains("\"seq\":1"))
        // The first one makes the leader read which subjects there are.
        _ = harness.publish(clients[0], "news.a", "Nats-Expected-Last-Subject-Sequence: 99")
        harness.run(for: .seconds(1))
        func race(_ header: String, _ sequence: Int) {
            let counts = clients.map(\.messages.count)
            for client in clients { harness.begin(client, "news.a", [header]) }
            #expect(harness.run { zip(clients, counts).allSatisfy { $0.messages.count > $1 } })
            let stored = clients.count { $0.replies.last?.contains("\"seq\":\(sequence)") == true }
            #expect(stored == 1, "\(header): \(clients.map(\.replies.last))")
        }
        race("Nats-Expected-Last-Sequence: 1", 2)
        race("Nats-Expected-Last-Subject-Sequence: 2", 3)
        #expect(harness.publish(clients[1], "news.a", "Nats-Msg-Id: z").contains("\"seq\":4"))
        race("Nats-Expected-Last-Msg-Id: z", 5)
    }

    @Test func `another subject's sequence can be expected`() {
        let harness = harness()
        #expect(harness.publish(node: 0, "news.a", "1") == 1)
        #expect(harness.publish(node: 0, "news.b", "2") == 2)
        let client = harness.natsClient(1)
        let sequence = "Nats-Expected-Last-Subject-Sequence"
        let subject = "Nats-Expected-Last-Subject-Sequence-Subject"
        _ = harness.publish(client, "news.c", "\(sequence): 9")
        harness.run(for: .seconds(1))
        #expect(
            harness.publish(client, "news.c", "\(sequence): 2", "\(subject): news.a").contains(
                "10071"
            )
        )
        #expect(
            harness.publish(client, "news.c", "\(sequence): 1", "\(subject): news.a")
                .contains("\"seq\":3")
        )
        for header in ["\(subject): news.*", "\(subject): news..a"] {
            #expect(harness.publish(client, "news.c", "\(sequence): 1", header).contains("10193"))
        }
        #expect(harness.publish(client, "news.c", "\(subject): news.a").contains("10193"))
    }
}
