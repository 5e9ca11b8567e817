import Testing
import WiberBackup
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberReplica
import WiberShardContext

@testable import WiberBroker
@testable import WiberNode

@Suite("A promotion makes the topics agree")
struct ReconciliationTests {
    private let sites = LaggingStandby()
    private var harness: NodeHarness { sites.harness }

    private func followMessagesOnly() {
        sites.follow()
        sites.passesOutlines = false
    }

    @Test(arguments: [#""sources":[{"name":"O"}]"#, #""mirror":{"name":"O"}"#])
    func `a copy stays behind its origin, and continues without a repeat`(settings: String) {
        sites.add("O")
        harness.tenantStream(sites.primary, "C", settings)
        sites.publish("O.a")
        followMessagesOnly()
        sites.publish("O.a")
        sites.stalled = "O"
        sites.publish("O.a")
        harness.run(for: .seconds(5))
        #expect(sites.count("C") == 2 && harness.messageCount("A/C") == 3)
        sites.promote()
        #expect(sites.count("C") == 2)
        harness.tenantRequest(sites.standby, "O.a", "new")
        #expect(harness.run { sites.count("C") == 3 })
    }

    @Test(arguments: ["", "T", "DELAYED_T"])
    func `a delayed message arrives once, whichever topic is behind`(stalled: String) {
        sites.add("T")
        sites.publish("T.a", header: "Wiber-Delay: 5s")
        followMessagesOnly()
        sites.stalled = stalled
        harness.run(for: .seconds(3))
        #expect(harness.messageCount("A/T") == 1)
        sites.promote()
        #expect(sites.count("T") == 1 && sites.count("DELAYED_T") == 0)
    }

    @Test func `a promotion in the middle of an outline keeps no acknowledged message`() throws {
        let settings = #""durable_name":"c","ack_policy":"explicit","ack_wait":3600000000000"#
        sites.add("W", #""retention":"workqueue""#)
        sites.publish(
            "$JS.API.CONSUMER.CREATE.W.c",
            #"{"stream_name":"W","config":{\#(settings)}}"#
        )
        followMessagesOnly()
        for sequence in 1...3 {
            sites.publish("W.a")
            harness.run(for: .seconds(1))
            harness.tenantRequest(sites.primary, "$JS.API.CONSUMER.MSG.NEXT.W.c", "1")
            // The first message stays, so that no purge covers the others.
            if sequence > 1 { sites.publish(sites.primary.lastReplySubject, "+ACK") }
        }
        #expect(sites.count("W") == 3 && harness.messageCount("A/W") == 1)
        // After a restart, the standby has to read the messages in order to delete them.
        harness.kill(0)
        harness.start(0)
        #expect(harness.becomesReady(0))
        sites.connect()
        harness.run(for: .seconds(8))
        let core = try #require(harness.machines[0].core)
        let slot = try #require(core.replicas.groups.slot(named: Array("W".utf8), in: .tenant("B")))
        let log = core.broker.consumerLog
        harness.slowReads = .seconds(1)
        sites.passesOutlines = true
        #expect(harness.run { log.consumers(slot)?.all.first?.progress.cursor == Sequence(4) })
        try sites.forcePromotion()
        #expect(sites.count("W") == 1)
    }

    @Test(arguments: [false, true])
    func `a standby misses a deleted topic while it waits for its primary`(restarts: Bool) throws {
        func completeUntil() throws -> Timestamp? {
            let reply = harness.tenantRequest(harness.tenant("B"), "$JS.API.STREAM.INFO.$STANDBY")
            let json = Array(reply.utf8.drop { $0 != UInt8(ascii: "{") })
            let status: StandbyStatus = try #require(try StandbyStatus.field.decode(json))
            return status.completeUntil
        }
        sites.add("T")
        followMessagesOnly()
        harness.run(for: .seconds(1))
        #expect(try completeUntil() != nil)
        harness.send(sites.standby, Array("PUB $JS.API.STREAM.DELETE.T _INBOX.x 0\r\n\r\n".utf8))
        #expect(harness.run { sites.count("T") == nil })
        if restarts {
            harness.kill(0)
            harness.start(0)
            #expect(harness.becomesReady(0))
            sites.connect()
            harness.run(for: .seconds(2))
        }
        #expect(try completeUntil() == nil)
    }

    @Test func `a replacement deletes a delayed message, but a forged ID does not`() {
        sites.add("T")
        for _ in 1...2 { sites.publish("T.a", header: "Wiber-Delay: 1h") }
        followMessagesOnly()
        sites.publish("T.a", header: "Wiber-Delay-Id: 1")
        sites.publish("T.a", header: "Wiber-Delay: 2h\r\nWiber-Replaces: 2")
        #expect(sites.count("DELAYED_T") == 3)
        sites.promote()
        #expect(sites.count("DELAYED_T") == 2)
    }

    @Test(arguments: ["limits", "workqueue"])
    func `a dead letter beyond the cursor is finished, and its neighbors are not`(retention: String)
    {
        sites.add("DEAD")
        sites.add("J", #""retention":"\#(retention)""#)
        let settings =
            #""durable_name":"c","ack_policy":"explicit","metadata":{"wiber.dlq":"DEAD"}"#
        harness.tenantRequest(
            sites.primary,
            "$JS.API.CONSUMER.CREATE.J.c",
            #"{"stream_name":"J","config":{\#(settings)}}"#
        )
        for number in 1...3 { sites.publish("J.a", "job\(number)") }
        followMessagesOnly()
        let pull = "$JS.API.CONSUMER.MSG.NEXT.J.c"
        harness.tenantRequest(sites.primary, pull, "2")
        harness.tenantRequest(sites.primary, sites.primary.lastReplySubject, "+TERM")
        #expect(harness.run { sites.count("DEAD") == 1 })
        sites.promote()
        #expect(harness.tenantRequest(sites.standby, pull, "3") == "job1\njob3")
    }

    @Test(arguments: [1, 2_000])
    func `a rollup and the end of a schedule take effect`(otherCount: Int) {
        sites.add("T", #""allow_rollup_hdrs":true,"allow_msg_schedules":true"#)
        sites.publish("T.key")
        harness.say(
            sites.primary,
            String(repeating: "PUB T.other 0\r\n\r\n", count: otherCount) + "PING"
        )
        followMessagesOnly()
        sites.publish("T.key", header: "Nats-Rollup: sub")
        sites.publish(
            "T.plan",
            header: "Nats-Schedule: @at 2100-01-01T00:00:00Z\r\nNats-Schedule-Target: T.run"
        )
        sites.publish("T.run", header: "Nats-Scheduler: T.plan\r\nNats-Schedule-Next: purge")
        #expect(sites.count("T") == UInt64(otherCount + 4))
        sites.promote()
        #expect(sites.count("T") == UInt64(otherCount + 2))
    }

    @Test func `a repeating schedule does not repeat its last run`() {
        sites.add("T", #""allow_rollup_hdrs":true,"allow_msg_schedules":true"#)
        sites.publish("T.plan", header: "Nats-Schedule: @every 10s\r\nNats-Schedule-Target: T.run")
        sites.follow()
        #expect(harness.run { sites.count("T") == 2 })
        sites.promote()
        #expect(sites.count("T") == 2)
    }

    @Test(arguments: [(2, 0), (3, 3)] as [(Int, UInt64)])
    func `an atomic batch stays only if it is complete`(arrived: Int, kept: UInt64) {
        var topic = ForgedTopic()
        topic.settings.stream.allowsAtomicBatches = true
        let outline = topic.outline.encoded
        for number in 1...arrived {
            let commit = number == 3 ? "Nats-Batch-Commit: 1\r\n" : ""
            topic.add(
                headers:
                    "NATS/1.0\r\nNats-Batch-Id: b\r\nNats-Batch-Sequence: \(number)\r\n\(commit)\r\n"
            )
        }
        let part = Array(topic.blocks(withConsumers: false).joined())
        harness.follow {
            NodeHarness.nameList(["t"])
        } export: {
            $0.isOutline ? outline : $0.from == 1 ? part : nil
        }
        #expect(sites.count("t") == UInt64(arrived))
        sites.promote()
        #expect(sites.count("t") == kept)
    }

    @Test func `the erasure of a deleted message reaches the standby after a restart`() {
        var erasures: UInt64 { harness.machines[0].core?.metric("wiber_erasures_total") ?? 0 }
        sites.add("T")
        for _ in 1...3 { sites.publish("T.a") }
        sites.follow()
        sites.publish("$JS.API.STREAM.MSG.DELETE.T", #"{"seq":2,"no_erase":true}"#)
        #expect(harness.run { sites.count("T") == 2 })
        sites.passesOutlines = false
        #expect(harness.administer(.erase(topic: "T", Sequence(2)), in: "A") == .done)
        harness.kill(0)
        harness.start(0)
        #expect(harness.becomesReady(0))
        sites.connect()
        harness.run(for: .seconds(8))
        let before = erasures
        sites.passesOutlines = true
        #expect(harness.run { erasures > before })
        harness.run(for: .seconds(5))
        #expect(erasures == before + 1)
    }

    @Test(arguments: [0, 1, 128, 129, 200] as [UInt64])
    func `a standby gets a range only if it has missed too many erasures`(missed: UInt64) {
        var primary = CopyPositions()
        var standby = ErasureList(primary)
        for number in 1...200 as ClosedRange<UInt64> {
            for (key, position) in ErasureList(primary).changes(
                erasing: Sequence(number),
                at: Timestamp(1)
            ) {
                primary[key] = position
            }
            if number == 200 - missed { standby = ErasureList(primary) }
        }
        let ranges = standby.missing(from: ErasureList(primary))
        #expect(
            ranges.count == min(missed, 129) && primary.count == 129 && primary.originKeys.isEmpty
        )
        for number in 201 - missed..<201 {
            #expect(ranges.contains { $0.contains(Sequence(number)) })
        }
    }
}
