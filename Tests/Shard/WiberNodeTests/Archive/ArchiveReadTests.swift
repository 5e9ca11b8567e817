import Testing
import WiberBackup
import WiberBase
import WiberLog
import WiberReplica
import WiberSim
import WiberTopic

@testable import WiberNode
@testable import WiberShardContext

@Suite("Reads from the archive")
struct ArchiveReadTests {
    @Test func `every replica serves history and subscriptions across the boundary`() {
        let topic = TieredTopic(nodes: 3)
        topic.fill()
        topic.expectAll()
        #expect(topic.history(1, from: 137) == Array(137...500))
        let client = topic.harness.connect(to: 2)
        topic.harness.ask(client, "SUB S 1")
        #expect(topic.harness.eventually { client.messages.count == 500 })
        #expect(client.messages.map { UInt64($0.split(separator: " ")[2]) } == Array(1...500))
        #expect(topic.metric("reads_total") > 0 && topic.metric("read_failures_total") == 0)
        #expect(topic.metric("cache_bytes") <= 3 * ArchiveSettings.small.cacheBytes)
    }

    @Test(arguments: [TopicConfiguration.Compression.none, .zstd])
    func `a message is found by sequence, time and subject`(
        compression: TopicConfiguration.Compression
    ) throws {
        let topic = TieredTopic { $0.topics[0].compression = compression }
        let harness = topic.harness
        topic.publish(70)
        #expect(harness.publish(node: 0, "s.rare", "m-71-") == 71)
        let time = try #require(harness.chunks("S", 0).last { $0.header.count > 0 }).lastTime
        harness.fill("s.more", rounds: 70)
        #expect(harness.eventually { topic.localStart(0) > Sequence(71) })
        topic.restart()
        func find(_ query: MessageQuery) -> UInt64? {
            guard case .message(let json) = harness.read(query, at: 0, topic: "S") else {
                return nil
            }
            return String(decoding: json, as: UTF8.self).number(of: "sequence")
        }
        #expect(find(.at(Sequence(17))) == 17)
        #expect(
            find(.since(.zero)) == 1 && find(.since(time)) == 71 && find(.since(time.next)) == 72
        )
        #expect(find(.last(subject: "s.rare")) == 71)
        #expect(find(.next(subject: "s.2", from: Sequence(30))) == 32)
        let direct = DirectClient(harness, on: 0)
        #expect(direct.get(tail: ".s.rare") == "s71=m-71-")
        #expect(direct.get(#"{"seq":5}"#).hasPrefix("s5=m-5-"))
    }

    @Test func `consumers read from the start, with and without a filter`() {
        let topic = TieredTopic()
        topic.fill()
        topic.harness.addConsumer("C")
        topic.harness.addConsumer("F", more: #""filter_subject":"s.1""#)
        let (all, some) = (Worker(topic.harness, on: 0), Worker(topic.harness, on: 0))
        all.pull("500")
        some.pull("167", from: "F")
        #expect(topic.harness.eventually { all.sequences.count + some.sequences.count == 667 })
        #expect(all.sequences == Array(1...500))
        #expect(some.sequences == (1...500).filter { $0 % 3 == 1 })
    }

    @Test func `consumers that take turns in different parts download each page about once`() {
        let (readers, rounds) = (12, 12)
        // The cache has space for each reader's page and index, but not for four pages ahead of each.
        let topic = TieredTopic { options in
            options.archive?.cacheBytes = 40 * (16 << 10)
            options.archive?.pageBytes = 3 << 10
            options.log.segmentSize = 32 << 10
        }
        topic.publish(2_400)
        topic.fill()
        let worker = Worker(topic.harness, on: 0)
        for reader in 0..<readers {
            let start =
                #""deliver_policy":"by_start_sequence","opt_start_seq":\#(1 + reader * 200)"#
            topic.harness.addConsumer("C\(reader)", more: start)
        }
        let before = topic.metric("read_bytes_total")
        for turn in 0..<rounds * readers {
            worker.pull("10", from: "C\(turn % readers)")
            #expect(worker.waitForMessages(10 * (turn + 1)))
        }
        let delivered = UInt64(10 * rounds * readers * 200)
        let downloaded = topic.metric("read_bytes_total") - before
        #expect(
            downloaded > delivered / 2 && downloaded < 2 * delivered,
            "\(downloaded) of \(delivered)"
        )
    }

    @Test func `an idle consumer does not keep segments on the disk`() {
        let topic = TieredTopic()
        topic.harness.addConsumer("C")
        topic.fill()
        topic.fill()
        topic.restart()
        #expect(Worker(topic.harness, on: 0).take(1).count == 1)
    }

    @Test func `a mirror copies the archived messages`() {
        let topic = TieredTopic()
        topic.fill()
        topic.harness.stream("M", #""mirror":{"name":"S"}"#)
        #expect(topic.harness.reaches("M", 500))
        #expect(topic.history(0, of: "M") == Array(1...500))
    }

    @Test func `a backup has all messages, and its restore waits for the uploads`() throws {
        let topic = TieredTopic()
        let harness = topic.harness
        topic.fill()
        topic.command(.remove(topic: "S", Sequence(9)))
        let blocks = harness.backUp("S", at: 0)
        harness.archive.isFailing = true
        #expect(try harness.beginRestore(blocks, as: "copy", at: 0) == .done)
        #expect(harness.importBlock(blocks[1], to: "copy", at: 0) == .done)
        #expect(harness.administer(at: 0, .importBlock(topic: "copy", blocks[2])) != .done)
        harness.archive.isFailing = false
        for block in blocks.dropFirst(2) {
            #expect(harness.importBlock(block, to: "copy", at: 0) == .done)
        }
        // Half of a topic must not look like a whole one.
        #expect(harness.archive.objects.keys.count { $0.hasSuffix(".manifest") } >= 1)
        #expect(
            !harness.archive.objects.keys.contains { $0.contains("copy/") && $0.hasSuffix("st") }
        )
        topic.command(.finishRestore(topic: "copy"))
        #expect(topic.history(0, of: "copy") == (1...500).filter { $0 != 9 })
    }

    @Test(arguments: [false, true])
    func `readers wait or get an error while the archive is down`(hangs: Bool) {
        let topic = TieredTopic()
        let harness = topic.harness
        topic.fill()
        harness.archive.isFailing = !hangs
        harness.holdsArchiveJob = { _, _ in hangs }
        harness.addConsumer("old")
        let (worker, subscriber) = (Worker(harness, on: 0), harness.connect(to: 0))
        worker.pull("3", from: "old")
        harness.ask(subscriber, "SUB S 1")
        let cause = hangs ? "The archive is not responding" : "The archive cannot read"
        #expect(harness.ask(node: 0, "HISTORY S 1 10").joined().hasPrefix("ERR STORAGE \(cause)"))
        guard case .failed(.storage, let text) = harness.read(.at(Sequence(3)), at: 0, topic: "S")
        else {
            Issue.record("The lookup did not fail.")
            return
        }
        #expect(text.hasPrefix(cause))
        let requests = topic.metric("reads_total")
        harness.run(for: .seconds(3))
        #expect(topic.metric("reads_total") - requests <= 30)
        #expect(worker.sequences.isEmpty && subscriber.messages.isEmpty && !subscriber.isClosed)

        (harness.archive.isFailing, harness.holdsArchiveJob) = (false, { _, _ in false })
        #expect(harness.eventually { worker.sequences == [1, 2, 3] })
        #expect(harness.eventually { subscriber.messages.count == 500 })
    }

    @Test func `a reader of the disk does not wait behind a reader of the archive`() {
        let topic = TieredTopic { $0.topics[0].localRetention.maxBytes = 32 << 10 }
        let harness = topic.harness
        topic.fill()
        harness.holdsArchiveJob = { _, _ in true }
        let start = topic.localStart(0).rawValue
        harness.addConsumer("old")
        harness.addConsumer(
            "new",
            more: #""deliver_policy":"by_start_sequence","opt_start_seq":\#(start)"#
        )
        let (old, new) = (Worker(harness, on: 0), Worker(harness, on: 0))
        old.pull("1", from: "old")
        #expect(harness.eventually { topic.metric("reads_pending") > 0 })
        new.pull("1", from: "new")
        #expect(new.waitForMessages(1, within: .milliseconds(200)) && new.sequences == [start])
    }

    @Test func `wrong bytes fail only the readers of their object`() throws {
        let topic = TieredTopic()
        let harness = topic.harness
        topic.fill()
        let (first, second) = (topic.path(topic.ranges[0].name), topic.path(topic.ranges[1].name))
        let intact = try #require(harness.archive.objects[first])
        var flipped = intact
        flipped[200] ^= 1
        for bytes in [flipped, intact.dropLast(), harness.archive.objects[second], nil] {
            harness.archive.objects[first] = bytes
            let reply = harness.ask(node: 0, "HISTORY S 1 10").joined()
            let cause = bytes == nil ? "has no object" : "is corrupt"
            #expect(reply.hasPrefix("ERR STORAGE") && reply.contains(cause), "\(reply.prefix(200))")
            topic.restart()
        }
        let next = topic.ranges[1].sequences.lowerBound.rawValue
        #expect(topic.history(0, from: next) == Array(next...500))
        harness.archive.objects[first] = intact
        topic.expectAll()
    }

    @Test func `the archive stands in for a corrupt segment that no replica can repair`() {
        let topic = TieredTopic { $0.topics[0].localRetention.maxBytes = 1 << 20 }
        topic.publish(300)
        #expect(topic.harness.eventually { topic.isTidy })
        topic.harness.flip(topic.harness.segments("S", 0).sorted()[1], bit: 8 * 1_000, on: 0)
        topic.expectAll()
        #expect(topic.harness.counter("damage_found", 0) > 0)
    }
}
