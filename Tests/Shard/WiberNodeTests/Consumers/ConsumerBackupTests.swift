import TestDisk
import Testing
import WiberBackup
import WiberBase
import WiberConsumer
import WiberLog

@testable import WiberNode
@testable import WiberShardContext

@Suite("Backups and recoveries keep consumers")
struct ConsumerBackupTests {
    private func kinds(_ blocks: [[UInt8]]) throws -> [BlockKind] {
        try blocks.map { try Block.decode($0[...]).kind }
    }

    private func refusal(_ outcome: AdminOutcome?) -> String {
        if let text = outcome?.refusal { text } else { "accepted" }
    }

    @Test func `a restore has the consumers as they were when the backup began`() throws {
        let fixture = StoredConsumers()
        let harness = fixture.harness
        // The sequence of the last message is then reached only through a gap.
        #expect(harness.administer(at: 0, .remove(topic: "news", Sequence(20))) == .done)
        let follower = (try #require(harness.leader("news")) + 1) % 3
        let (session, first) = try #require(harness.beginBackup("news", at: follower))
        let before = fixture.state(on: follower)?.portableCheckpoint
        for subject in fixture.pull(2) { fixture.acknowledge(subject) }
        fixture.create("later")
        let blocks = [first] + harness.readBackup(session, at: follower)
        try NodeHarness.check(blocks)
        #expect(try kinds(blocks) == [.topic, .messages, .consumers, .end])
        try harness.restore(blocks, as: "copy", at: 0)
        #expect(fixture.state(of: "copy", on: 0)?.portableCheckpoint == before)
        fixture.expectKept("copy")
        fixture.restart(awaiting: "copy")
        fixture.expectKept("copy")
        #expect(fixture.pullSequences(2, of: "copy") == [11, 12])
    }

    @Test func `a backup waits for a replica that is still loading its consumers`() throws {
        let fixture = StoredConsumers()
        let harness = fixture.harness
        harness.fill("news", rounds: 20)
        harness.kill(2)
        harness.slowReads = .milliseconds(700)
        harness.start(2)
        let blocks = harness.backUp("news", at: 2)
        let end = try EndBlock(try Block.decode(try #require(blocks.last)[...]))
        #expect(end.consumers == 2)
    }

    @Test func `an interrupted restore of many consumers resumes, but skips no block`() throws {
        let fixture = StoredConsumers { options in
            (options.log.walFileSize, options.log.segmentSize) = (1 << 20, 1 << 20)
            options.log.memoryBudget = 8 << 20
        }
        let harness = fixture.harness
        let metadata = #","metadata":{"a":"\#(String(repeating: "x", count: 100_000))"}"#
        for number in 0..<4 { fixture.create("large\(number)", metadata) }
        let blocks = harness.backUp("news", at: 0)
        try #require(try kinds(blocks) == [.topic, .messages, .consumers, .consumers, .end])
        #expect(try harness.beginRestore(blocks, as: "copy", at: 0) == .done)
        #expect(refusal(harness.importBlock(blocks[2], to: "copy", at: 0)).contains("first"))
        for block in blocks[1...2] {
            #expect(harness.importBlock(block, to: "copy", at: 0) == .done)
        }
        let early = refusal(harness.importBlock(blocks[4], to: "copy", at: 0))
        #expect(early.contains("has 5 consumers, but the backup has 6"), "\(early)")
        fixture.restart(awaiting: "copy")
        for number in [1, 2, 3, 2, 4] {
            #expect(harness.importBlock(blocks[number], to: "copy", at: 1) == .done)
        }
        #expect(harness.administer(at: 1, .finishRestore(topic: "copy")) == .done)
        fixture.expectKept("copy")
        let isSame =
            fixture.state(of: "copy", on: 0)?.portableCheckpoint
            == fixture.state(on: 0)?.portableCheckpoint
        #expect(isSame)
    }

    @Test func `a restore refuses consumers that no topic could have`() throws {
        let fixture = StoredConsumers()
        let harness = fixture.harness
        let blocks = harness.backUp("news", at: 0)
        let valid = try ConsumerBlock(try Block.decode(blocks[2][...]))
        try harness.beginRestore(blocks, as: "copy", at: 0)
        #expect(harness.importBlock(blocks[1], to: "copy", at: 0) == .done)
        func refusal(ofReplacing old: [UInt8], with new: [UInt8]) -> String {
            let records = valid.records.replacing(old, with: new)
            let block = ConsumerBlock(
                last: valid.last,
                nextSequence: valid.nextSequence,
                records: records
            )
            var writer = BlockWriter()
            return self.refusal(
                harness.importBlock(writer.block(.consumers, block.payload), to: "copy", at: 0)
            )
        }
        func bytes(_ number: UInt64) -> [UInt8] { withUnsafeBytes(of: number) { Array($0) } }
        let injection = refusal(ofReplacing: Array("out".utf8), with: Array("o\r\n".utf8))
        #expect(injection.contains("A consumer in the backup is invalid"), "\(injection)")
        // An ack wait that overflows, and an open message that the topic does not have.
        #expect(
            refusal(ofReplacing: bytes(3_600_000_000_000), with: bytes(.max)).contains("corrupt")
        )
        #expect(refusal(ofReplacing: [2] + bytes(8), with: [2] + bytes(99)).contains("corrupt"))
        #expect(refusal(ofReplacing: Array("idle".utf8), with: []).contains("corrupt"))
        #expect(fixture.state(of: "copy", on: 0)?.count == 0)
    }

    @Test func `a restore refuses more open messages than fit into memory`() throws {
        let blocks = StoredConsumers().harness.backUp("news", at: 0)
        var options = NodeHarness.Options()
        options.memory.consumers = 100
        let harness = NodeHarness(options)
        #expect((0..<3).allSatisfy(harness.becomesReady))
        #expect(try harness.beginRestore(blocks, as: "copy", at: 0) == .done)
        #expect(harness.importBlock(blocks[1], to: "copy", at: 0) == .done)
        let text = refusal(harness.importBlock(blocks[2], to: "copy", at: 0))
        #expect(text.contains("consumer_memory"), "\(text)")
    }

    // MARK: Recovery from a lost majority

    private func salvage(_ harness: NodeHarness) throws -> TopicSalvage {
        try #require(try NodeSalvage(harness.machines[0].disk).topics.first)
    }

    private func recover(_ harness: NodeHarness) throws {
        for nodeIndex in 0..<3 { harness.kill(nodeIndex) }
        try harness.recover(0)
        harness.start(0)
        #expect(harness.becomesReady(0))
    }

    /// Damages the state entries for which `isDamaged` is true, in the segments and the WAL of n1.
    private func damage(_ harness: NodeHarness, _ isDamaged: (_ position: Int) -> Bool) {
        let entries = harness.chunks("news", 0).filter { $0.header.kind == .state }
        harness.kill(0)
        let disk = harness.machines[0].disk
        for (position, entry) in entries.enumerated() where isDamaged(position) {
            for path in disk.paths {
                for range in disk.bytes(path).ranges(of: entry.bytes) {
                    harness.flip(path, bit: (range.upperBound - 1) * 8, on: 0)
                }
            }
        }
    }

    @Test func `a recovered cluster and an export have the consumers`() throws {
        let fixture = StoredConsumers()
        let harness = fixture.harness
        harness.fill("news", rounds: 20)
        harness.kill(0)
        #expect(try NodeSalvage(harness.machines[0].disk).isIntact)
        let blocks = try salvage(harness).blocks()
        harness.start(0)
        #expect(harness.becomesReady(0))
        try harness.restore(blocks, as: "copy", at: 0)
        fixture.expectKept("copy")
        try recover(harness)
        fixture.expectKept()
        harness.fill("news", rounds: 20)
        fixture.restart()
        fixture.expectKept()
        #expect(fixture.pullSequences(2) == [11, 12])
    }

    @Test func `a consumer whose deliveries were lost goes back to its ack floor`() throws {
        let fixture = StoredConsumers { $0.log.segmentSize = 64 << 10 }
        let harness = fixture.harness
        harness.fill("news", rounds: 10)
        // The first two entries define the consumers, and the third lists the deliveries.
        damage(harness) { $0 == 2 }
        let topic = try salvage(harness)
        #expect(topic.areConsumersDamaged && topic.consumerCount == 2)
        try recover(harness)
        #expect(fixture.pullSequences(3) == [4, 5, 6])
    }

    @Test func `damage before the last checkpoint changes nothing`() throws {
        let fixture = StoredConsumers()
        let harness = fixture.harness
        fixture.create("gone")
        #expect(fixture.call("CONSUMER.DELETE.news.gone").contains("success"))
        #expect(harness.run { harness.isSettled("news") })
        let deletion = harness.chunks("news", 0).count { $0.header.kind == .state } - 1
        harness.fill("news", rounds: 20)
        damage(harness) { $0 == 2 || $0 == deletion }
        let topic = try salvage(harness)
        #expect(!topic.areConsumersDamaged && topic.consumerCount == 2)
        try recover(harness)
        fixture.expectKept()
    }

    @Test func `no consumer stays beyond the end of a salvaged log, unless it was asked to`() throws
    {
        let fixture = StoredConsumers()
        fixture.create("future", #","deliver_policy":"by_start_sequence","opt_start_seq":15"#)
        fixture.create("new", #","deliver_policy":"new""#)
        #expect(fixture.harness.run { fixture.harness.isSettled("news") })
        var state = try #require(fixture.state(on: 0))
        state.rewind(toEnd: Sequence(9), areRecordsLost: false)
        #expect(
            ["work", "new", "future"].map { state[$0]?.progress.cursor.rawValue } == [9, 9, 15]
        )
        #expect(state["work"]?.progress.ackPendingCount == 3)
        for records in state.checkpoint {
            _ = try records.withUnsafeBytes { try CheckpointPiece($0, nextSequence: Sequence(9)) }
        }
    }
}
