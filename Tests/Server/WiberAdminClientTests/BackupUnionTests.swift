import Testing
import WiberBackup
import WiberBase
import WiberTopic

@testable import WiberAdminClient

@Suite("The union of two captures of dead jobs")
struct BackupUnionTests {
    private typealias Items = [(item: BackupItem, block: Block)]

    private func verified(_ bytes: [UInt8]) throws -> Items {
        var splitter = BlockSplitter()
        var check = BackupCheck()
        var items: Items = []
        splitter.append(bytes[...])
        while let (block, _) = try splitter.next() { items.append((try check.take(block), block)) }
        #expect(check.topics.count == 1)
        return items
    }

    private func capture(_ sequences: [UInt64]) throws -> Items {
        var builder = MessageBlockBuilder()
        var totals = BackupTotals()
        for number in sequences {
            Array("job".utf8).withUnsafeBytes { payload in
                let body = MessageBody(payload: payload)
                _ = builder.append(Sequence(number), Timestamp(number), lamport: number, body)
                totals.add(BackupTotals(messages: 1, bytes: UInt64(body.encodedLength)))
            }
        }
        let last = Sequence(sequences.last ?? 0)
        let head = TopicBlock(
            backup: UniqueID(high: 1, low: 2),
            takenAt: Timestamp(9),
            firstSequence: Sequence(sequences[0]),
            nextSequence: last.next,
            totals: totals,
            configuration: TopicConfiguration(name: "dead", replicas: 1)
        )
        let end = EndBlock(last: last, nextSequence: last.next, totals: totals)
        var writer = BlockWriter()
        var bytes = writer.block(.topic, head.payload)
        bytes += writer.block(.messages, builder.finish())
        bytes += writer.block(.end, end.payload)
        return try verified(bytes)
    }

    @Test(arguments: [[3], [3, 4, 5], [2, 5]] as [[UInt64]])
    func `it has the removed jobs and the new ones, and notices a job that neither has`(
        remaining: [UInt64]
    ) throws {
        let earlier = try capture([1, 2, 3])
        let later = try capture(remaining)
        var union = try BackupUnion(TopicBlock(earlier[0].block), TopicBlock(later[0].block))
        for (item, _) in later { try union.add(later: item) }
        let bytes = earlier.flatMap { union.convert(earlier: $0.item, $0.block) }
        var found: [UInt64] = []
        for case .messages(let block) in try verified(bytes).map(\.item) {
            found += block.messages.map(\.sequence.rawValue)
        }
        let expected = Set(remaining).union([1, 2, 3]).sorted()
        let lacksOne = remaining == [2, 5]
        #expect(found == expected)
        #expect(union.hasGap == lacksOne)
    }
}
