import Testing
import WiberAuth
import WiberBackup
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberMeta
import WiberShardContext

@testable import WiberNode

@Suite("A promotion does not confuse the sequences of two histories")
struct ReusedSequenceTests {
    @Test(arguments: [false, true])
    func `an acknowledgement from the old primary counts only for a shared message`(
        isStoredLater: Bool
    ) {
        let sites = LaggingStandby()
        let harness = sites.harness
        func pull(_ client: TestClient) -> String {
            harness.tenantRequest(client, "$JS.API.CONSUMER.MSG.NEXT.J.c", "1")
            return client.lastReplySubject
        }
        sites.add("J", #""retention":"workqueue""#)
        harness.tenantRequest(
            sites.primary,
            "$JS.API.CONSUMER.CREATE.J.c",
            #"{"stream_name":"J","config":{"durable_name":"c","ack_policy":"explicit"}}"#
        )
        sites.publish("J.a", "shared")
        let shared = pull(sites.primary)
        sites.follow()
        sites.stalled = "J"
        if !isStoredLater { sites.publish("J.a", "lost") }
        sites.promote()
        if isStoredLater { sites.publish("J.a", "lost") }
        harness.tenantRequest(sites.standby, shared)
        #expect(harness.run { sites.count("J") == 0 })

        harness.tenantRequest(sites.standby, "J.a", "new")
        let own = pull(sites.standby)
        let foreign = pull(sites.primary)
        #expect(foreign.hasPrefix("$JS.ACK.J.c.1.2."))
        harness.tenantRequest(sites.standby, foreign)
        #expect(sites.count("J") == 1)
        harness.tenantRequest(sites.standby, own)
        #expect(harness.run { sites.count("J") == 0 })
    }

    @Test(arguments: [false, true])
    func `a new leader compares an acknowledgement with its message`(isRecovered: Bool) throws {
        let sites = LaggingStandby()
        let harness = sites.harness
        sites.add("J", #""retention":"workqueue""#)
        sites.publish(
            "$JS.API.CONSUMER.CREATE.J.c",
            #"{"stream_name":"J","config":{"durable_name":"c","ack_policy":"explicit"}}"#
        )
        sites.follow()
        sites.promote()
        let acks = [sites.standby, sites.primary].map { client in
            harness.tenantRequest(client, "J.a", "job")
            harness.tenantRequest(client, "$JS.API.CONSUMER.MSG.NEXT.J.c", "1")
            return client.lastReplySubject
        }
        #expect(acks.allSatisfy { $0.hasPrefix("$JS.ACK.J.c.1.1.") })
        harness.run(for: .seconds(2))
        if isRecovered { try harness.recover(0) } else { harness.kill(0) }
        harness.start(0)
        #expect(harness.becomesReady(0))
        harness.reloadTenants { _ in }
        harness.run(for: .seconds(2))

        let worker = harness.tenant("B")
        harness.tenantRequest(worker, acks[1])
        harness.run(for: .seconds(1))
        #expect(sites.count("J") == 1)
        harness.tenantRequest(worker, acks[0])
        #expect(harness.run { sites.count("J") == 0 })
    }

    @Test func `a restored topic ignores the acknowledgement of another message`() throws {
        let harness = NodeHarness.tenants(nodes: 1)
        var topic = ForgedTopic()
        topic.add()
        #expect(try harness.bringIn(topic, by: .restore) == "")
        let worker = harness.tenant("B")
        harness.tenantRequest(
            worker,
            "$JS.API.CONSUMER.CREATE.t.c",
            #"{"stream_name":"t","config":{"durable_name":"c","ack_policy":"explicit"}}"#
        )
        harness.tenantRequest(worker, "$JS.API.CONSUMER.MSG.NEXT.t.c", "1")
        let own = worker.lastReplySubject
        for (ack, count) in [("$JS.ACK.t.c.1.1.1.1767225600000000009.0", 1), (own, 0)] {
            harness.tenantRequest(worker, ack)
            let info = harness.tenantRequest(worker, "$JS.API.CONSUMER.INFO.t.c")
            #expect(info.contains(#""num_ack_pending":\#(count)"#))
        }
    }

    /// The topic `t`, which has passed eight messages of a delay queue.
    private func target(ofQueueFrom created: Timestamp) -> ForgedTopic {
        var topic = ForgedTopic()
        topic.settings.stream.hasDelayQueue = true
        topic.consumers.positions[DelayQueue.origin(for: "t").key] = CopyPosition(
            origin: created,
            next: Sequence(9),
            lastTime: Timestamp(1_767_225_600_000_000_100)
        )
        return topic
    }

    @Test func `a position in another delay queue skips no due message`() {
        let sites = LaggingStandby()
        let topic = target(ofQueueFrom: Timestamp(3))
        var queue = ForgedTopic()
        queue.settings = DelayQueue.configuration(for: topic.settings)
        queue.add("due.t.a")
        var names: [String] = []
        var asked = topic
        sites.harness.follow {
            NodeHarness.nameList(names)
        } export: { query in
            if query.isOutline { return asked.outline.encoded }
            return query.from < asked.next.rawValue
                ? Array(asked.blocks(withConsumers: false).joined()) : nil
        }
        let answer = sites.harness.onRemote
        sites.harness.onRemote = { channel, operation in
            if case .publish(let request) = operation {
                asked = request.subject.hasSuffix("DELAYED_t") ? queue : topic
            }
            answer?(channel, operation)
        }
        names = ["DELAYED_t", "t"]
        sites.harness.run(for: .seconds(4))
        #expect(sites.count("DELAYED_t") == 1)
        sites.promote()
        #expect(sites.count("t") == 1)
    }

    @Test func `a position in a missing delay queue does not count for the next one`() throws {
        let harness = NodeHarness.tenants(nodes: 1)
        try harness.bringIn(target(ofQueueFrom: .zero), by: .standby)
        harness.run(for: .seconds(1))
        harness.tenantRequest(harness.tenant("B"), "t.a", "x", header: "Wiber-Delay: 1s")
        #expect(harness.run { harness.messageCount("B/t") == 1 })
    }

    @Test(arguments: [true, false])
    func `only a failover repeats an open MQTT delivery with QoS 2`(isLossless: Bool) {
        let sites = LaggingStandby(.tenantsWithAllPorts { _ in })
        let harness = sites.harness
        // A session belongs to its user, whom both clusters must have.
        func moveUser(to account: String) {
            var policy = AccessPolicy(
                users: [
                    User(name: "meter", proof: .password(Secret("pw")), account: .tenant(account))
                ]
                    + ["A", "B"].map {
                        User(name: $0, proof: .password(Secret("pw")), account: .tenant($0))
                    }
            )
            policy.accounts = AccountTable(
                ["A", "B", "C"].map { Account(.tenant($0), hasJetStream: true) }
            )
            harness.handle(0, .accessReloaded(policy))
            harness.run(for: .milliseconds(100))
        }
        moveUser(to: "A")
        let device = Device("d", harness)
        device.user = "meter"
        device.connect(to: 0).subscribe("a", 2)
        device.ignored = [3]
        device.publish("a", "once", qos: 2)
        #expect(harness.run { device.payloads == ["once"] })
        device.disconnect()
        sites.follow()
        sites.promote(isLossless: isLossless)

        moveUser(to: "B")
        device.ignored = []
        device.connect(to: 0).publish("a", "next", qos: 2)
        #expect(harness.run { device.payloads.last == "next" })
        #expect(device.payloads == (isLossless ? ["once", "next"] : ["once", "once", "next"]))
    }

    @Test(arguments: [false, true])
    func `a source in another account continues by sequence`(isOriginFirst: Bool) throws {
        let sites = LaggingStandby()
        let harness = sites.harness
        sites.add("O")
        for _ in 1...3 { sites.publish("O.a") }
        sites.follow()
        if isOriginFirst { sites.promote() }
        harness.reloadTenants {
            $0.share(.service, "$JS.API.>", from: "B", to: "C", as: "B.API.>")
            $0.share(.stream, "feed.>", from: "B", to: "C")
        }

        // The promotion of account C finds its last copy, but not the time of the original.
        let state = try #require(harness.machines[0].core).meta
        let original = try #require(state.topics(of: .tenant("A")).first)
        var origin = TopicConfiguration.Origin(name: "O")
        origin.importPrefix = "B.API"
        origin.deliverPrefix = "feed"
        var copy = ForgedTopic()
        copy.settings.stream.copying.sources = [origin]
        copy.consumers.positions[origin.key] = CopyPosition(
            origin: original.created,
            next: Sequence(3),
            lastTime: Timestamp(1)
        )
        let blocks = copy.blocks(withConsumers: true)
        var commands: [AdminCommand] = [
            .createTopic(try NodeHarness.topic(blocks).restored(as: "t"))
        ]
        commands += blocks.dropFirst().map { .importBlock(topic: "t", $0) }
        for command in commands + [.finishRestore(topic: "t")] {
            #expect(harness.administer(command, in: "C") == .done)
        }
        harness.run(for: .seconds(2))
        #expect(harness.messageCount("C/t") == (isOriginFirst ? 1 : 0))
        if !isOriginFirst { sites.promote() }
        harness.tenantRequest(sites.standby, "O.a", "new")
        harness.run(for: .seconds(6))
        #expect(harness.messageCount("C/t") == 2)
    }
}
