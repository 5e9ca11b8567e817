import TestDisk
import Testing
import WiberBase

@testable import WiberLog

@Suite("The feature level of a data directory")
struct LevelTests {
    private static func identity(_ levels: LevelRange, _ software: String) -> LogIdentity {
        var identity = LogDriver.identity
        identity.levels = levels
        identity.releaseLevels = .testing
        identity.software = software
        return identity
    }

    private let new = Self.identity(LevelRange(.base, .test), "1.1")
    private let old = Self.identity(LevelRange(.base, .base), "1.0")

    private func format(of disk: MemoryDisk) -> UInt64 {
        disk.bytes(Superblock.path).withUnsafeBytes { bytes in
            var reader = ByteReader(bytes, at: 16)
            return (try? reader.integer(UInt64.self)) ?? 0
        }
    }

    private func refusal(_ disk: MemoryDisk, _ identity: LogIdentity) -> String {
        do throws(LogError) {
            _ = try LogStore.open(disk, identity: identity)
            return "not refused"
        } catch {
            return "\(error)"
        }
    }

    @Test func `a raised level is durable, and a node with a lower maximum does not start`() throws
    {
        let disk = MemoryDisk()
        let (store, _) = try LogStore.open(disk, identity: new)
        store.writer.raise(to: .base)
        #expect(!store.writer.hasUnwritten)
        store.writer.raise(to: .test)
        let next = store.nextJob()
        let job = try #require(next)
        try job.run(on: disk)
        #expect(store.complete(job) == [.superblock])
        #expect(format(of: disk) == Superblock.formatVersion)

        let text = refusal(disk, old)
        #expect(text.contains("was written by wiber 1.1 at feature level 3"), "\(text)")
        #expect(text.contains("(1.0) supports only 1 because of its configuration"), "\(text)")
        #expect(text.contains("feature_level_max to 3 or higher"), "\(text)")
        let (again, _) = try LogStore.open(disk, identity: new)
        #expect(again.writer.superblock.level == .test)
        #expect(try LogCheck.run(disk, levels: new.levels).findings.isEmpty)
    }

    @Test(arguments: [3, 7] as [UInt64], [false, true])
    func `a directory of an earlier build is refused, and the error names the way out`(
        format: UInt64,
        isFirstCopyDamaged: Bool
    ) throws {
        let disk = MemoryDisk()
        _ = try LogStore.open(disk, identity: new)
        #expect(Superblock.formatRefusal(on: disk) == nil)
        var copy = Array(disk.bytes(Superblock.path).prefix(Superblock.recordSize))
        copy.setInteger(format, at: 16)
        copy.setInteger(CRC32C.checksum(copy, in: 8..<copy.count), at: 4)
        var bytes = disk.bytes(Superblock.path)
        for which in RecordCopy.allCases {
            let start = Superblock.offset(of: 0, which)
            bytes.replaceSubrange(start..<start + copy.count, with: copy)
        }
        if isFirstCopyDamaged { bytes[100] ^= 1 }
        disk.set(Superblock.path, bytes)

        let text = refusal(disk, new)
        for words in ["earlier build", "c7260db3", "wiber backup", "wiber restore"] {
            #expect(text.contains(words), "\(text)")
        }
        #expect(!text.contains("damage") && !text.contains("recover"), "\(text)")
        #expect(Superblock.formatRefusal(on: disk)?.description == text)
        #expect(throws: LogError.self) { _ = try LogSalvage(disk) }
        #expect(try LogRepair.run(disk).repaired.isEmpty)
        #expect(disk.bytes(Superblock.path) == bytes)
    }

    @Test func `a missing or damaged superblock is not taken for another format`() throws {
        let disk = MemoryDisk()
        #expect(Superblock.formatRefusal(on: disk) == nil)
        try disk.create(Superblock.path)
        disk.set(Superblock.path, [UInt8](repeating: 7, count: 2 * Superblock.recordSize))
        #expect(Superblock.formatRefusal(on: disk) == nil)
    }

    private func findings(_ disk: MemoryDisk) -> [String] {
        ((try? LogCheck.run(disk).findings) ?? []).map { "\($0)" }
    }

    @Test func `a level above all supported ones is refused, and the error names its release`()
        throws
    {
        let disk = MemoryDisk()
        let (store, _) = try LogStore.open(disk, identity: new)
        store.writer.raise(to: FeatureLevel(rawValue: 7))
        let next = store.nextJob()
        let job = try #require(next)
        try job.run(on: disk)
        let text = refusal(disk, new)
        #expect(text.contains("level 7, but this binary (1.1) supports only 1 to 3"), "\(text)")
        #expect(text.contains("Use wiber 1.1 or a newer release"), "\(text)")
        #expect(findings(disk).first?.contains("feature level 7") == true)
    }

    @Test func `a level below all supported ones is refused`() throws {
        let disk = MemoryDisk()
        _ = try LogStore.open(disk, identity: old)
        let next = Self.identity(LevelRange(.test, .test), "1.9")
        #expect(refusal(disk, next).contains("run a release that supports level 1"))
    }

    @Test func `the error for an unknown format names the release that wrote it`() throws {
        let disk = MemoryDisk()
        _ = try LogStore.open(disk, identity: Self.identity(.supported, "7.0"))
        var bytes = disk.bytes(Superblock.path)
        for copy in RecordCopy.allCases {
            let start = Superblock.offset(of: 0, copy)
            bytes[start + 16] = 9
            let end = start + Superblock.recordSize
            bytes.setInteger(CRC32C.checksum(bytes, in: start + 8..<end), at: start + 4)
        }
        disk.set(Superblock.path, bytes)
        #expect(refusal(disk, new).contains("format 9"))
        #expect(refusal(disk, new).contains("Use the release that wrote it (wiber 7.0)"))
    }

    /// The level must be on disk before any data that needs it, even across a crash.
    @Test func `the level is durable before the entries of its job`() throws {
        for operation in 1...12 {
            let disk = MemoryDisk()
            let (store, _) = try LogStore.open(disk, identity: new)
            store.writer.register(GroupID(4), name: "news")
            store.writer.raise(to: .test)
            let chunk = LogDriver.chunk(GroupID(4), after: nil, term: Term(1), messages: 1)
            store.writer.append(GroupID(4), [chunk], tag: Term(1))
            let next = store.nextJob()
            let job = try #require(next)
            disk.fail(at: disk.operations + operation, .crash, seed: UInt64(operation))
            try? job.run(on: disk)
            let left = disk.afterPowerCut(seed: UInt64(operation))
            let (after, recovery) = try LogStore.open(left, identity: new)
            guard recovery.groups.contains(where: { $0.last.index > .zero }) else { continue }
            #expect(after.writer.superblock.level == .test, "crash at operation \(operation)")
        }
    }
}
