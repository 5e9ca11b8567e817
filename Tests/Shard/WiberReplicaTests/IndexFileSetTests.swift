import Testing
import WiberBase
import WiberIndexFiles

@testable import WiberReplica

@Suite("The index files of a replica")
struct IndexFileSetTests {
    private func range(_ start: UInt64, _ end: UInt64) -> Range<Sequence> {
        Sequence(start)..<Sequence(end)
    }

    private func file(_ start: UInt64, _ end: UInt64, entry: UInt64 = 1) -> IndexFile {
        let last = EntryID(index: LogIndex(entry), term: Term(1))
        return IndexFile(
            store: .zero,
            group: GroupID(1),
            seed: 0,
            range: range(start, end),
            last: last,
            number: entry
        )
    }

    @Test func `a start prefers longer and newer files, and finds the gaps`() {
        let (merged, rewritten) = (file(5, 20), file(30, 40, entry: 2))
        let set = IndexFileSet([file(30, 40), file(5, 10), merged, rewritten, file(10, 20)])
        #expect(set.files == [merged, rewritten])
        #expect(set.gaps == [range(0, 5), range(20, 30)])
        #expect(set.end == Sequence(40))
    }

    @Test func `a damaged file is a gap until all of its range is covered`() {
        var set = IndexFileSet([file(0, 10), file(10, 20)])
        set.discard(path: file(0, 10).path)
        #expect(set.hasGap(in: range(9, 12)))
        #expect(!set.hasGap(in: range(10, 12)))
        set.cover(range(0, 4), with: file(0, 4))
        #expect(set.gaps == [range(4, 10)])
        set.cover(range(4, 10), with: nil)
        #expect(set.gaps.isEmpty)
        #expect(set.files == [file(0, 4), file(10, 20)])
    }

    @Test func `a merge spans a range without messages, but no gap or busy file`() {
        let files = [file(0, 1), file(1, 2), file(3, 4), file(4, 5), file(5, 6)]
        var set = IndexFileSet(files)
        #expect(set.merges(bytesMax: 1 << 20, isBusy: { _ in false }).isEmpty)
        set.cover(range(2, 3), with: nil)
        #expect(set.merges(bytesMax: 1 << 20, isBusy: { _ in false }) == [files])
        #expect(set.merges(bytesMax: 1 << 20, isBusy: { $0 == files[1] }).isEmpty)
        set.cover(range(0, 6), with: file(0, 6))
        #expect(set.files == [file(0, 6)])
    }
}
