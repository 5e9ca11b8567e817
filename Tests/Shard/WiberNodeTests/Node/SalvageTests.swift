import TestDisk
import Testing
import WiberBase

@testable import WiberLog
@testable import WiberNode
@testable import WiberShardContext

@Suite("Salvage of a stopped node")
struct SalvageTests {
    /// A stopped node with closed segments and a tail in its write-ahead log, and its messages.
    private func stopped(
        isCompressed: Bool = false
    ) -> (harness: NodeHarness, messages: [NodeHarness.Stored]) {
        let harness = NodeHarness.news { $0.compression = isCompressed ? .zstd : .none }
        harness.fill("news")
        #expect(harness.publish(node: 0, "news", "the last message") != nil)
        harness.run(for: .seconds(isCompressed ? 30 : 1))
        let messages = harness.messages("news", 0)
        harness.kill(0)
        return (harness, messages)
    }

    private func news(on disk: MemoryDisk) throws -> TopicSalvage {
        try #require(try NodeSalvage(disk).topics.first { $0.configuration.name == "news" })
    }

    /// Checks that the salvage invents no message and reports every missing one.
    ///
    /// - Returns: The number of missing messages.
    private func missing(
        on disk: MemoryDisk,
        of messages: [NodeHarness.Stored],
        _ context: String
    ) throws -> Int {
        let topic = try news(on: disk)
        let named = messages.filter { message in
            let sequence = Sequence(message.sequence)
            return !topic.gaps.contains { $0.contains(sequence) }
                && (sequence < topic.nextSequence || !topic.isEndLost)
        }
        let isExact = try topic.stored() == named
        #expect(isExact, "\(context): gaps \(topic.gaps), next \(topic.nextSequence)")
        _ = try topic.blocks()
        return messages.count - named.count
    }

    @Test func `an export restores like a backup, without the deleted messages`() throws {
        let harness = NodeHarness.news()
        harness.fill("news")
        #expect(harness.administer(at: 0, .purge(topic: "news", before: Sequence(400))) == .done)
        #expect(harness.administer(at: 0, .remove(topic: "news", Sequence(500))) == .done)
        #expect(harness.administer(at: 0, .erase(topic: "news", Sequence(900))) == .done)
        #expect(harness.run { harness.isSettled("news") })
        harness.kill(2)
        let disk = harness.machines[2].disk
        #expect(try NodeSalvage(disk).isIntact)
        let blocks = try news(on: disk).blocks()
        #expect(disk.operations == 0, "a salvage never writes")
        harness.start(2)
        #expect(harness.becomesReady(2))
        try harness.restore(blocks, as: "copy", at: 0)
        #expect(harness.messages(of: "copy", at: 0) == harness.messages(of: "news", at: 0))
    }

    @Test(arguments: [false, true])
    func `damage anywhere in a segment costs only nearby messages`(isCompressed: Bool) throws {
        let (harness, messages) = stopped(isCompressed: isCompressed)
        let disk = harness.machines[0].disk
        let path = try #require(harness.segments("news", 0).first)
        #expect(path.hasSuffix("z.seg") == isCompressed)
        let bytes = disk.bytes(path)
        var losses: [Int] = []
        for offset in stride(from: 0, to: bytes.count, by: bytes.count / 12) {
            harness.erase(path, offset..<offset + 16, on: 0)
            losses.append(try missing(on: disk, of: messages, "zeros at \(offset)"))
            disk.set(path, bytes)
        }
        // Sixteen bytes touch at most two compressed blocks, of 40 messages each.
        #expect(losses.allSatisfy { $0 <= 80 } && losses.contains { $0 > 0 }, "\(losses)")
        if !isCompressed { #expect(losses.contains(1), "one bad body costs one message") }
        disk.set(path, Array(bytes.prefix(bytes.count / 2)))
        let cut = try missing(on: disk, of: messages, "truncated")
        try disk.remove(path)
        #expect(try missing(on: disk, of: messages, "removed") > cut)
    }

    @Test func `damage in the write-ahead log is named`() throws {
        let (harness, messages) = stopped()
        let disk = harness.machines[0].disk
        for batch in try harness.batches(0).sorted(by: { $0.header.sequence < $1.header.sequence })
            .dropLast().suffix(6)
        {
            let bytes = disk.bytes(batch.path)
            for offset in [batch.offset, batch.offset + 200] {
                harness.erase(batch.path, offset..<offset + 8, on: 0)
                #expect(try missing(on: disk, of: messages, "zeros at \(offset)") <= 20)
                disk.set(batch.path, bytes)
            }
            disk.set(batch.path, Array(bytes.prefix(batch.offset)))
            _ = try missing(on: disk, of: messages, "truncated at \(batch.offset)")
            #expect(try !NodeSalvage(disk).isIntact)
            disk.set(batch.path, bytes)
        }
    }

    @Test(arguments: ["super", "hard", "groups"])
    func `a lost bookkeeping file costs no message`(path: String) throws {
        let (harness, messages) = stopped()
        try harness.machines[0].disk.remove(path)
        #expect(try missing(on: harness.machines[0].disk, of: messages, path) == 0)
    }

    @Test func `a topic survives the loss of the meta log, with default settings`() throws {
        let (harness, messages) = stopped()
        let disk = harness.machines[0].disk
        for path in disk.paths where path.hasPrefix("meta/") { try disk.remove(path) }
        #expect(try missing(on: disk, of: messages, "no meta log") == 0)
        #expect(try NodeSalvage(disk).warnings.contains { $0.contains("news are lost") })
    }
}
