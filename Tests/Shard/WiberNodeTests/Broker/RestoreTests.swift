import Testing
import WiberBackup
import WiberBase
import WiberSettings
import WiberTopic

@testable import WiberNode
@testable import WiberShardContext

@Suite("Restores")
struct RestoreTests {
    /// A topic with message IDs and subjects, and with deletions at its head, middle and end.
    private func source(
        seed: UInt64 = 1,
        _ change: (inout TopicConfiguration) -> Void = { _ in }
    )
        throws -> NodeHarness
    {
        let harness = NodeHarness.news(seed: seed, change)
        harness.fill("news", rounds: 30)
        for number in 0..<30 {
            harness.ask(
                node: number % 3,
                "PUBID news id\(number) with an id",
                "PUB news.eu \(number)"
            )
        }
        #expect(harness.administer(at: 0, .purge(topic: "news", before: Sequence(41))) == .done)
        for sequence in [100, 101, 102, 200, 330, 359, 360] as [UInt64] {
            #expect(harness.administer(at: 1, .remove(topic: "news", Sequence(sequence))) == .done)
        }
        #expect(harness.run { harness.isSettled("news") })
        return harness
    }

    private func expectSame(_ harness: NodeHarness, _ name: String) throws {
        #expect(harness.run { harness.isSettled(name) })
        let messages = harness.messages(of: "news", at: 0)
        // The last message is deleted, and only the source still knows its time.
        func topicStatistics(_ topic: String, _ nodeIndex: Int) -> [String] {
            harness.topicStatistics(of: topic, at: nodeIndex).filter { !$0.hasPrefix("last_time") }
        }
        for nodeIndex in 0..<3 {
            #expect(harness.messages(of: name, at: nodeIndex) == messages)
            #expect(topicStatistics(name, nodeIndex) == topicStatistics("news", nodeIndex))
        }
    }

    @Test func `the ID of a deleted message stays in effect`() throws {
        let harness = try source()
        try harness.restore(harness.backUp("news", at: 0), as: "copy", at: 0)
        for node in 0..<3 { harness.cutPower(node) }
        for node in 0..<3 { harness.start(node) }
        try expectSame(harness, "copy")
        let (original, copied) = (
            harness.ask(node: 0, "PUBID news id29 again"),
            harness.ask(node: 0, "PUBID copy id29 again")
        )
        #expect(copied == original && original.joined().contains("359"))
    }

    /// Splits the messages into small blocks, so that a restore can be interrupted between them.
    private func small(_ blocks: [[UInt8]], messages most: Int = 25) throws -> [[UInt8]] {
        var writer = BlockWriter()
        var builder = MessageBlockBuilder()
        var small: [[UInt8]] = []
        for bytes in blocks {
            let block = try Block.decode(bytes[...])
            guard block.kind == .messages else {
                if builder.count > 0 { small.append(writer.block(.messages, builder.finish())) }
                small.append(writer.block(block.kind, Array(block.payload)))
                continue
            }
            for message in try MessageBlock(block).messages {
                try message.body.withUnsafeBytes { bytes in
                    let body = try MessageBody.decode(bytes)
                    let didFit = builder.append(
                        message.sequence,
                        message.time,
                        lamport: message.lamport,
                        body
                    )
                    #expect(didFit)
                }
                if builder.count == most { small.append(writer.block(.messages, builder.finish())) }
            }
        }
        try NodeHarness.check(small)
        return small
    }

    @Test(arguments: 1...3 as ClosedRange<UInt64>)
    func `a restore preserves sequences, times, subjects, IDs and statistics`(
        seed: UInt64
    ) throws {
        let harness = try source(seed: seed)
        try harness.restore(harness.backUp("news", at: 2), as: "copy", at: 1)
        try expectSame(harness, "copy")
        #expect(harness.topicStatistics(of: "copy", at: 0).contains("removed 7"))
        #expect(harness.publish(node: 0, "copy", "more") == 361)
        let history = harness.messages(of: "copy", at: 0, from: 361)
        #expect(history.contains("\"subject\":\"copy\""))
        // The copy survives a restart, and can itself be backed up and restored.
        for nodeIndex in 0..<3 { harness.cutPower(nodeIndex) }
        for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        #expect(harness.run { harness.isSettled("copy") && harness.isSettled("news") })
        #expect(harness.publish(node: 1, "copy", "after a start") == 362)
        try harness.restore(harness.backUp("copy", at: 0), as: "third", at: 2)
        #expect(harness.messages(of: "third", at: 1) == harness.messages(of: "copy", at: 0))
    }

    @Test func `a restore into a cluster with other clocks preserves the messages`() throws {
        let blocks = try source().backUp("news", at: 0)
        let harness = NodeHarness.news(seed: 9)
        for machine in harness.machines { machine.clockAhead = 3_600_000_000_000 }
        try harness.restore(blocks, as: "copy", at: 0)
        let again = harness.backUp("copy", at: 1)
        #expect(try NodeHarness.topic(again).totals == NodeHarness.topic(blocks).totals)
        let messages = try [blocks, again].map { blocks in
            try blocks.dropFirst().dropLast().flatMap {
                try MessageBlock(try Block.decode($0[...])).messages
            }
        }
        #expect(messages[0] == messages[1])
    }

    @Test(arguments: 1...6 as ClosedRange<UInt64>)
    func `failovers and restarts during a restore lose, repeat and reorder nothing`(
        seed: UInt64
    ) throws {
        let harness = try source(seed: seed)
        let blocks = try small(harness.backUp("news", at: 0))
        #expect(try harness.beginRestore(blocks, as: "copy", at: 0) == .done)
        for (position, block) in blocks.dropFirst().enumerated() {
            let asked = (position + Int(seed)) % 3
            if position % 4 == 1,
                let leader = harness.run(until: { harness.leader("copy") != nil })
                    ? harness.leader("copy") : nil
            {
                // The block is in flight when the leader fails.
                let living = (leader + 1) % 3
                harness.handle(living, .admin(900, .importBlock(topic: "copy", block)))
                harness.run(for: harness.microseconds(100...6_000))
                if seed % 2 == 0 { harness.cutPower(leader) } else { harness.kill(leader) }
                #expect(harness.importBlock(block, to: "copy", at: living) == .done)
                harness.start(leader)
            }
            if position == 6 {
                for node in 0..<3 { harness.kill(node) }
                for node in 0..<3 { harness.start(node) }
                #expect(harness.run { harness.isSettled("copy") })
            }
            #expect(harness.importBlock(block, to: "copy", at: asked) == .done)
            if position > 3 {
                // Importing an earlier block again changes nothing.
                #expect(harness.importBlock(blocks[2], to: "copy", at: asked) == .done)
            }
        }
        #expect(harness.administer(at: 1, .finishRestore(topic: "copy")) == .done)
        #expect(harness.run { harness.isSettled("news") })
        try expectSame(harness, "copy")
        for nodeIndex in 1..<3 {
            #expect(harness.digests("copy", nodeIndex) == harness.digests("copy", 0))
        }
        #expect(harness.publish(node: 2, "copy", "more") == 361)
    }

    @Test func `an incomplete restore blocks publishes, purges and expiry`() throws {
        let harness = try source {
            $0.retention.maxAge = 3_600_000_000_000
            $0.deleteAfterIdle = 30_000_000_000
        }
        harness.ask(node: 0, "PUB news fresh")
        let blocks = try small(harness.backUp("news", at: 0))
        for machine in harness.machines { machine.clockAhead = 7_200_000_000_000 }
        for nodeIndex in 0..<3 { harness.kill(nodeIndex) }
        for nodeIndex in 0..<3 { harness.start(nodeIndex) }
        #expect(harness.run { harness.isSettled("news") })
        #expect(try harness.beginRestore(blocks, as: "copy", at: 0) == .done)
        for block in blocks.dropFirst().dropLast(2) {
            harness.importBlock(block, to: "copy", at: 1)
        }
        harness.run(for: .seconds(60))
        for nodeIndex in 0..<3 {
            let reply = harness.ask(node: nodeIndex, "PUB copy no", "PUBID copy x no")
            #expect(reply.allSatisfy { $0.hasPrefix("ERR RESTORING Topic copy is being restored") })
            #expect(harness.firstSequence("copy", nodeIndex) == 41)
        }
        for command in [
            AdminCommand.purge(topic: "copy", before: Sequence(50)),
            .remove(topic: "copy", Sequence(50)),
        ] {
            guard let text = harness.administer(at: 0, command)?.refusal else {
                Issue.record("the command was not refused")
                return
            }
            #expect(text.contains("is being restored. Wait for `wiber restore` to finish"))
        }
        guard let text = harness.administer(at: 2, .beginBackup(topic: "copy"))?.refusal
        else {
            Issue.record("the backup was not refused")
            return
        }
        #expect(text.contains("is being restored. Back it up after the restore"))
        for block in blocks.suffix(2) {
            #expect(harness.importBlock(block, to: "copy", at: 1) == .done)
        }
        #expect(harness.administer(at: 0, .finishRestore(topic: "copy")) == .done)
        #expect(harness.run { (0..<3).allSatisfy { harness.firstSequence("copy", $0) == 362 } })
        #expect(harness.publish(node: 0, "copy", "yes") == 362)
        #expect(harness.run(within: .seconds(60)) { harness.leader("copy") == nil })
    }

    @Test func `limits apply after a restore, across deleted sequences`()
        throws
    {
        let harness = NodeHarness.news()
        for round in 0..<200 {
            harness.ask(
                node: round % 3,
                "PUB news.a \(round)",
                "PUB news.b \(round)",
                "PUB news.c x"
            )
        }
        for sequence in stride(from: 3, through: 600, by: 3) {
            let command = AdminCommand.remove(topic: "news", Sequence(UInt64(sequence)))
            #expect(harness.administer(at: 0, command) == .done)
        }
        let blocks = harness.backUp("news", at: 1)
        try harness.restore(blocks, as: "short", at: 0)
        try harness.restore(blocks, as: "keys", at: 0)
        var changes = TopicChanges()
        changes["retention.max_messages"] = .number(7)
        #expect(harness.administer(at: 0, .updateTopic(name: "short", changes)) == .done)
        #expect(harness.run { (0..<3).allSatisfy { harness.firstSequence("short", $0) == 590 } })
        changes = TopicChanges()
        changes["retention.max_per_subject"] = .number(2)
        #expect(harness.administer(at: 0, .updateTopic(name: "keys", changes)) == .done)
        #expect(harness.run { (0..<3).allSatisfy { harness.firstSequence("keys", $0) == 595 } })
        #expect(harness.topicStatistics(of: "keys", at: 2).contains("messages 4"))
        #expect(harness.publish(node: 0, "keys", "more") == 601)
    }

    @Test func `a restored message ID is deduplicated`() throws {
        let harness = try source()
        try harness.restore(harness.backUp("news", at: 0), as: "copy", at: 0)
        let first = harness.ask(node: 1, "PUBID news id3 again")
        #expect(first == ["OK 307 duplicate"])
        #expect(harness.ask(node: 1, "PUBID copy id3 again") == first)
        #expect(harness.ask(node: 2, "PUBID copy other again") == ["OK 361"])
    }

    @Test func `foreign, damaged and out-of-order blocks are refused with advice`() throws {
        let harness = try source()
        let blocks = try small(harness.backUp("news", at: 0))
        let others = harness.backUp("news", at: 0)
        func refusal(_ outcome: AdminOutcome?) -> String {
            if let text = outcome?.refusal { return text }
            return "\(String(describing: outcome))"
        }
        #expect(try harness.beginRestore(blocks, as: "copy", at: 0) == .done)
        #expect(try harness.beginRestore(blocks, as: "copy", at: 1) == .done)
        #expect(
            refusal(try harness.beginRestore(others, as: "copy", at: 0)).contains(
                "from another backup"
            )
        )
        #expect(refusal(try harness.beginRestore(blocks, as: "news", at: 0)).contains("--as"))
        #expect(
            refusal(
                harness.administer(
                    at: 0,
                    .createTopic(TopicConfiguration(name: "copy", replicas: 3))
                )
            )
            .contains("is being restored")
        )
        for block in [blocks[2], blocks[4], blocks.last ?? []] {
            #expect(
                refusal(harness.importBlock(block, to: "copy", at: 1)).contains(
                    "must be restored first"
                )
            )
        }
        #expect(refusal(harness.importBlock(blocks[0], to: "copy", at: 1)).contains("damaged"))
        for offset in [0, 5, 9, 13, 30, blocks[1].count - 1] {
            var damaged = blocks[1]
            damaged[offset] ^= 1
            #expect(refusal(harness.importBlock(damaged, to: "copy", at: 2)).contains("damaged"))
        }
        #expect(refusal(harness.importBlock([], to: "copy", at: 2)).contains("damaged"))
        #expect(
            refusal(harness.importBlock(blocks[1], to: "news", at: 2)).contains(
                "is not being restored"
            )
        )
        #expect(
            refusal(harness.administer(at: 0, .finishRestore(topic: "news")))
                .contains("not being restored")
        )
        // An end block whose totals exceed the imported messages.
        #expect(harness.importBlock(blocks[1], to: "copy", at: 0) == .done)
        let end = EndBlock(
            last: Sequence(50),
            nextSequence: Sequence(361),
            totals: BackupTotals(messages: 10, bytes: 3)
        )
        var writer = BlockWriter()
        let wrong = writer.block(.end, end.payload)
        #expect(refusal(harness.importBlock(wrong, to: "copy", at: 0)).contains("Delete the topic"))
        #expect(harness.administer(at: 0, .deleteTopic(name: "copy")) == .done)
        try harness.restore(blocks, as: "copy", at: 0)
        try expectSame(harness, "copy")
    }
}
