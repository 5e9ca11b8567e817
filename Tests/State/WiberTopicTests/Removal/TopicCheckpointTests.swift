import TestDisk
import Testing
import WiberBase

@testable import WiberTopic

@Suite("The checkpoint of a topic's removals")
struct TopicCheckpointTests {
    private func decode(_ bytes: [UInt8]) -> TopicCheckpoint? {
        bytes.withUnsafeBytes { try? TopicCheckpoint(decoding: $0) }
    }

    private func recorded(_ number: Int = 1) throws -> [UInt8] {
        let samples = try Recording.samples(of: "removals")
        return try #require(samples["removals.contents.\(number)"])
    }

    @Test func `a checkpoint of any entry and the rest of the log equal a full replay`() throws {
        let settings = configuration(.init(maxPerSubject: 2))
        var leader = TopicState(configuration: settings)
        var replayed = TopicState(configuration: settings)
        var log: [Chunk] = []
        var checkpoints: [[UInt8]] = []
        for index in UInt64(1)...30 {
            for number in 0...index % 4 {
                _ = leader.publish("x", subject: "s.\(index * number % 7)", wall: index)
            }
            if index.isMultiple(of: 5) { leader.erase(Sequence(index), length: 1) }
            let chunk = leader.finished(at: index)
            // The new chunk is not committed yet.
            checkpoints.append(TopicCheckpoint(of: leader, at: LogIndex(index - 1)).encoded)
            leader.applied(chunk)
            _ = leader.takeErasures()
            replayed.recovered(chunk)
            log.append(chunk)
        }
        let expected = TopicCheckpoint(of: replayed, at: LogIndex(30)).encoded
        let erasures = replayed.takeErasures()
        #expect(erasures.count == 6)
        for (index, bytes) in checkpoints.enumerated() {
            var topic = TopicState(configuration: settings)
            let checkpoint = try #require(decode(bytes))
            checkpoint.restore(&topic, at: LogIndex(UInt64(index)), start: LogIndex(1))
            // A replay may start earlier, for the message IDs.
            for chunk in log[max(0, index - 3)...] { topic.recovered(chunk) }
            #expect(TopicCheckpoint(of: topic, at: LogIndex(30)).encoded == expected)
            #expect(topic.removedCount == replayed.removedCount)
            #expect(topic.takeErasures() == erasures)
        }
    }

    @Test func `the recorded checkpoint keeps its meaning`() throws {
        let bytes = try recorded()
        let checkpoint = try #require(decode(bytes))
        var topic = TopicState(configuration: configuration())
        checkpoint.restore(&topic, at: LogIndex(9), start: LogIndex(1))
        #expect(TopicCheckpoint(of: topic, at: LogIndex(9)).encoded == bytes)
        let runs = topic.removals.committed.runs(from: .zero, to: Sequence(99_999), most: 9)
        #expect(runs.map(\.lowerBound.rawValue) == [3, 5, 4_096])
        #expect(topic.removedCount == 8_194)
        #expect(topic.relocations.place(of: Sequence(7)) == .entry(LogIndex(6)))
        #expect(topic.relocations.place(of: Sequence(8)) == .gap(next: Sequence(9)))
        let erasure = Erasure(first: Sequence(5), end: Sequence(6), entry: LogIndex(4))
        #expect(topic.takeErasures() == [erasure])
        #expect(topic.unfinishedRollups.next(from: .zero) == Sequence(10))
        #expect(topic.archive.lastDeletion == LogIndex(4))
        #expect(topic.limitSweep.logged?.limit == SweptLimit(limit: 3, heldFrom: Sequence(50)))
    }

    @Test func `the recorded checkpoint of a job queue keeps its meaning`() throws {
        let bytes = try recorded(2)
        var settings = configuration()
        settings.stream.queue = JobQueue()
        var topic = TopicState(configuration: settings)
        try #require(decode(bytes)).restore(&topic, at: LogIndex(9), start: LogIndex(1))
        #expect(TopicCheckpoint(of: topic, at: LogIndex(9)).encoded == bytes)
        #expect(topic.removals.committed.count == 4_091)
        let sequences: [UInt64] = [4_097, 4_098, 4_099, 4_100, 4_103, 8_191]
        let forms = sequences.map { topic.forms.form(of: Sequence($0)) }
        #expect(forms == [.delayed, .delayed, .dead, nil, .dead, .schedule])
        #expect(topic.forms.dead.bytes == 70)
    }

    @Test func `entries that the log has lost since are forgotten`() throws {
        let bytes = try recorded()
        let checkpoint = try #require(decode(bytes))
        var topic = TopicState(configuration: configuration())
        checkpoint.restore(&topic, at: LogIndex(9), start: LogIndex(7))
        #expect(topic.relocations.lastIndex == .zero)
        #expect(!topic.hasErasures)
    }

    @Test(arguments: [1, 2])
    func `no prefix decodes, and no flipped bit traps`(number: Int) throws {
        let intact = try recorded(number)
        for offset in intact.indices {
            #expect(decode(Array(intact[..<offset])) == nil)
            for bit in [0, 7] {
                var bytes = intact
                bytes[offset] ^= 1 << bit
                guard let encoded = decode(bytes)?.encoded else { continue }
                #expect(decode(encoded)?.encoded == encoded)
            }
        }
    }

    @Test func `the swept limit and the flags have their recorded bytes`() throws {
        var header = ChunkHeader()
        header.kind = .trim
        header.isIndexed = true
        header.isSwept = true
        let samples = [SweptLimit(limit: 3, heldFrom: Sequence(50))]
        let differences = try Recording.differences(of: "swept", samples) {
            $1 += Chunk.control(header, bytes: $0.encoded).bytes
        } decode: {
            SweptLimit(try Chunk.decode($0.bytes))
        }
        #expect(differences == [])
    }
}
