import Testing
import WiberBackup
import WiberBase

@testable import WiberAdminClient
@testable import WiberNodeClient

@Suite("Backups in a store")
struct BackupObjectsTests {
    private let store = MemoryStore()

    private func read() async throws -> Int {
        guard
            case .backup(let backup) = try await SavedData.find(
                at: "s3://test",
                open: { _ in store.access }
            )
        else { return 0 }
        var count = 0
        try await backup.forEachBlock { _, _ in count += 1 }
        return count
    }

    @Test func `a backup is complete only with its contents, and is never overwritten`()
        async throws
    {
        var sample = SampleArchive()
        try sample.upload([1, 10])
        var blocks = try await ArchiveConversion(
            try sample.read(),
            in: sample.store.access,
            requiresEncryption: false
        )
        let target = try BackupTarget(objects: store.access)
        var entries: [ContentsBlock.Entry] = []
        try target.begin("orders")
        try target.write(blocks.begin().1)
        try await blocks.finish { item, bytes in
            try target.write(bytes)
            if case .end(_, let entry) = item { entries.append(entry) }
        }
        try target.end()
        await #expect(throws: ClientError.self) { try await read() }
        #expect(throws: ClientError.self) { try BackupTarget(objects: store.access) }

        try target.finish(ContentsBlock(topics: entries))
        #expect(store.paths == ["contents.wbk.000001", "topic-orders.wbk.000001"])
        #expect(try await read() == 3)
    }

    @Test(arguments: [0, 1]) func `a long file is split into objects`(excess: Int) async throws {
        let bytes = [UInt8](repeating: 7, count: BackupObjects.objectBytes + excess)
        let output = ObjectOutput("file", in: store.access)
        try output.write(bytes[..<100])
        try output.write(bytes[100...])
        try output.finish()
        let next = BackupObjects(store.access, names: store.paths).pieces(of: "file")
        var counts: [Int] = []
        while let piece = try await next() { counts.append(piece.count) }
        #expect(counts == [BackupObjects.objectBytes] + (excess > 0 ? [excess] : []))
    }
}
