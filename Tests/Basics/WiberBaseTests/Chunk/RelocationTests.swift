import Testing

@testable import WiberBase

@Suite("Chunks of relocated messages")
struct RelocationTests {
    /// The messages 1 to 8, in one chunk.
    private let original: Chunk = {
        var builder = ChunkBuilder()
        for number in UInt64(1)...8 {
            Array("message \(number)".utf8).withUnsafeBytes {
                let digest = number == 3 ? nil : Digest128(high: number, low: 1)
                _ = builder.append(
                    MessageBody(payload: $0),
                    time: Timestamp(100 + number),
                    digest: digest
                )
            }
        }
        var header = ChunkHeader()
        header.baseLamport = 50
        return builder.finish(header)
    }()

    private func relocate(
        _ kept: [UInt64],
        range: Range<UInt64> = 1..<9,
        deleted: [UInt64] = []
    ) -> Chunk {
        var rows: [Relocation.Row] = []
        for sequence in kept {
            original.forEachStoredRow(from: Sequence(sequence)) { row in
                let keepsBody = !deleted.contains(sequence)
                rows.append(Relocation.Row(row, keepsBody: keepsBody, windowStart: Timestamp(102)))
                return false
            }
        }
        var header = ChunkHeader()
        header.baseSequence = Sequence(9)
        let range = Sequence(range.lowerBound)..<Sequence(range.upperBound)
        return Relocation.finish(header, range: range, rows: rows)
    }

    private func describe(_ chunks: [Chunk], only kept: [UInt64]? = nil) -> [String] {
        var found: [String] = []
        for chunk in chunks {
            chunk.forEachMessage { message in
                guard kept?.contains(message.sequence.rawValue) ?? true else { return true }
                let text = String(decoding: message.body.payload, as: UTF8.self)
                found.append("\(message.sequence) \(message.time) \(message.lamport) \(text)")
                return true
            }
        }
        return found
    }

    @Test func `messages come back unchanged, as one valid chunk for each run`() throws {
        let chunk = try Chunk.decode(whole: relocate([2, 3, 4, 7]).bytes)
        #expect(chunk.header.count == 0 && chunk.header.nextSequence == Sequence(9))
        #expect(describe([chunk]).isEmpty)
        let relocation = try #require(Relocation(chunk))
        let gaps = relocation.gaps.map { $0.lowerBound.rawValue..<$0.upperBound.rawValue }
        #expect(gaps == [1..<2, 5..<7, 8..<9])
        let runs = try relocation.chunks().map { try Chunk.decode(whole: $0.bytes) }
        #expect(runs.map(\.header.count) == [3, 1])
        #expect(describe(runs) == describe([original], only: [2, 3, 4, 7]))
        let first = relocation.chunks(from: Sequence(3), byteBudget: 1)
        #expect(describe(first) == describe([original], only: [3, 4]))
    }

    @Test func `erasing a body keeps the chunk's identity and the other messages`() throws {
        let whole = relocate([2, 3, 4, 7])
        let erased = try #require(whole.erasing { $0 == Sequence(3) })
        let chunk = try Chunk.decode(whole: erased.bytes)
        #expect(chunk.header.checksum == whole.header.checksum)
        #expect(!chunk.bytes.contains("message 3".utf8))
        let relocation = try #require(Relocation(chunk))
        #expect(describe(relocation.chunks()) == describe([original], only: [2, 4, 7]))
        #expect(
            describe(relocation.chunks(from: Sequence(4))) == describe([original], only: [4, 7])
        )
    }

    private func digests(in chunk: Chunk) -> [UInt64] {
        var found: [UInt64] = []
        chunk.forEachStoredRow(from: Sequence(1)) { row in
            if let digest = row.digest { found.append(digest.high) }
            return true
        }
        return found
    }

    @Test func `a deleted message keeps only its digest, and readers see a gap`() throws {
        let chunk = try Chunk.decode(whole: relocate([1, 2, 3, 4, 7], deleted: [2, 7]).bytes)
        #expect(digests(in: chunk) == [2, 4, 7])
        #expect(!chunk.bytes.contains("message 2".utf8))
        let relocation = try #require(Relocation(chunk))
        let gaps = relocation.gaps.map { $0.lowerBound.rawValue..<$0.upperBound.rawValue }
        #expect(gaps == [2..<3, 5..<9] && relocation.lastSequence == Sequence(4))
        #expect(describe(relocation.chunks()) == describe([original], only: [1, 3, 4]))
    }

    @Test func `digests outlast the erasure of their bodies`() throws {
        let erased = try Chunk.decode(whole: try #require(original.erasing { _ in true }).bytes)
        #expect(describe([erased]).isEmpty && digests(in: erased) == [1, 2, 4, 5, 6, 7, 8])
    }

    @Test func `a relocation may have no messages`() throws {
        let relocation = try #require(Relocation(try Chunk.decode(whole: relocate([]).bytes)))
        #expect(relocation.gaps == [relocation.range] && relocation.chunks().isEmpty)
    }

    @Test func `damage in any byte is detected`() {
        let bytes = relocate([2, 7]).bytes
        for position in bytes.indices {
            var damaged = bytes
            damaged[position] ^= 1
            #expect(throws: CodecError.self) { try Chunk.decode(whole: damaged) }
        }
    }

    @Test func `messages out of order or out of range are refused`() {
        let invalid = [
            relocate([3, 2]), relocate([2, 2]), relocate([2], range: 3..<9),
            relocate([5], range: 1..<5), relocate([2], range: 1..<10), relocate([], range: 4..<4),
        ]
        for chunk in invalid {
            #expect(throws: CodecError.self) { try Chunk.decode(whole: chunk.bytes) }
        }
    }
}
