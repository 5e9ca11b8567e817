import Testing
import WiberBackup
import WiberBase
import WiberTopic

@Suite("The backup format")
struct BackupFormatTests {
    private let blocks = SampleBackup.topic([3, 4, 9], next: 12)

    @Test(arguments: [1, 7, 1 << 20])
    func `a backup round-trips in pieces of any size`(piece: Int) throws {
        let items = try SampleBackup.read(try SampleBackup.stream(blocks), piece: piece)
        #expect(items.count == 6)
        guard case .topic(let topic)? = items.first, case .contents(let contents)? = items.last,
            case .end(let end, _) = items[4]
        else {
            Issue.record("\(items)")
            return
        }
        #expect(topic.configuration == SampleBackup.configuration)
        #expect(topic.backup == SampleBackup.id)
        #expect((topic.firstSequence, topic.nextSequence) == (Sequence(3), Sequence(12)))
        #expect(end.last == Sequence(9))
        #expect(contents.topics.map(\.name) == ["Orders"])
        let found = items.flatMap { item -> [ImportedMessage] in
            if case .messages(let block) = item { return block.messages }
            return []
        }
        #expect(found.map(\.sequence.rawValue) == [3, 4, 9])
        #expect(found.map(\.time.rawValue) == [1_030, 1_040, 1_090])
        let payload = found[0].body.withUnsafeBytes { bytes in
            (try? MessageBody.decode(bytes)).map { String(decoding: $0.payload, as: UTF8.self) }
        }
        #expect(payload == "hello")
    }

    @Test func `an empty topic can be backed up`() throws {
        let items = try SampleBackup.read(
            try SampleBackup.stream(SampleBackup.topic([], next: 7))
        )
        #expect(items.count == 3)
    }

    @Test func `consumers follow the last message, and the end block counts them`() throws {
        let parts = try SampleBackup.topic([3], next: 7).map { try Block.decode($0[...]) }
        let (topic, messages) = (Array(parts[0].payload), Array(parts[1].payload))
        func read(_ middle: [(BlockKind, [UInt8])], count: UInt32) throws -> UInt32? {
            var end = try EndBlock(parts[2])
            end.consumers = count
            var writer = BlockWriter()
            let all = [(.topic, topic)] + middle + [(.end, end.payload)]
            let items = try SampleBackup.read(
                try SampleBackup.stream(all.map { writer.block($0, $1) })
            )
            guard case .contents(let contents)? = items.last else { return nil }
            return contents.topics.first?.consumers
        }
        func consumers(after last: UInt64, next: UInt64 = 7) -> (BlockKind, [UInt8]) {
            let block = ConsumerBlock(
                last: Sequence(last),
                nextSequence: Sequence(next),
                records: [1]
            )
            return (.consumers, block.payload)
        }
        #expect(try read([(.messages, messages), consumers(after: 3)], count: 2) == 2)
        let invalid: [([(BlockKind, [UInt8])], UInt32)] = [
            ([(.messages, messages)], 2),
            ([(.messages, messages), consumers(after: 3)], 0),
            ([(.messages, messages), consumers(after: 3, next: 8)], 2),
            ([consumers(after: 0), (.messages, messages)], 2),
        ]
        for (middle, count) in invalid {
            #expect(throws: BackupError.self) { try read(middle, count: count) }
        }
    }

    @Test func `every flipped bit is detected`() throws {
        let bytes = try SampleBackup.stream(blocks)
        for bit in 0..<bytes.count * 8 {
            var damaged = bytes
            damaged[bit / 8] ^= 1 << UInt8(bit % 8)
            #expect(throws: BackupError.self, "bit \(bit)") { try SampleBackup.read(damaged) }
        }
    }

    @Test func `every changed byte is detected`() throws {
        let bytes = try SampleBackup.stream(blocks)
        var random = RandomSource(seed: 5)
        for index in bytes.indices {
            var damaged = bytes
            damaged[index] = damaged[index] &+ UInt8(1 + random.next() % 255)
            #expect(throws: BackupError.self, "byte \(index)") { try SampleBackup.read(damaged) }
        }
    }

    @Test func `truncated streams and trailing data are rejected`() throws {
        let bytes = try SampleBackup.stream(blocks)
        for count in 0..<bytes.count {
            #expect(throws: BackupError.self, "\(count) bytes") {
                try SampleBackup.read(Array(bytes.prefix(count)))
            }
        }
        #expect(throws: BackupError.tooMuch) { try SampleBackup.read(bytes + blocks[0]) }
        #expect(throws: BackupError.self) { try SampleBackup.read(bytes + [0]) }
    }

    @Test func `missing, duplicated and swapped blocks are detected`() throws {
        let contents = Array(try SampleBackup.stream(blocks).suffix(from: blocks.joined().count))
        for index in blocks.indices {
            var missing = blocks
            missing.remove(at: index)
            var doubled = blocks
            doubled.insert(blocks[index], at: index)
            var swapped = blocks
            swapped.swapAt(index, (index + 1) % blocks.count)
            for wrong in [missing, doubled, swapped] {
                #expect(throws: BackupError.self, "block \(index)") {
                    try SampleBackup.read(wrong.flatMap { $0 } + contents)
                }
            }
        }
    }

    @Test func `a block from another backup is rejected`() throws {
        let other = SampleBackup.topic([3, 4, 9], next: 12, payload: "howdy")
        let contents = Array(try SampleBackup.stream(blocks).suffix(from: blocks.joined().count))
        for index in blocks.indices {
            var mixed = blocks
            mixed[index] = other[index]
            guard mixed != blocks else { continue }
            #expect(throws: BackupError.self, "block \(index)") {
                try SampleBackup.read(mixed.flatMap { $0 } + contents)
            }
        }
    }

    @Test func `random payloads with valid checksums neither trap nor pass`() throws {
        var random = RandomSource(seed: 9)
        for round in 0..<2_000 {
            let kind: BlockKind = [.topic, .messages, .end, .contents, .consumers][round % 5]
            var payload = Array(blocks[min(round % 5, 3) % blocks.count].dropFirst(24))
            for index in payload.indices where random.next() % 8 == 0 {
                payload[index] = UInt8(truncatingIfNeeded: random.next())
            }
            var writer = BlockWriter()
            let block = try Block.decode(writer.block(kind, payload)[...])
            var check = BackupCheck()
            _ = try? check.take(block)
            _ = try? TopicBlock(block)
            _ = try? MessageBlock(block)
            _ = try? ConsumerBlock(block)
            _ = try? EndBlock(block)
            _ = try? ContentsBlock(block)
            #expect(!check.isComplete)
        }
    }

    @Test func `out-of-order and malformed messages are rejected`() throws {
        func block(_ change: (inout [UInt8]) -> Void) throws -> Block {
            var builder = MessageBlockBuilder()
            SampleBackup.append(5, "one", to: &builder)
            SampleBackup.append(6, "two", to: &builder)
            var payload = builder.finish()
            change(&payload)
            var writer = BlockWriter()
            return try Block.decode(writer.block(.messages, payload)[...])
        }
        #expect(try MessageBlock(try block { _ in }).messages.count == 2)
        // A cluster whose clock was pushed has such Lamport values, which a restore replaces.
        #expect(
            try MessageBlock(try block { $0.setInteger(UInt64.max, at: 28) }).messages.count == 2
        )
        let changes: [(inout [UInt8]) -> Void] = [
            { $0.setInteger(UInt64(5), at: 0) },  // `after` is not before the first message.
            { $0.setInteger(UInt32(0), at: 8) },  // The count is zero.
            { $0.setInteger(UInt32.max, at: 8) },  // The count is too high.
            { $0.setInteger(UInt64(9), at: 12) },  // The sequences are out of order.
            { $0.setInteger(UInt64.max, at: 12) },
            { $0.setInteger(UInt64(2_000), at: 20) },  // The timestamps are out of order.
            { $0.setInteger(UInt64.max, at: 20) },
            { $0.setInteger(UInt32.max, at: 36) },  // The body is too long.
            { $0.setInteger(UInt32(0), at: 36) },
            { $0[40] = 255 },  // The body's flags are invalid.
            { $0.removeLast() },
            { $0.append(0) },
        ]
        for (index, change) in changes.enumerated() {
            #expect(throws: BackupError.self, "change \(index)") {
                try MessageBlock(try block(change))
            }
        }
    }

    @Test func `totals that differ from the topic block are rejected`() throws {
        var writer = BlockWriter()
        let topic = TopicBlock(
            backup: SampleBackup.id,
            takenAt: .zero,
            firstSequence: Sequence(1),
            nextSequence: Sequence(9),
            totals: BackupTotals(messages: 3, bytes: 7),
            configuration: SampleBackup.configuration
        )
        let end = EndBlock(last: .zero, nextSequence: Sequence(9), totals: BackupTotals())
        var check = BackupCheck()
        _ = try check.take(try Block.decode(writer.block(.topic, topic.payload)[...]))
        let last = try Block.decode(writer.block(.end, end.payload)[...])
        #expect(
            throws: BackupError.otherTotals(
                topic: "Orders",
                expected: topic.totals,
                found: BackupTotals()
            )
        ) { try check.take(last) }
    }

    @Test func `a compressed backup is not called damaged`() {
        let gzip: [UInt8] = [0x1F, 0x8B, 0x08, 0x08] + [UInt8](repeating: 0, count: 100)
        let error = #expect(throws: BackupError.self) { try SampleBackup.read(gzip) }
        #expect(error?.description.contains("gunzip") == true)
    }
}
