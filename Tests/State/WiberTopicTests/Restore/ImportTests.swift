import Testing
import WiberBase

@testable import WiberTopic

@Suite("A restore keeps sequences and timestamps")
struct ImportTests {
    private func topic(_ change: (inout TopicConfiguration) -> Void = { _ in }) -> TopicState {
        var topic = configuration(.init(maxAge: 1, maxBytes: 1, maxMessages: 1))
        topic.restoredFrom = UniqueID(high: 1, low: 2)
        topic.phase = .restoring(receiver: nil)
        change(&topic)
        return TopicState(configuration: topic)
    }

    private func messages(_ sequences: [UInt64], every step: UInt64 = 10) -> [ImportedMessage] {
        sequences.map {
            ImportedMessage(
                sequence: Sequence($0),
                time: Timestamp(1_000 &+ $0 &* step),
                lamport: $0,
                body: [0, UInt8(ascii: "x"), UInt8(ascii: "y")]
            )
        }
    }

    /// Imports and applies all the messages, and returns the chunks.
    private func restore(
        _ messages: [ImportedMessage],
        to next: UInt64? = nil,
        _ topic: inout TopicState
    ) throws -> [Chunk] {
        var chunks: [Chunk] = []
        func take(_ chunk: Chunk) {
            topic.appended(chunk)
            topic.applied(chunk)
            chunks.append(chunk)
        }
        var rest = messages[...]
        while !rest.isEmpty {
            let next = try ImportChunks.importChunk(
                rest,
                for: topic,
                group: GroupID(7),
                entry: entry(chunks),
                digester: digester
            )
            rest = rest.dropFirst(next.count)
            take(next.chunk)
        }
        while let next,
            let chunk = try ImportChunks.importGap(
                to: Sequence(next),
                for: topic,
                group: GroupID(7),
                entry: entry(chunks)
            )
        {
            take(chunk)
        }
        return chunks
    }

    private func entry(_ chunks: [Chunk]) -> EntryID {
        EntryID(index: LogIndex(UInt64(chunks.count) + 1), term: Term(1))
    }

    @Test func `the first imported message sets the first sequence`()
        throws
    {
        var topic = topic()
        let chunks = try restore(messages([100, 101]), &topic)
        #expect(chunks.count == 1 && chunks[0].removals.isEmpty)
        #expect(topic.firstSequence == Sequence(100) && topic.liveMessages == 2)
        #expect(topic.liveBytes == 6 && topic.lastTime == Timestamp(2_010))
    }

    @Test func `gaps between messages become removals`() throws {
        var topic = topic()
        let chunks = try restore(messages([1, 2, 9, 10_000, 10_001]), to: 10_005, &topic)
        #expect(chunks.map(\.header.count) == [2, 1, 2, 0])
        #expect(chunks[1].removals == [Removal(first: Sequence(3), count: 6)])
        #expect(topic.firstKept(from: Sequence(3)) == Sequence(9))
        #expect(topic.firstKept(from: Sequence(10_002)) == Sequence(10_005))
        #expect(topic.liveMessages == 5 && topic.appliedNextSequence == Sequence(10_005))
        #expect(topic.removedCount == 6 + 9_990 + 3)
        #expect(topic.start(ofNewest: 3) == Sequence(9))
    }

    @Test func `an empty topic keeps its next sequence`() throws {
        var topic = topic()
        _ = try restore([], to: 77, &topic)
        #expect(topic.firstSequence == Sequence(77) && topic.appliedNextSequence == Sequence(77))
        #expect(topic.liveMessages == 0)
    }

    @Test func `messages that are far apart in time get separate chunks`() throws {
        var topic = topic()
        let chunks = try restore(messages([1, 2, 3], every: 5_000_000_000), &topic)
        #expect(chunks.count == 3)
        #expect(
            chunks.map(\.header.baseTime.rawValue) == [1, 2, 3].map { 1_000 + $0 * 5_000_000_000 }
        )
    }

    @Test func `a large gap gets a chunk of its own`() throws {
        var topic = topic()
        let far: UInt64 = 1 << 27
        let chunks = try restore(messages([1, far]), &topic)
        #expect(chunks.map(\.header.kind) == [.messages, .trim, .messages])
        #expect(chunks[1].removals.count == 128)
        #expect(topic.firstKept(from: Sequence(2)) == Sequence(far))
        #expect(topic.removedCount == far - 2)
        #expect(throws: ImportError.tooMuchGone(before: Sequence(1 << 40))) {
            try ImportChunks.importChunk(
                messages([1 << 40])[...],
                for: topic,
                group: GroupID(7),
                entry: entry(chunks),
                digester: digester
            )
        }
    }

    @Test func `control entries do not advance log time`() throws {
        var topic = topic()
        let noOp = topic.control(
            .noOp,
            [],
            group: GroupID(7),
            entry: EntryID(index: LogIndex(1), term: Term(1)),
            wall: Timestamp(1 << 60)
        )
        #expect(noOp.header.baseTime == .zero)
        topic.appended(noOp)
        let first = try ImportChunks.importChunk(
            messages([1])[...],
            for: topic,
            group: GroupID(7),
            entry: EntryID(index: LogIndex(2), term: Term(1)),
            digester: digester
        )
        topic.appended(first.chunk)
        let other = topic.control(
            .noOp,
            [],
            group: GroupID(7),
            entry: EntryID(index: LogIndex(3), term: Term(2)),
            wall: Timestamp(1 << 60)
        )
        #expect(other.header.baseTime == Timestamp(1_010))
    }

    @Test func `retention starts only after the restore ends`() throws {
        var topic = topic()
        _ = try restore(messages([1, 2, 3]), &topic)
        #expect(!topic.mayTrim && topic.headNeeds == nil)
        var free = topic.configuration
        free.phase = .active
        topic.configure(free)
        #expect(topic.mayTrim && topic.headNeeds == Sequence(1))
        #expect(
            topic.control(.noOp, [], group: GroupID(7), entry: .zero, wall: Timestamp(1 << 60))
                .header.baseTime == Timestamp(1 << 60)
        )
        #expect(throws: ImportError.notRestoring) {
            try ImportChunks.importChunk(
                messages([9])[...],
                for: topic,
                group: GroupID(7),
                entry: .zero,
                digester: digester
            )
        }
    }

    @Test func `retention skips imported gaps`() throws {
        var topic = topic { $0.retention = .init(maxMessages: 1) }
        let sequences: [UInt64] = [5, 6, 10, 20, 21, 30]
        var chunks = try restore(messages(sequences), to: 40, &topic)
        var free = topic.configuration
        free.phase = .active
        topic.configure(free)
        var needed: [UInt64] = []
        while let next = topic.headNeeds {
            needed.append(next.rawValue)
            let chunk = try #require(chunks.first { $0.header.nextSequence > next })
            topic.feedHead(chunk)
            try #require(needed.count < 10)
        }
        #expect(needed == [5, 10, 20, 30])
        let trim = topic.trimChunk(
            group: GroupID(7),
            entry: entry(chunks),
            wall: Timestamp(1 << 40),
            expiry: .zero
        )
        chunks.append(try #require(trim))
        topic.appended(chunks[chunks.count - 1])
        topic.applied(chunks[chunks.count - 1])
        #expect(topic.firstSequence == Sequence(30) && topic.liveMessages == 1)
        #expect(topic.headNeeds == nil)
    }

    @Test func `a duplicate of a restored ID gets the original sequence`() throws {
        var topic = topic {
            $0.retention = .init()
            $0.dedupKey = .id
            $0.dedupWindow = 1_000
        }
        // The body has flag 4, a one-byte ID and a payload.
        let message = ImportedMessage(
            sequence: Sequence(5),
            time: Timestamp(10_000),
            lamport: 5,
            body: [4, 1, 0, UInt8(ascii: "i"), UInt8(ascii: "x")]
        )
        _ = try restore([message], &topic)
        var free = topic.configuration
        free.phase = .active
        topic.configure(free)
        #expect(
            topic.publish("y", id: "i", wall: 10_500)
                == .duplicate(of: Sequence(5), at: LogIndex(1))
        )
        #expect(
            topic.publish("y", id: "i", wall: 12_000) == .accepted(Sequence(6), Timestamp(12_000))
        )
    }

    @Test func `out-of-order and malformed messages are refused`() throws {
        var topic = topic()
        let chunks = try restore(messages([5]), &topic)
        func take(_ messages: [ImportedMessage]) throws {
            _ = try ImportChunks.importChunk(
                messages[...],
                for: topic,
                group: GroupID(7),
                entry: entry(chunks),
                digester: digester
            )
        }
        var late = messages([6])
        late[0].time = Timestamp(1_050)
        var bad = messages([6])
        bad[0].body = [255]
        var empty = messages([6])
        empty[0].body = []
        var long = messages([6])
        long[0].body = ArraySlice([UInt8](repeating: 0, count: TopicState.bodyLengthMax + 1))
        for (wrong, error) in [
            (messages([5]), ImportError.outOfOrder(Sequence(5))),
            (messages([.max / 2]), .outOfOrder(Sequence(.max / 2))),
            (late, .outOfOrder(Sequence(6))),
            (messages([6]) + messages([6]), .outOfOrder(Sequence(6))),
            (bad, .badBody(Sequence(6))), (empty, .badBody(Sequence(6))),
            (long, .badBody(Sequence(6))),
        ] {
            #expect(throws: error) { try take(wrong) }
        }
        #expect(throws: ImportError.outOfOrder(Sequence(3))) {
            try ImportChunks.importGap(
                to: Sequence(3),
                for: topic,
                group: GroupID(7),
                entry: entry(chunks)
            )
        }
    }
}
