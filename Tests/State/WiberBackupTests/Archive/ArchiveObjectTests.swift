import Testing
import WiberBackup
import WiberBase
import WiberTopic

@Suite("Archive objects")
struct ArchiveObjectTests {
    private static let group = GroupID(7)
    private static let name = ArchiveName(
        first: Sequence(3),
        last: Sequence(12),
        term: Term(4),
        attempt: 9
    )

    private func object(_ sequences: [UInt64] = [3, 4, 9], length: Int = 5) -> [UInt8] {
        var builder = ArchiveObjectBuilder(Self.name, group: Self.group, topic: "Orders")
        let payload = [UInt8](repeating: 120, count: length)
        for sequence in sequences {
            payload.withUnsafeBytes { payload in
                let body = MessageBody(payload: payload)
                builder.add(
                    Message(
                        sequence: Sequence(sequence),
                        time: Timestamp(1_000 + sequence),
                        lamport: 1,
                        length: body.encodedLength,
                        body: body
                    )
                )
            }
        }
        return builder.finish()
    }

    private func read(_ bytes: [UInt8]) throws -> [UInt64] {
        try ArchiveObject(bytes, Self.name, Self.group).messages.map(\.sequence.rawValue)
    }

    @Test func `an object round-trips with one block or many`() throws {
        #expect(try read(object()) == [3, 4, 9])
        #expect(try read(object([3, 5, 6, 12], length: 900_000)) == [3, 5, 6, 12])
        #expect(try read(object([])) == [])
    }

    @Test func `every flipped bit is detected`() {
        let bytes = object()
        for bit in 0..<bytes.count * 8 {
            var damaged = bytes
            damaged[bit / 8] ^= 1 << UInt8(bit % 8)
            #expect(throws: BackupError.self, "bit \(bit)") { try read(damaged) }
        }
    }

    @Test func `truncated objects and trailing data are rejected`() {
        let bytes = object()
        for count in 0..<bytes.count {
            #expect(throws: BackupError.self, "\(count) bytes") {
                try read(Array(bytes.prefix(count)))
            }
        }
        #expect(throws: BackupError.self) { try read(bytes + [0]) }
        #expect(throws: BackupError.self) { try read(bytes + bytes) }
    }

    @Test func `an object that does not match its name or group is rejected`() {
        let bytes = object()
        let other = ArchiveName(
            first: Sequence(3),
            last: Sequence(13),
            term: Term(4),
            attempt: 9
        )
        #expect(throws: BackupError.self) { try ArchiveObject(bytes, other, Self.group) }
        #expect(throws: BackupError.self) { try ArchiveObject(bytes, Self.name, GroupID(8)) }
        #expect(throws: BackupError.self) { try read(object([2, 3])) }
        #expect(throws: BackupError.self) { try read(object([3, 13])) }
    }

    @Test func `file names round-trip, and other names are rejected`() {
        #expect(ArchiveName(file: Self.name.file) == Self.name)
        for file in ["", ".wba", "x.wba", Self.name.file + "x", "0" + Self.name.file] {
            #expect(ArchiveName(file: file) == nil, "\(file)")
        }
        let zeros = String(repeating: "0", count: 16)
        let ones = String(repeating: "f", count: 16)
        #expect(ArchiveName(file: "\(zeros)-\(zeros)-\(zeros)-\(zeros).wba") == nil)
        #expect(ArchiveName(file: "\(ones)-\(ones)-\(ones)-\(ones).wba") == nil)
        #expect(ArchiveName(file: Self.name.file.uppercased()) == nil)
    }

    /// The model picks the highest-ranked object that begins at or before each sequence.
    @Test(arguments: 1...40 as ClosedRange<UInt64>)
    func `an outranked object is ignored from where a later one begins`(seed: UInt64) {
        var random = RandomSource(seed: seed)
        let names = (0..<8).map { attempt in
            let first = 1 + random.next() % 30
            return ArchiveName(
                first: Sequence(first),
                last: Sequence(first + random.next() % 12),
                term: Term(random.next() % 4),
                attempt: UInt64(attempt)
            )
        }
        var found: [UInt64: ArchiveName] = [:]
        var next = Sequence(1)
        while let part = ArchivePart.find(among: names, from: next, before: Sequence(35)) {
            #expect(part.from >= next && part.through >= part.from)
            for number in part.from.rawValue...part.through.rawValue { found[number] = part.name }
            next = part.through.next
        }
        for number in 1..<35 as Range<UInt64> {
            let begun = names.filter { $0.first.rawValue <= number }
            let latest = begun.max { $1.outranks($0) }
            let best = latest.flatMap { $0.last.rawValue >= number ? $0 : nil }
            #expect(found[number] == best, "\(number)")
        }
    }
}
