import TestDisk
import Testing
import WiberBase
import WiberLog
import WiberTopic

@testable import WiberNode
@testable import WiberShardContext

@Suite("Large messages in topics")
struct LargeStorageTests {
    private let payload = LargePayload()

    @Test func `max_payload and max_msg_size are exact`() {
        let harness = NodeHarness.large(nodes: 1, #""max_msg_size":5242880"#)
        #expect(harness.store(payload, at: 0).number(of: "seq") == 1)
        #expect(harness.store(LargePayload(mebibytes: 8), at: 0).contains(#""err_code":10054"#))
        let client = harness.natsClient(0)
        harness.send(client, Array("PUB s.a 8388609\r\n".utf8))
        #expect(harness.run { client.isClosed })
        #expect(client.notices.first?.number(of: "max_payload") == 8 << 20)
        #expect(client.replies.last == "-ERR 'Maximum Payload Violation'")
    }

    @Test func `a JetStream request stays limited to the default`() {
        let harness = NodeHarness.large(nodes: 1)
        #expect(
            harness.store(payload, at: 0, subject: "$JS.API.STREAM.CREATE.T").contains(
                "at most 1 MiB"
            )
        )
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `an acknowledged message survives a power cut`(seed: UInt64) {
        let harness = NodeHarness.large(nodes: 1) { $0.seed = seed }
        #expect(harness.store(payload, at: 0).number(of: "seq") == 1)
        harness.cutPower(0)
        harness.lowerMaxPayload()
        #expect(harness.largePayloads("S", 0) == [payload.checksum])
    }

    @Test func `every reader gets the message after max_payload is lowered`() throws {
        let harness = NodeHarness.large(#""allow_direct":true"#)
        harness.store(payload, at: 0)
        harness.lowerMaxPayload()
        let follower = try harness.roles().follower
        harness.addConsumer()
        let worker = Worker(harness, on: follower)
        worker.pull("1")
        #expect(worker.waitForMessages(1))
        worker.send(worker.request("$JS.API.DIRECT.GET.S", #"{"seq":1}"#))
        harness.run(for: .seconds(1))
        #expect(payload.count(in: worker.client) == 2)
        let encodedLength = payload.bytes.count / 3 * 4
        worker.send(worker.request("$JS.API.STREAM.MSG.GET.S", #"{"seq":1}"#))
        harness.run(for: .seconds(1))
        #expect(worker.client.replies.last?.utf8.count ?? 0 > encodedLength)
        #expect(
            harness.streams("MSG.GET.S", #"{"seq":1}"#, at: follower).utf8.count > encodedLength
        )
    }

    @Test func `a text client publishes and reads through a node without a replica`() throws {
        let harness = NodeHarness.large()
        harness.stream("one", #""num_replicas":1"#)
        let away = (try #require(harness.leader("one")) + 1) % 3
        let (subscriber, publisher) = (harness.connect(to: away), harness.connect(to: away))
        harness.ask(subscriber, "SUB one 1")
        let line = Array("PUB one ".utf8) + payload.bytes + [13, 10]
        for start in stride(from: 0, to: line.count, by: 1 << 20) {
            harness.send(publisher, Array(line[start...].prefix(1 << 20)))
        }
        #expect(harness.run { subscriber.messages.count == 1 })
        #expect(publisher.replies == ["OK 1"] && !harness.isPaused(publisher))
        let text = Array((subscriber.messages.first ?? "").utf8).suffix(payload.bytes.count)
        #expect(CRC32C.checksum(Array(text)) == payload.checksum)
    }

    @Test func `mirrors, sources, republishing and dead letters copy the message`() throws {
        let harness = NodeHarness.large(#""republish":{"src":"s.a","dest":"r.a"}"#) {
            $0.limits.outboxBytes = 4 << 20
        }
        harness.stream("R", #""subjects":["r.a"],"num_replicas":1"#)
        let (leader, follower, _) = try harness.roles()
        harness.handle(leader, .limitsReloaded(ClientLimits()))
        harness.store(payload, at: follower)
        #expect(harness.reaches("R", 1))
        harness.lowerMaxPayload()
        harness.stream("M", #""mirror":{"name":"S"},"num_replicas":1"#)
        harness.stream("O", #""sources":[{"name":"S"}],"num_replicas":1"#)
        harness.stream("D", #""num_replicas":1"#)
        harness.addConsumer(more: #""metadata":{"wiber.dlq":"D"}"#)
        let worker = Worker(harness, on: 0)
        worker.pull("1")
        #expect(worker.waitForMessages(1))
        worker.send("PUB \(worker.ackSubjects.first ?? "") 5\r\n+TERM\r\n")
        for topic in ["R", "M", "O", "D"] {
            #expect(harness.reaches(topic, 1))
            #expect(
                harness.largePayloads(topic, try #require(harness.leader(topic))) == [
                    payload.checksum
                ]
            )
        }
    }

    @Test func `a backup with large messages is restored through any node`() throws {
        let harness = NodeHarness.large()
        harness.store(letters: "a")
        harness.store(payload, at: 0)
        harness.store(letters: "b")
        harness.lowerMaxPayload()
        let blocks = harness.backUp("S", at: 0)
        #expect(try harness.beginRestore(blocks, as: "copy", at: 0) == .done)
        #expect(harness.run { harness.isSettled("copy") })
        let follower = (try #require(harness.leader("copy")) + 1) % 3
        for block in blocks.dropFirst() {
            #expect(harness.importBlock(block, to: "copy", at: follower) == .done)
        }
        #expect(harness.administer(at: 0, .finishRestore(topic: "copy")) == .done)
        #expect(harness.kept("copy").map(\.subject) == ["s.a", "s.a", "s.b"])
        #expect(harness.largePayloads("copy", follower) == [payload.checksum])
    }

    @Test func `only two backups hold a large block at a time`() throws {
        let harness = NodeHarness.large(nodes: 1)
        harness.store(payload, at: 0)
        let sessions = (0..<3).compactMap { _ in harness.beginBackup("S", at: 0)?.session }
        for session in sessions { harness.administer(at: 0, .readBackup(session)) }
        #expect(largeBlocks(harness) == 2)
        harness.administer(at: 0, .endBackup(sessions[0]))
        #expect(harness.run { largeBlocks(harness) == 3 })
    }

    private func largeBlocks(_ harness: NodeHarness) -> Int {
        harness.machines[0].outcomes.count {
            guard case .block(_, let bytes, _) = $0 else { return false }
            return bytes.count > payload.bytes.count
        }
    }

    @Test func `a large message is read from the archive`() throws {
        var topic = TopicConfiguration(name: "news", replicas: 1)
        topic.localRetention.maxBytes = 0
        let harness = NodeHarness.large(nodes: 1) { ($0.topics, $0.archive) = ([topic], .small) }
        harness.store(payload, at: 0, subject: "news")
        harness.fill("news")
        #expect(harness.eventually { harness.messages("news", 0).first?.sequence != 1 })
        #expect(harness.message(.at(Sequence(1)), at: 0).utf8.count > payload.bytes.count / 3 * 4)
    }

    @Test func `compression takes a large message in several flushes`() throws {
        let harness = NodeHarness.large(nodes: 1, #""compression":"s2""#) {
            $0.log.blockLength = 128 << 10
        }
        // Only a segment with a synced successor is compressed.
        for _ in 0..<3 { harness.store(payload, at: 0) }
        var sizes: Set<Int> = []
        let isCompressed = harness.run(within: .seconds(120)) {
            let paths = harness.segments("S", 0)
            for path in paths where !path.hasSuffix(".seg") {
                sizes.insert(harness.machines[0].disk.bytes(path).count)
            }
            return paths.contains { $0.hasSuffix("z.seg") }
        }
        #expect(isCompressed && sizes.count >= 3)
        harness.lowerMaxPayload()
        #expect(harness.largePayloads("S", 0) == Array(repeating: payload.checksum, count: 3))
    }

    @Test func `messages of growing sizes share files of the write-ahead log`() {
        let harness = NodeHarness.large(nodes: 1) { $0.limits.clients.payloadBytes = 16 << 20 }
        let client = harness.natsClient(0)
        for step in 1...6 {
            let size = (8 << 20) + step * (64 << 10)
            let head = Array("PUB s.a ack.\(client.name) \(size)\r\n".utf8)
            harness.send(client, head + [UInt8](repeating: 0, count: size) + [13, 10])
            #expect(harness.run { client.messages.count == step })
            harness.run(for: .milliseconds(200))
        }
        let disk = harness.machines[0].disk
        #expect(disk.paths.count { $0.hasPrefix("wal/") && disk.bytes($0).count > 8 << 20 } <= 3)
    }
}
