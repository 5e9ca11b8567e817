import Synchronization
import Testing
import WiberBackup
import WiberBase
import WiberTopic

@testable import WiberAdminClient
@testable import WiberNodeClient

@Suite("Reading a topic from an archive")
struct ArchiveConversionTests {
    private func conversion(
        _ sample: SampleArchive,
        requiresEncryption: Bool = false
    ) async throws -> ArchiveConversion {
        try await ArchiveConversion(
            try sample.read(),
            in: sample.store.access,
            requiresEncryption: requiresEncryption
        )
    }

    /// Converts a topic, and checks that the result is a complete backup of it.
    private func items(
        _ conversion: ArchiveConversion,
        afterBlock: () throws -> Void = {}
    ) async throws -> [BackupItem] {
        var (conversion, check) = (conversion, BackupCheck())
        var items = [try check.take(try Block.decode(conversion.begin().1))]
        try await conversion.finish { item, bytes in
            let isSame = try check.take(try Block.decode(bytes)) == item
            #expect(isSame)
            items.append(item)
            try afterBlock()
        }
        #expect(check.topics.count == 1)
        return items
    }

    private func sequences(_ items: [BackupItem]) -> [UInt64] {
        items.flatMap { item -> [UInt64] in
            guard case .messages(let block) = item else { return [] }
            let isOriginal = block.messages.allSatisfy {
                $0 == SampleArchive.message($0.sequence.rawValue)
            }
            #expect(isOriginal)
            return block.messages.map(\.sequence.rawValue)
        }
    }

    @Test func `the backup has exactly the retained and archived messages`() async throws {
        var sample = SampleArchive()
        let deleted = Set<UInt64>(30..<40).union([12, 55])
        sample.manifest.firstSequence = Sequence(10)
        (sample.manifest.consumerCount, sample.manifest.consumers) = (1, [[1, 2], [3]])
        try sample.upload([1, 30, 40, 60, 90], without: deleted)
        #expect(sample.manifest.ranges[1].messages == 0)
        #expect(try sample.read().unarchived == Sequence(90)..<Sequence(101))

        let items = try await items(try await conversion(sample))
        #expect(sequences(items) == (10..<90).filter { !deleted.contains($0) })
        guard case .consumers(let consumers) = items[items.count - 2],
            case .end(let end, _)? = items.last
        else {
            throw BackupError.incomplete
        }
        #expect(consumers.records == [3])
        #expect(end.nextSequence == Sequence(101) && end.consumers == 1)
    }

    @Test func `a restore in place borrows all objects but the newest, with their gaps`()
        async throws
    {
        var sample = SampleArchive()
        sample.manifest.firstSequence = Sequence(10)
        try sample.upload([1, 30, 60, 90], without: [40, 41])
        var (conversion, blocks) = (try await conversion(sample), [ObjectBlock]())
        let end = try await conversion.borrowableEnd(keepsIDs: true, now: Timestamp(2_000))
        try await conversion.borrow(before: end) { blocks.append($0) }
        #expect(end == Sequence(60) && blocks.map(\.totals.messages) == [48])
        #expect(
            blocks.first?.entry.gaps == [Sequence(1)..<Sequence(10), Sequence(40)..<Sequence(42)]
        )
        #expect(blocks.first?.entry.ranges.map(\.name.lender) == [1, 1])
    }

    @Test func `a topic without archived messages keeps its next sequence`() async throws {
        var sample = SampleArchive()
        try sample.upload([])
        let end = try await items(try await conversion(sample)).last
        guard case .end(let block, _)? = end else { throw BackupError.incomplete }
        #expect(block == EndBlock(last: .zero, nextSequence: Sequence(101), totals: BackupTotals()))
    }

    @Test func `the backup ID changes only with the manifest`() async throws {
        var sample = SampleArchive()
        try sample.upload([1, 50])
        var (first, second) = (try await conversion(sample), try await conversion(sample))
        try sample.upload([1, 50])
        var third = try await conversion(sample)
        let starts = [first.begin().0, second.begin().0, third.begin().0]
        #expect(starts[0] == starts[1] && starts[0] != starts[2])
    }

    @Test(arguments: [(58, 30), (59, 60), (100, 60)] as [(UInt64, UInt64)])
    func `a resumed restore does not read the objects that it has`(
        last: UInt64,
        start: UInt64
    ) async throws {
        var sample = SampleArchive()
        try sample.upload([1, 30, 60, 101])
        sample.store.remove([sample.path(ofObject: 0)])
        var conversion = try await conversion(sample)
        #expect(conversion.skip(through: Sequence(last)).messages == start - 1)
        var items: [BackupItem] = []
        try await conversion.finish { item, _ in items.append(item) }
        #expect(sequences(items) == Array(start...100))
        guard case .end(let end, _)? = items.last else { throw BackupError.incomplete }
        #expect(end.totals.messages == 100 && end.last == Sequence(100))
    }

    @Test func `objects that a running cluster replaces are read from their successors`()
        async throws
    {
        var sample = SampleArchive()
        try sample.upload([1, 70, 80, 90])
        let items = try await items(try await conversion(sample)) {
            try sample.upload([1, 45, 101])
        }
        #expect(sequences(items) == Array(1..<90))
    }

    @Test func `a deletion during the restore and a lost object are reported`() async throws {
        var sample = SampleArchive()
        try sample.upload([1, 50, 101])
        let begun = try await conversion(sample)
        try sample.upload([1, 50, 101], without: [70])
        let error = await #expect(throws: ClientError.self) { try await items(begun) }
        #expect(error?.description.contains("has deleted messages") == true)

        sample.store.remove([sample.path(ofObject: 1)])
        await #expect(throws: ArchiveError.missing(object: sample.path(ofObject: 1))) {
            try await items(try await conversion(sample))
        }
    }

    @Test func `with a key, a topic must be encrypted`() async throws {
        var (plain, encrypted) = (SampleArchive(), SampleArchive(key: ArchiveKeyID(7)))
        try plain.upload([1, 50])
        try encrypted.upload([1, 50])
        _ = try await conversion(encrypted, requiresEncryption: true)
        await #expect(throws: ClientError.self) {
            _ = try await conversion(plain, requiresEncryption: true)
        }
    }

    @Test func `a verification names bad objects, but not replaced ones`() async throws {
        var sample = SampleArchive()
        try sample.upload([1, 30, 60, 101])
        let (outdated, store) = (try sample.read(), sample.store)
        try sample.upload([1, 20, 40, 101])
        #expect(try await ArchiveVerification(outdated, in: store.access) { _ in }.problems == [])

        let (lost, damaged) = (sample.path(ofObject: 0), sample.path(ofObject: 2))
        store.remove([lost])
        store.objects.withLock { $0[damaged]?[500] ^= 1 }
        let problems = try await ArchiveVerification(outdated, in: store.access) { _ in }.problems
        try #require(problems.count == 2)
        #expect(
            problems[0].contains("no object \(lost)")
                && problems[1].contains("\(damaged) is corrupt")
        )
    }
}
