import Testing
import WiberAuth
import WiberBackup
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberShardContext

@testable import WiberNode

@Suite("Imported data is checked like a publish")
struct ImportValidationTests {
    private let harness = NodeHarness.tenants(nodes: 1) {
        $0["B"]?.jetStream?.all.diskBytes = 16 << 20
        $0["B"]?.jetStream?.all.consumers = 2
        $0["B"]?.jetStream?.all.ackPending = 100
    }

    private func pull(_ count: Int) -> String {
        let client = harness.tenant("B")
        harness.tenantRequest(
            client,
            "$JS.API.CONSUMER.CREATE.t.c",
            #"{"stream_name":"t","config":{"durable_name":"c","ack_policy":"explicit"}}"#
        )
        return harness.tenantRequest(client, "$JS.API.CONSUMER.MSG.NEXT.t.c", "\(count)")
    }

    @Test(arguments: ForgedTopic.Way.allCases, [1 << 53 - 9, 1 << 62 - 2] as [UInt64])
    func `a forged Lamport value does not reach the node's clock`(
        way: ForgedTopic.Way,
        value: UInt64
    ) throws {
        var topic = ForgedTopic()
        topic.add(lamport: 70_000)
        topic.add(lamport: value)
        try harness.bringIn(topic, by: way)
        #expect(harness.messageCount("B/t") == 2)
        #expect((70_002..<80_000).contains(harness.machines[0].core?.shard.clock.nextLamport ?? 0))
    }

    @Test(arguments: ForgedTopic.Way.allCases, 0..<6)
    func `a message that no publish could store is refused`(way: ForgedTopic.Way, fault: Int) throws
    {
        var topic = ForgedTopic()
        switch fault {
        case 0: topic.add("t.a 1 0\r\n\r\nPING")
        case 1: topic.add("")
        case 2: topic.add("t." + String(repeating: "a", count: 60_000))
        case 3: topic.add(headers: "NATS/1.0\r\n" + String(repeating: "a:b\r\n", count: 60_000))
        case 4: topic.add(headers: "NATS/1.0409\r\n\r\n")
        default: topic.add(flags: 128)
        }
        #expect(try harness.bringIn(topic, by: way).contains("is invalid"))
        #expect(harness.messageCount("B/t") == 0)
    }

    @Test(arguments: ForgedTopic.Way.allCases, 0..<8)
    func `a job that no publish and no move could store is refused`(
        way: ForgedTopic.Way,
        fault: Int
    ) throws {
        var topic = ForgedTopic()
        topic.settings = try QueuePlan("t", ["key": "subject:2", "replicas": "1"]).topic
        switch fault {
        case 0: topic.addJob("$JOB.dead.a", own: "t.a")
        case 1: topic.addJob("t.a", origin: 1)
        case 2: topic.addJob("t.a", origin: 9)
        case 3: topic.addJob("$JOB.other.a", own: "t.a")
        case 4: topic.addJob("$JOB.dead.a")
        case 5: topic.addJob("$JOB.dead.a", own: "t.b")
        case 6: topic.addJob("$JOB.dead.dead", own: "$JOB.dead")
        default: topic.addJob("$JOB.delayed.a", own: "t.a")
        }
        // The first case shows that the others are refused for their faults.
        let result = try harness.bringIn(topic, by: way)
        #expect(result.contains("is invalid") == (fault > 0), "\(result)")
        #expect(harness.messageCount("B/t") == (fault > 0 ? 0 : 1))
    }

    @Test(arguments: ForgedTopic.Way.allCases)
    func `a stored status becomes an ordinary header`(way: ForgedTopic.Way) throws {
        var topic = ForgedTopic()
        topic.add(headers: "NATS/1.0 409 Consumer Deleted\r\nA: b\r\n\r\n")
        try harness.bringIn(topic, by: way)
        #expect(pull(1).contains("NATS/1.0\n_: Consumer Deleted\nA: b"))
    }

    @Test(arguments: ForgedTopic.Way.allCases, 0..<6)
    func `settings that no creation would accept are refused`(
        way: ForgedTopic.Way,
        fault: Int
    ) throws {
        var topic = ForgedTopic()
        var origin = TopicConfiguration.Origin(name: "o")
        origin.importPrefix = "a 1 0\r\n\r\nPUB b"
        switch fault {
        case 0: topic.settings.subjects = ["a b"]
        case 1: topic.settings.stream.copying.sources = [origin]
        case 2: topic.settings.stream.copying.sources = [.init(name: "a\r\nb")]
        case 3: topic.settings.timeToLiveDefault = 1 << 63
        case 4: topic.settings.retention.maxPerSubject = 0
        default: topic.settings.stream.isDelayQueue = true
        }
        #expect(try harness.bringIn(topic, by: way).contains("Invalid settings for topic t"))
        #expect(harness.messageCount("B/t") == nil)
    }

    @Test(arguments: ForgedTopic.Way.allCases)
    func `a forged former name is never delivered`(way: ForgedTopic.Way) throws {
        var topic = ForgedTopic()
        topic.settings.ownSubject = "t.a 0 0\r\n\r\nforged"
        topic.add(nil)
        try harness.bringIn(topic, by: way)
        #expect(!pull(1).contains("forged"))
    }

    @Test(arguments: ForgedTopic.Way.allCases)
    func `settings that came to conflict after the creation are still imported`(
        way: ForgedTopic.Way
    ) throws {
        var topic = ForgedTopic()
        topic.settings.subjects = (0..<200).map { "t.\($0)" }
        topic.settings.stream.isSealed = true
        topic.settings.stream.deniesPurge = true
        topic.settings.stream.deleteMarkerTimeToLive = 1_000_000_000
        topic.add()
        try harness.bringIn(topic, by: way)
        #expect(harness.messageCount("B/t") == 1)
    }

    @Test(arguments: [false, true])
    func `a promoted standby keeps its next message, and gives it the first sequence`(
        hasEarlier: Bool
    ) throws {
        var topic = ForgedTopic()
        topic.settings.stream.firstSequence = 7
        if hasEarlier { topic.add() }
        try harness.bringIn(topic, by: .standby)
        #expect(harness.tenantRequest(harness.tenant("B"), "t.a", "kept").number(of: "seq") == 7)
        #expect(pull(1).contains("kept") && harness.messageCount("B/t") == 1)
    }

    @Test func `an imported schedule does not write to an invalid subject`() throws {
        var topic = ForgedTopic()
        topic.settings.stream.allowsSchedules = true
        topic.settings.allowsRollup = true
        topic.add(
            headers: "NATS/1.0\r\nNats-Schedule: @every 1s\r\nNats-Schedule-Target: t.b 0\r\n\r\n",
            isTimer: true
        )
        #expect(try harness.bringIn(topic, by: .restore) == "")
        harness.run(for: .seconds(5))
        #expect(harness.messageCount("B/t") == 0)
    }

    @Test(arguments: ForgedTopic.Way.allCases)
    func `the account's limit on consumers applies`(way: ForgedTopic.Way) throws {
        var topic = ForgedTopic()
        for name: ByteString in ["a", "b", "c"] { topic.addConsumer(name) }
        #expect(try harness.bringIn(topic, by: way).contains("max_consumers. Raise it to 3"))
    }

    @Test(arguments: ForgedTopic.Way.allCases, [true, false])
    func `only the consumer of a copy may exceed max_ack_pending`(
        way: ForgedTopic.Way,
        servesCopy: Bool
    ) throws {
        var topic = ForgedTopic()
        topic.addConsumer("c") {
            $0.ackPolicy = .explicit
            $0.ackPendingMax = 1_000
            if servesCopy { $0.metadata[ConsumerConfiguration.copyKey] = "other" }
        }
        #expect(try harness.bringIn(topic, by: way).contains("Raise it to 1000") != servesCopy)
    }

    @Test func `the consumers of all of an account's topics count for its share of memory`() throws
    {
        var options = NodeHarness.Options()
        options.nodes = 1
        options.memory.consumers = 256 << 10
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        harness.reloadTenants { _ in }
        var topic = ForgedTopic()
        for number in 0..<25 {
            topic.addConsumer("c\(number)") {
                $0.description = ByteString(String(repeating: "x", count: 4_000))
            }
        }
        #expect(try harness.bringIn(topic, by: .restore) == "")
        topic.settings = TopicConfiguration(name: "u", replicas: 1)
        #expect(try harness.bringIn(topic, by: .restore).contains("consumer_memory"))
    }

    /// A node on which `B` may store 4,000 bytes, and a topic with consumers of that size each.
    private func smallAccount(consumers count: Int) -> (NodeHarness, ForgedTopic) {
        var options = NodeHarness.Options()
        options.nodes = 1
        options.cleanup.reclaimBytesMin = 1 << 10
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        harness.reloadTenants { $0["B"]?.jetStream?.all.diskBytes = 4_000 }
        var topic = ForgedTopic()
        for number in 0..<count {
            topic.addConsumer("c\(number)") {
                $0.description = ByteString(String(repeating: "x", count: 4_000))
            }
        }
        return (harness, topic)
    }

    @Test func `imported consumers count for the account's storage`() throws {
        let (harness, first) = smallAccount(consumers: 7)
        try harness.bringIn(first, by: .restore)
        harness.run(for: .seconds(2))
        var topic = first
        topic.settings = TopicConfiguration(name: "u", replicas: 1)
        #expect(try harness.bringIn(topic, by: .restore).contains("limit on storage"))
    }

    @Test func `a restore cannot fill the disk by repeating a block`() throws {
        let (harness, topic) = smallAccount(consumers: 1)
        let blocks = topic.blocks(withConsumers: true)
        let settings = try NodeHarness.topic(blocks).restored(as: "t")
        #expect(harness.administer(.createTopic(settings), in: "B")?.refusal == nil)
        var refusal: String?
        for _ in 0..<60 where refusal == nil {
            refusal = harness.administer(.importBlock(topic: "t", blocks[1]), in: "B")?.refusal
            harness.run(for: .milliseconds(50))
        }
        #expect(refusal?.contains("limit on storage") == true)
    }

    @Test func `small messages between large gaps count with their gaps`() throws {
        var topic = ForgedTopic()
        for number in UInt64(1)...400 { topic.add(at: number << 32) }
        #expect(try harness.bringIn(topic, by: .restore).contains("limit on storage"))
    }

    @Test
    func `a topic that grows beyond the highest first sequence can be backed up and restored`()
        throws
    {
        let harness = NodeHarness.stream(
            #""first_seq":\#(TopicConfiguration.Stream.firstSequenceMax)"#
        )
        harness.store(letters: "abc")
        try harness.restore(harness.backUp("S", at: 0), as: "copy", at: 0)
        #expect(harness.messageCount("copy") == 3)
    }
}
