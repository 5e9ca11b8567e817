import Testing
import WiberBase
import WiberSubject

@testable import WiberJetStreamService
@testable import WiberTopic

@Suite("Listings and tallies of many subjects")
struct SubjectListingTests {
    private func messages(_ subject: [UInt8], _ sequences: [Sequence]) -> SubjectMessages {
        let rows = sequences.map { MessageIndex.Row(sequence: $0, length: 1) }
        return SubjectMessages(subject: subject, rows: rows[...], removed: SequenceSet())
    }

    @Test func `a late page starts at the previous one, and ends the scan`() {
        let (offset, padding) = (19_000_000, [UInt8](repeating: 120, count: 4_000))
        var listing = SubjectListing(offset: offset, skipped: offset - 10)
        for number in 1_000..<2_000 where !listing.hasEnough {
            listing.add(messages(padding + Array("\(number)".utf8), [Sequence(1)]))
        }
        #expect(listing.total == offset + listing.page.count + 1)
        var bookmarks = SubjectBookmarks()
        let key = SubjectBookmarks.Key(group: GroupID(7), filter: Array(">".utf8))
        bookmarks.note(listing, key, now: .zero)
        let start = bookmarks.start(for: offset + listing.page.count, key, now: .zero)
        #expect(start?.offset == offset)
        #expect(start?.subject == padding + Array("1010".utf8))
        #expect(bookmarks.start(for: .max, key, now: .zero)?.offset == nil)
    }

    @Test(arguments: [0, 1, 2, 150, 299, 300, 301])
    func `a tally finds the kept messages among a billion sequences`(keep: Int) {
        let all = (UInt64(1)...300).map { (number: UInt64) in Sequence(number * number * number) }
        var tally = PurgeTally(keep: UInt64(keep), in: Sequence(1)..<Sequence(1 << 30))
        var result: (end: Sequence, count: UInt64)?
        for _ in 0..<3 where result == nil {
            let range = tally.range
            tally.add(messages([97], all.filter { range.contains($0) }))
            result = tally.finishPass()
        }
        let (end, expected) = (result?.end ?? .zero, max(0, 300 - keep))
        #expect(result?.count == UInt64(expected))
        #expect(all.count { $0 < end } == expected)
    }
}
