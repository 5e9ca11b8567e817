import Testing
import WiberBase
import WiberSubject

@Suite("The index of messages by subject")
struct MessageIndexTests {
    private func index(of count: UInt64) -> MessageIndex {
        var index = MessageIndex(from: Sequence(1), seed: 1)
        for number in 1...count {
            Array("a".utf8).withUnsafeBytes { subject in
                let row = MessageIndex.Row(sequence: Sequence(number), length: 1)
                _ = index.append(subject, row, isNew: false)
            }
        }
        return index
    }

    @Test func `pruning the oldest messages does not scan the others`() {
        var index = index(of: 10_000)
        var checks = 0
        for head in UInt64(1)...9_000 {
            index.prune(0, limit: nil) { sequence in
                checks += 1
                return sequence.rawValue <= head
            }
        }
        #expect(checks < 100_000)
        #expect(index.newest(0) { $0.rawValue <= 9_000 }?.sequence == Sequence(10_000))
    }

    @Test func `a subject within its limit is not scanned on every prune`() {
        var index = index(of: 10_000)
        index.goneFromWithin()
        var checks = 0
        for head in UInt64(1)...2_000 {
            index.prune(0, limit: 10_000) { sequence in
                checks += 1
                return sequence.rawValue <= head
            }
        }
        #expect(checks < 100_000)
    }

    @Test func `deleted rows in the middle are pruned only when a compaction is due`() {
        var index = index(of: 200)
        let before = index.byteCount
        index.prune(0, limit: nil) { $0.rawValue.isMultiple(of: 2) }
        #expect(index.byteCount < before)
        let once = index.byteCount
        index.prune(0, limit: nil) { $0.rawValue != 1 }
        #expect(index.byteCount == once)
        index.prune(0, limit: 1) { $0.rawValue != 1 }
        #expect(index.byteCount < once)
    }
}
