import Testing
import WiberBase

@testable import WiberTopic

private func range(_ sequences: Range<UInt64>, attempt: UInt64 = 1) -> ArchivedRange {
    var range = ArchivedRange(
        name: ArchiveName(.messages, term: Term(1), attempt: attempt, key: .plain),
        sequences: Sequence(sequences.lowerBound)..<Sequence(sequences.upperBound),
        asOf: LogIndex(1)
    )
    (range.messages, range.bodyBytes) = (UInt32(sequences.count), 2 * UInt32(sequences.count))
    range.lastTime = Timestamp(10 * sequences.upperBound)
    return range
}

private func entry(_ ranges: ArchivedRange..., asOf: UInt64 = 1) -> ArchiveEntry {
    var entry = ArchiveEntry(previous: .zero, asOf: LogIndex(asOf))
    entry.ranges = ranges
    return entry
}

@Suite("Names and log entries of the archive")
struct ArchiveEntryTests {
    private func decoded(_ bytes: [UInt8], index: UInt64 = 9, next: UInt64 = 1_000) -> ArchiveEntry?
    {
        var header = ChunkHeader()
        (header.kind, header.index, header.baseSequence) = (
            .archive, LogIndex(index), Sequence(next)
        )
        return ArchiveEntry(Chunk.control(header, bytes: bytes))
    }

    @Test(arguments: [ArchiveKeyID.plain, ArchiveKeyID(0xabc)])
    func `a name has one form as a file`(key: ArchiveKeyID) {
        let name = ArchiveName(.manifest, term: Term(26), attempt: 2, key: key)
        #expect(name.file == "000000000000001a-0000000000000002.manifest" + key.suffix)
        #expect(ArchiveName(file: name.file) == name)
        for other in ["", "keep", "1a-2.manifest", name.file + ".tmp", name.file.uppercased()] {
            #expect(ArchiveName(file: other) == nil)
        }
        #expect(name < ArchiveName(.messages, term: Term(27), attempt: 1, key: .plain))
    }

    @Test func `a folder names its group, and no topic name can leave it`() {
        let topic = TopicName(qualified: "..")
        let folder = ArchiveName.folder(
            cluster: UniqueID(high: 1, low: 2),
            group: GroupID(7),
            topic: topic
        )
        let parts = folder.split(separator: "/").map(String.init)
        #expect(parts.count == 2 && ArchiveName.group(ofFolder: parts[1]) == GroupID(7))
        #expect(ArchiveName.group(ofFolder: "notes") == nil)
    }

    @Test func `an entry reads back, and damaged bytes never trap`() {
        var original = entry(range(1..<10), range(10..<900), asOf: 8)
        original.gaps = [Sequence(1)..<Sequence(2), Sequence(300)..<Sequence(900)]
        let bytes = original.encoded
        #expect(decoded(bytes) == original)
        for position in bytes.indices {
            #expect(decoded(Array(bytes[..<position])) != original)
            var changed = bytes
            changed[position] ^= 0x80
            #expect(decoded(changed) != original)
        }
    }

    @Test func `an entry is invalid if it has a hole, or reaches beyond itself`() {
        let bytes = entry(range(1..<10), asOf: 8).encoded
        #expect(decoded(bytes, index: 8) == nil && decoded(bytes, next: 9) == nil)
        #expect(decoded(bytes + [8, 2]) == nil && decoded(entry().encoded) == nil)
        #expect(decoded(entry(range(1..<10), range(11..<20)).encoded) == nil)
    }
}

@Suite("The table of archived ranges")
struct ArchiveTableTests {
    private var table = ArchiveTable()

    init() {
        table.add(entry(range(1..<10), asOf: 2), at: LogIndex(3))
        table.add(entry(range(10..<20), range(20..<30), asOf: 5), at: LogIndex(7))
    }

    @Test func `ranges are found by sequence and by time`() {
        #expect(
            [0, 1, 9, 10, 29, 30].map { table.position(of: Sequence($0)) } == [
                nil, 0, 0, 1, 2, nil,
            ]
        )
        #expect([0, 100, 101, 301].map { table.position(since: Timestamp($0)) } == [0, 0, 1, nil])
        #expect(table.totals.objects == 3 && table.totals.messages == 29)
    }

    @Test mutating func `an entry replaces the ranges that it overlaps, once`() {
        table.add(entry(range(10..<40, attempt: 2), asOf: 8), at: LogIndex(9))
        table.add(entry(range(10..<20), asOf: 5), at: LogIndex(7))
        #expect(Array(table) == [range(1..<10), range(10..<40, attempt: 2)])
        #expect(table.newestEntry(besides: Sequence(10)..<Sequence(50)) == LogIndex(3))
    }

    @Test mutating func `the log is kept from the oldest record on, until that is repeated`() {
        #expect(table.keptFrom == LogIndex(3) && table.firstPosition(needing: LogIndex(2)) == nil)
        var repeated = entry(range(1..<10), asOf: 10)
        repeated.gaps = [Sequence(2)..<Sequence(3), Sequence(5)..<Sequence(6)]
        table.add(repeated, at: LogIndex(11))
        #expect(table.keptFrom == LogIndex(6) && table.firstPosition(needing: LogIndex(6)) == 1)
        #expect(table.recordBytes == 3 * ArchivedRange.encodedSize + 4)
        table.drop(before: Sequence(30))
        #expect(table.isEmpty && table.keptFrom == LogIndex(.max))
    }

    @Test mutating func `a table with a hole covers nothing`() {
        #expect(table.end(from: Sequence(5)) == Sequence(30))
        table.add(entry(range(40..<50), asOf: 8), at: LogIndex(9))
        #expect(table.end(from: Sequence(5)) == Sequence(5))
        table.drop(before: Sequence(30))
        #expect(
            table.end(from: Sequence(30)) == Sequence(30)
                && table.end(from: Sequence(40)) == Sequence(50)
        )
    }
}

@Suite("Retention of archived messages")
struct ArchivedRetentionTests {
    /// Returns the header of a new leader's trim, in a topic of 30 messages in three objects.
    private func trim(
        _ limits: TopicConfiguration.Retention,
        removing: UInt64? = nil,
        hold: UInt64? = nil
    ) -> ChunkHeader? {
        var topic = TopicState(configuration: configuration())
        for wall in UInt64(1)...30 { _ = topic.publish("a", wall: wall) }
        if let removing { topic.remove(Sequence(removing), length: 2) }
        topic.applied(topic.finished(at: 1))
        let bytes = entry(range(1..<11), range(11..<21), range(21..<31)).encoded
        let (group, term) = (GroupID(7), Term(1))
        topic.follow(
            topic.control(
                .archive,
                bytes,
                group: group,
                entry: EntryID(index: LogIndex(2), term: term),
                wall: Timestamp(40)
            )
        )
        var limited = configuration(limits)
        limited.keepFrom = hold
        topic.configure(limited)
        let entry = EntryID(index: LogIndex(3), term: term)
        return topic.trimChunk(
            group: group,
            entry: entry,
            wall: Timestamp(300),
            expiry: Timestamp(300)
        )?.header
    }

    @Test(
        arguments: [
            .init(maxMessages: 10), .init(maxMessages: 1), .init(maxBytes: 20), .init(maxAge: 50),
        ] as [TopicConfiguration.Retention]
    )
    func `whole objects expire without their rows`(limits: TopicConfiguration.Retention) {
        let header = trim(limits)
        #expect(header?.firstSequence == Sequence(21))
        #expect(header?.liveMessages == 10 && header?.liveBytes == 20)
    }

    @Test func `an object stays if one of its messages must`() {
        #expect(trim(.init(maxMessages: 11))?.firstSequence == Sequence(11))
        #expect(trim(.init(maxMessages: 1), hold: 20)?.firstSequence == Sequence(11))
    }

    @Test func `an object with a deleted message needs its rows`() {
        #expect(trim(.init(maxMessages: 1), removing: 15)?.firstSequence == Sequence(11))
    }
}
