import Testing
import WiberBase

@Suite("The forms of a chunk's rows")
struct ChunkFormsTests {
    /// Builds the messages from sequence 1 on, each of which is one byte longer than the last.
    private func chunk(
        _ forms: [JobForm?],
        hasDigests: Bool = false,
        _ builder: inout ChunkBuilder
    ) throws -> Chunk {
        for (index, form) in forms.enumerated() {
            [UInt8](repeating: 0x61, count: index).withUnsafeBytes {
                let digest = hasDigests ? Digest128(high: 1, low: 2) : nil
                let body = MessageBody(payload: $0)
                _ = builder.append(body, time: Timestamp(1), digest: digest, form: form)
            }
        }
        var header = ChunkHeader()
        header.baseSequence = Sequence(1)
        let removals = [Removal(first: Sequence(1), count: 1)]
        return try Chunk.decode(whole: builder.finish(header, removals: removals).bytes)
    }

    private func listed(_ chunk: Chunk) -> [String] {
        var found: [String] = []
        chunk.forEachForm { sequence, form, length, _ in
            found.append("\(sequence) \(form) \(length)")
        }
        return found
    }

    @Test(arguments: [false, true])
    func `random forms come back, beside digests and removals`(hasDigests: Bool) throws {
        var random = RandomSource(seed: 1)
        var builder = ChunkBuilder()
        let choices: [JobForm?] = [nil, nil, nil] + JobForm.allCases
        for round in 0..<200 {
            let forms = (0...round % 7).map { _ in choices[Int.random(in: 0..<6, using: &random)] }
            let chunk = try chunk(forms, hasDigests: hasDigests, &builder)
            let expected = zip(1..., forms).compactMap { number, form in
                form.map { "\(number) \($0) \(number)" }
            }
            #expect(listed(chunk) == expected)
            #expect(chunk.header.hasForms == !expected.isEmpty)
            var rows: [JobForm?] = []
            chunk.forEachStoredRow(from: .zero) { row in
                rows.append(row.form)
                #expect(row.body?.count == rows.count)
                return true
            }
            #expect(rows == forms)
        }
    }

    @Test func `the checksum covers the forms`() throws {
        var builder = ChunkBuilder()
        let chunk = try chunk([.dead, nil], &builder)
        for distance in 1...2 {
            var bytes = Array(chunk.bytes)
            bytes[chunk.header.bodiesOffset - distance] ^= 1
            #expect(throws: (any Error).self) { try Chunk.decode(whole: bytes) }
        }
    }

    @Test func `an erasure keeps the forms of the other rows`() throws {
        var builder = ChunkBuilder()
        let chunk = try chunk([.dead, .delayed, .schedule], &builder)
        let erased = try #require(chunk.erasing { $0 == Sequence(2) })
        let found = listed(try Chunk.decode(whole: erased.bytes))
        #expect(found.first == "1 dead 1")
        #expect(found.last == "3 schedule 3")
    }

    @Test func `a relocation keeps the forms of its live rows`() throws {
        var builder = ChunkBuilder()
        let original = try chunk(
            [.dead, nil, .dead, .delayed, .schedule],
            hasDigests: true,
            &builder
        )
        var rows: [Relocation.Row] = []
        original.forEachStoredRow(from: Sequence(2)) { row in
            let keepsBody = row.sequence != Sequence(4)
            rows.append(Relocation.Row(row, keepsBody: keepsBody, windowStart: .zero))
            return true
        }
        var header = ChunkHeader()
        header.baseSequence = Sequence(6)
        let chunk = Relocation.finish(header, range: Sequence(1)..<Sequence(6), rows: rows)
        #expect(listed(try Chunk.decode(whole: chunk.bytes)) == ["3 dead 3", "5 schedule 5"])
    }

    @Test(arguments: JobForm.allCases, ["", "acme"])
    func `a subject names its form and its key`(form: JobForm, key: String) {
        let subject = form.subject(key.utf8)
        #expect(JobForm(subject: subject) == form)
        #expect(form.name(in: subject).elementsEqual(key.utf8))
        let due = Timestamp(1_767_225_600_000_000_001)
        let timer = JobForm.timer(at: due, subject: subject)
        #expect((due.rawValue..<due.rawValue + 132_000).contains(timer.rawValue))
    }
}
