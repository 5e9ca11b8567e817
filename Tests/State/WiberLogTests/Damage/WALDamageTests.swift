import Testing
import WiberBase

@testable import WiberLog

/// See docs/design/write-ahead-log.md#page-cache, docs/design/write-ahead-log.md#torn-writes.
@Suite("Bit flips and truncations in the write-ahead log")
struct WALDamageTests {
    private static let size = Sweep.isFull ? Fixture.Size.full : .short

    private static func size(hasReplicas: Bool) -> Fixture.Size {
        var size = size
        size.hasReplicas = hasReplicas
        return size
    }

    /// The region of a WAL file that a byte belongs to.
    private enum Region: Hashable {
        case header
        /// A batch that was durable, and that replay needs.
        case batch
        /// The last batch, which is not recorded as durable.
        case last
        /// The zeros or old contents after the last batch.
        case rest
        /// A file that was created ahead of time, and that startup creates again.
        case spare

        init(_ path: String, _ byte: Int, _ fixture: Fixture) {
            let batches = fixture.batches
            if !fixture.logFiles.contains(path) {
                self = .spare
            } else if byte < WALFile.firstOffset {
                self = .header
            } else if batches.last.map({ $0.path == path && $0.range.contains(byte) }) ?? false {
                self = .last
            } else if batches.contains(where: { $0.path == path && $0.range.contains(byte) }) {
                self = .batch
            } else {
                self = .rest
            }
        }

        func allowed(hasReplicas: Bool) -> Set<Outcome> {
            switch self {
            case .header: hasReplicas ? [.waiting] : [.refused]
            case .batch: hasReplicas ? [.waiting, .noted] : [.refused]
            case .last: [.cut]
            case .rest: [.unchanged, .notedTail]
            case .spare: [.unchanged]
            }
        }
    }

    @Test func `the fixture contains every structure that can be damaged`() throws {
        for end in Fixture.End.allCases {
            let fixture = try Fixture(end, Self.size)
            #expect(
                fixture.intact.recovery.repairs == [] && fixture.intact.recovery.tornTail == nil
            )
            #expect(Set(fixture.batches.map(\.path)).count > 1)
            let used = fixture.batches.reduce(0) { $0 + $1.range.count }
            #expect(!Sweep.isFull || used >= 64 << 10, "\(used)")
            #expect((fixture.intact.contents == fixture.before.contents) == (end == .proven))
            #expect(fixture.intact.contents.groups.count == 3)
            #expect(fixture.intact.contents.groups[GroupID(9)]?.termRuns.count ?? 0 > 1)
            #expect(fixture.intact.files.keys.filter { $0.hasSuffix(".seg") }.count > 1)
        }
    }

    @Test(arguments: [false, true])
    func `a flipped bit is refused or awaits repair, but discards an unproven last batch`(
        hasReplicas: Bool
    ) throws {
        let fixture = try Fixture(.open, Self.size(hasReplicas: hasReplicas))
        var sweep = Sweep(fixture, isThin: hasReplicas)
        for path in fixture.files.keys.sorted() where path.hasPrefix("wal/") {
            for block in stride(from: 0, to: fixture.files[path]?.count ?? 0, by: WALFile.blockSize)
            {
                let region = Region(path, block, fixture)
                let range = block..<block + WALFile.blockSize
                let isSampled = !Sweep.isFull || region == .rest || region == .spare
                sweep.flip(path, in: range, sample: isSampled) { _ in
                    region.allowed(hasReplicas: hasReplicas)
                }
            }
        }
        #expect(sweep.failures == [])
        for outcome in [hasReplicas ? Outcome.waiting : .refused, .cut, .unchanged] {
            #expect(sweep.counts[outcome] ?? 0 > 0, "\(outcome)")
        }
        sweep.show("WAL, flips" + (hasReplicas ? ", with replicas" : ""))
    }

    @Test func `a flipped bit loses nothing in a closing batch, and is refused before it`() throws {
        let fixture = try Fixture(.proven, Self.size)
        var sweep = Sweep(fixture)
        let closing = try #require(fixture.batches.last)
        sweep.flip(closing.path, in: closing.range) { _ in [.notedTail] }
        #expect(sweep.failures == [])
        let before = try #require(fixture.batches.dropLast().last)
        let header = before.range.lowerBound..<before.range.lowerBound + BatchHeader.size
        sweep.flip(before.path, in: header) { _ in [.refused] }
        #expect(sweep.failures == [])
        sweep.show("WAL, proven, flips")
    }

    @Test(arguments: Fixture.End.allCases, [false, true])
    func `a misdirected sector is never taken for a batch, and loses none silently`(
        end: Fixture.End,
        hasReplicas: Bool
    ) throws {
        let fixture = try Fixture(end, Self.size(hasReplicas: hasReplicas))
        var sweep = Sweep(fixture)
        for path in fixture.files.keys.sorted() where path.hasPrefix("wal/") {
            sweep.misplace(path) { byte in
                let region = Region(path, byte, fixture)
                var allowed = region.allowed(hasReplicas: hasReplicas).union([.unchanged])
                if region == .last {
                    allowed = end == .proven ? [.unchanged, .notedTail] : [.cut, .cutWithoutTrace]
                }
                return allowed
            }
        }
        #expect(sweep.failures == [])
        sweep.show("WAL, misplaced sectors" + (hasReplicas ? ", with replicas" : ""))
    }

    @Test(arguments: [false, true])
    func `a truncated WAL file is refused at every length, or its groups await repair`(
        hasReplicas: Bool
    ) throws {
        let fixture = try Fixture(.open, Self.size(hasReplicas: hasReplicas))
        var sweep = Sweep(fixture, isThin: hasReplicas)
        for path in fixture.files.keys.sorted() where path.hasPrefix("wal/") {
            let found: Outcome = hasReplicas ? .waiting : .refused
            sweep.truncate(path) { _ in fixture.logFiles.contains(path) ? [found] : [.unchanged] }
        }
        #expect(sweep.failures == [])
        sweep.show("WAL, cut" + (hasReplicas ? ", with replicas" : ""))
    }
}
