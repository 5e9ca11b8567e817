import Testing
import WiberBackup
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberTopic

@testable import WiberSnapshot

@Suite("Reading and writing the snapshots of nats-server")
struct SnapshotDecoderTests {
    private static let releases = ["2.10", "2.11", "2.12", "2.14", "2.15"]

    private func entry(
        _ name: String,
        sequence: UInt64 = 0,
        time: Int64 = 1,
        headers: String = "",
        _ payload: String = ""
    ) -> [UInt8] {
        var bytes: [UInt8] = []
        SnapshotEntry(
            nameLength: UInt64(name.utf8.count),
            time: time,
            sequence: sequence,
            headerLength: UInt64(headers.utf8.count),
            payloadLength: UInt64(payload.utf8.count)
        ).encode(into: &bytes)
        return bytes + name.utf8 + headers.utf8 + payload.utf8
    }

    private func snapshot(state: String = "{}", _ entries: [UInt8]...) -> [UInt8] {
        let end: [UInt8] = [0, 0, 0, 0, 0]
        return compressed(SnapshotEntry.magic + entry("state.json", state) + entries.joined() + end)
    }

    private func expectSample(_ restored: Restored) throws {
        #expect(restored.sequences == [2, 3, 5, 7, 8, 9, 10, 11])
        #expect(restored.next == Sequence(13) && restored.foreignSubjects.isEmpty)
        #expect(try restored.field(of: 7) { $0.payload.count } == 100_000)
        #expect(try restored.field(of: 9) { $0.id.map(ByteString.init(bytes:)) } == "id-9")
        let work = try #require(restored.consumers["work"]).progress
        #expect(
            work.timers.map { [$0.sequence.rawValue, $0.deliveries] } == [
                [3, 1], [5, 2], [9, 1],
            ]
        )
        #expect(work.cursor == Sequence(10) && work.isExhausted(Sequence(8)))
        #expect(work.ackFloor == ConsumerPosition(consumer: 1, stream: Sequence(2)))
        // The ack wait is an hour.
        let wait = work.timers[0].dueAt.rawValue - restored.messages[0].time.rawValue
        #expect((3_598...3_602).contains(wait / 1_000_000_000))
        let other = restored.consumers[ByteString(String(repeating: "grün", count: 30))]
        #expect(other?.progress.cursor == Sequence(13))
    }

    @Test(arguments: releases, [1, .max])
    func `a snapshot of each release has its messages and consumers`(
        release: String,
        size: Int
    ) throws {
        try expectSample(try Restored(try sample(release), chunkSize: size))
    }

    @Test func `a written snapshot reads back`() throws {
        let original = try Restored(try sample("2.14"))
        var (builder, writer) = (MessageBlockBuilder(), BlockWriter())
        for message in original.messages {
            _ = try message.body.withUnsafeBytes {
                builder.append(
                    message.sequence,
                    message.time,
                    lamport: 1,
                    try MessageBody.decode($0)
                )
            }
        }
        var blocks = [writer.block(.messages, builder.finish()), writer.block(.end, [])][...]
        let topic = TopicBlock(
            backup: .zero,
            takenAt: .zero,
            firstSequence: Sequence(2),
            nextSequence: Sequence(13),
            totals: BackupTotals(),
            configuration: Restored.topic
        )
        let state = Array(#"{"last_seq":12,"consumer_count":2}"#.utf8)
        var encoder = SnapshotEncoder(topic, state: state, consumers: original.consumers.all)
        while case let step = encoder.advance(), step != .done {
            if step == .needsBlock { try encoder.add(blocks.removeFirst()) }
        }
        let copy = try Restored(encoder.take(.max))
        try expectSample(copy)
        #expect(copy.messages.map(\.body) == original.messages.map(\.body))
        #expect(copy.consumers.checkpoint == original.consumers.checkpoint)
    }

    @Test func `a snapshot of 2.9 is refused with advice`() throws {
        let error = #expect(throws: SnapshotError.self) { try Restored(try sample("2.9")) }
        #expect(error?.description.contains("Restore it into nats-server 2.10") == true)
    }

    @Test(arguments: ["2.14", "2.15"])
    func `a cut or a changed byte is detected`(release: String) throws {
        let bytes = try sample(release)
        for position in stride(from: bytes.count - 1, through: 0, by: -13) {
            #expect(throws: SnapshotError.incomplete) { try Restored(Array(bytes[..<position])) }
            var changed = bytes
            changed[position] ^= 4
            // An offset may change to that of equal bytes.
            if let restored = try? Restored(changed) { try expectSample(restored) }
        }
    }

    @Test func `an index that is newer than the blocks deletes nothing`() throws {
        var plain = try decompressed(try sample("2.14"))
        let start = try #require(plain.firstRange(of: Array("msgs/1.blk\0".utf8))).lowerBound
        let header = try plain[start..<start + 512].withUnsafeBytes { try TarHeader.decode($0) }
        let length = try #require(header).length
        plain[start + 511 + length] ^= 1
        // The limit deleted message 1, so it has no tombstone.
        #expect(try Restored(compressed(plain)).sequences == [1, 2, 3, 5, 7, 8, 9, 10, 11])
        var state = SnapshotState()
        state.first = 2
        try expectSample(try Restored(compressed(plain), state: state))
    }

    @Test func `equal and decreasing timestamps are made to increase`() throws {
        let times: [Int64] = [-5, 70, 70, 60, 90]
        let entries = times.enumerated().flatMap {
            entry("s.a", sequence: UInt64($0 + 1), time: $1)
        }
        #expect(
            try Restored(snapshot(entries)).messages.map(\.time.rawValue) == [1, 70, 71, 72, 90]
        )
    }

    @Test func `headers set the TTL and the positions of sources, and lose their status`() throws {
        var topic = Restored.topic
        topic.allowsTimeToLive = true
        var origins = [TopicConfiguration.Origin(name: "O"), TopicConfiguration.Origin(name: "O")]
        (origins[0].filter, origins[1].filter) = ("a.>", "b.>")
        topic.stream.copying.sources = origins
        func block(_ line: String) -> String { "NATS/1.0\r\n\(line)\r\n\r\n" }
        let bytes = snapshot(
            entry("a.1", sequence: 1, headers: block("Nats-Stream-Source: O 7 a.> > a.1")),
            entry("b.1", sequence: 2, headers: block("Nats-Stream-Source: O 4 b.> > b.1")),
            entry("old.x", sequence: 3, headers: block("Nats-TTL: 2s")),
            entry("s.a", sequence: 4, headers: "NATS/1.0 409 Consumer Deleted\r\n\r\n")
        )
        let restored = try Restored(bytes, topic: topic)
        #expect(origins.map { restored.consumers.positions[$0.key]?.next.rawValue } == [8, 5])
        #expect(try restored.field(of: 3, \.timeToLive) == 2_000_000_000)
        #expect(try restored.field(of: 4) { $0.headers?.count } == 12)
        #expect(restored.foreignSubjects == ["old.>"])
    }

    @Test func `a consumer ahead of the messages moves back, and an ordered one is left out`()
        throws
    {
        let state =
            #"{"delivered":{"consumer_seq":9,"stream_seq":18446744073709551615},"#
            + #""pending":{"1":{"Sequence":1},"5":{"Sequence":5}},"redelivered":{"0":1}}"#
        let bytes = snapshot(
            state: #"{"consumer_count":2}"#,
            entry("consumers/a", #"{"config":{"ack_policy":"explicit"},"state":\#(state)}"#),
            entry("consumers/b", #"{"config":{"ack_policy":"none"},"state":{}}"#),
            entry("s.a", sequence: 1)
        )
        let consumers = try Restored(bytes).consumers
        #expect(
            consumers.all.map {
                [$0.progress.cursor.rawValue, UInt64($0.progress.ackPendingCount)]
            } == [[2, 1]]
        )
    }

    @Test func `invalid entries are refused before they are read into memory`() {
        var huge: [UInt8] = []
        SnapshotEntry(sequence: 1, payloadLength: .max).encode(into: &huge)
        for bytes in [
            snapshot(huge), snapshot(entry("a b", sequence: 1)),
            snapshot(entry("a..b", sequence: 1)),
            snapshot(entry("a\r\nb", sequence: 1)), snapshot(entry("a", sequence: .max)),
            snapshot(entry("a", sequence: 2), entry("a", sequence: 2)),
            snapshot(entry("a", sequence: 1, time: .max)),
            snapshot(state: #"{"consumer_count":1}"#),
            snapshot(state: #"{"last_seq":18446744073709551615}"#),
            compressed(Array(repeating: 1, count: 512)),
        ] {
            let error = #expect(throws: SnapshotError.self) { try Restored(bytes) }
            #expect(error != .incomplete)
        }
    }

    @Test func `a consumer with too many redeliveries is refused`() {
        let counts = (1...SnapshotProgress.entriesMax + 1).map { #""\#($0)":1"# }
        let state = #"{"redelivered":{\#(counts.joined(separator: ","))}}"#
        let bytes = snapshot(
            state: #"{"consumer_count":1}"#,
            entry("consumers/a", #"{"config":{"ack_policy":"explicit"},"state":\#(state)}"#)
        )
        let error = #expect(throws: SnapshotError.self) { try Restored(bytes) }
        #expect(error != .incomplete)
    }

    @Test func `highly compressed input is decoded in small steps`() throws {
        let payload = String(repeating: "x", count: 100_000)
        let entries = (1...60).flatMap { entry("s.a", sequence: $0, time: Int64($0), payload) }
        let restored = try Restored(snapshot(entries))
        #expect(restored.messages.count == 60 && restored.largestWork < 2 << 20)
    }

    @Test(arguments: 1...20 as ClosedRange<UInt64>)
    func `the deleted set returns exactly its members`(seed: UInt64) throws {
        var (random, set, expected) = (RandomSource(seed: seed), DeletedSet(), Set<UInt64>())
        var start: UInt64 = 0
        for _ in 0..<20 {
            let (single, end) = (random.next() % 7_000, start + random.next() % 100)
            for sequence in single...single + random.next() % 70 {
                try set.insert(sequence)
                expected.insert(sequence)
            }
            try set.append(from: start, to: end)
            expected.formUnion(start..<end)
            start = end + random.next() % 600
        }
        var (found, work) = ([UInt64](), 0)
        while case let ranges = set.takeRanges(before: Sequence(6_000), most: 3, work: &work),
            !ranges.isEmpty
        {
            found += ranges.flatMap { $0.lowerBound.rawValue..<$0.upperBound.rawValue }
        }
        #expect(found == expected.filter { (1..<6_000).contains($0) }.sorted())
    }
}
