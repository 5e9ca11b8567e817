import Testing
import WiberBase

@testable import WiberTopic

@Suite("Rollups that a leader may have left unfinished")
struct UnfinishedRollupsTests {
    private static let full = ChunkHeader.removalsMax

    /// The header of a chunk with ten messages from `first` on, or of a control chunk.
    private func header(
        _ kind: ChunkKind,
        term: UInt64,
        from first: UInt64 = 1,
        removals: Int = 0
    ) -> ChunkHeader {
        var header = ChunkHeader()
        header.kind = kind
        header.term = Term(term)
        header.baseSequence = Sequence(first)
        header.count = kind == .messages ? 10 : 0
        header.removalCount = UInt16(removals)
        return header
    }

    /// The sequences that a new leader must check after this log.
    private func suspects(_ log: [ChunkHeader]) -> [UInt64] {
        var rollups = UnfinishedRollups()
        for header in log { rollups.committed(header) }
        var found: [UInt64] = []
        while let next = rollups.next(from: Sequence(1)) {
            found.append(next.rawValue)
            rollups.finished = next.next
        }
        return found
    }

    @Test func `the full chunks at the end of a term are checked`() {
        let log = [
            header(.messages, term: 1, from: 1, removals: 3),
            header(.messages, term: 1, from: 11, removals: Self.full),
            header(.trim, term: 1, removals: Self.full),
            header(.messages, term: 1, from: 21, removals: Self.full),
            header(.trim, term: 1),
        ]
        #expect(suspects(log) == [])
        #expect(suspects(log + [header(.noOp, term: 2)]) == Array(11...30))
    }

    @Test(arguments: [ChunkKind.messages, .trim])
    func `nothing is unfinished after a chunk of the same term that is not full`(kind: ChunkKind) {
        let first = header(.messages, term: 1, removals: Self.full)
        let second = header(kind, term: 1, from: 11, removals: Self.full - 1)
        #expect(suspects([first, second, header(.noOp, term: 2)]) == [])
    }

    @Test func `a chunk is also full when its messages leave no space`() {
        var large = header(.messages, term: 1, removals: 7)
        large.length = UInt32(ChunkHeader.lengthMax - Removal.size + 1)
        #expect(suspects([large, header(.noOp, term: 2)]) == Array(1...10))
    }

    @Test func `excess ranges are merged and not dropped`() {
        let firsts = (0..<40).map { UInt64($0) * 100 + 1 }
        let log = firsts.map { header(.messages, term: $0, from: $0, removals: Self.full) }
        let found = Set(suspects(log + [header(.noOp, term: 9_999)]))
        #expect(firsts.allSatisfy { found.isSuperset(of: $0..<$0 + 10) })
    }
}
