import Glibc
import Synchronization
import Testing
import WiberBase
import WiberLog

@testable import WiberNIO

@Suite("A data directory on a real file system")
struct PosixDiskTests {
    /// Creates a directory for one test, and leaves its cleanup to the system.
    private func makeRoot() -> String {
        let unique = String(repeating: "X", count: 6)
        var template = Array("/tmp/wiber-disk-\(unique)".utf8CString)
        let made = template.withUnsafeMutableBufferPointer { buffer in
            buffer.baseAddress.map { mkdtemp($0) != nil } ?? false
        }
        #expect(made)
        return String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    @Test func `a read that must not block returns the right bytes or none`() throws {
        let disk = PosixDisk(root: makeRoot())
        try disk.create("a")
        try disk.write("a", at: 0, [1, 2, 3, 4])
        // Not every file system has such reads.
        #expect([[2, 3], nil].contains(disk.readCached("a", at: 1, count: 2)))
        #expect(disk.readCached("a", at: 3, count: 2) == nil)
        try disk.remove("a")
        #expect(disk.readCached("a", at: 1, count: 2) == nil)
    }

    @Test func `index files get only half of the emergency space`() throws {
        let (disk, name) = (PosixDisk(root: makeRoot()), "emergency-space")
        let total = try #require(disk.space()).size
        let size = Int(min(64 << 20, total / 8))
        try disk.create(name)
        try disk.write(name, at: size - 1, [0])
        let file = EmergencyFile(disk)
        for _ in 0..<8 { _ = file.release(keepingHalf: true) }
        #expect(try disk.size(name) == size / 2)
        for _ in 0..<8 { _ = file.release() }
        #expect(try disk.size(name) == 0)
    }

    @Test func `a file system that reports no size has an unknown one`() {
        let disk = PosixDisk(root: "/proc")
        #expect(disk.space() == nil && EmergencyFile(disk).measure() == nil)
    }

    @Test func `the blocks behind the end of a file are counted, and then freed`() throws {
        typealias Allocate = @convention(c) (Int32, Int32, Int, Int) -> Int32
        let allocate = unsafeBitCast(try #require(dlsym(nil, "fallocate")), to: Allocate.self)
        let (disk, keepSize): (PosixDisk, Int32) = (PosixDisk(root: makeRoot()), 1)
        try disk.create("a")
        try disk.write("a", at: 0, [1, 2, 3])
        // Not every file system can allocate behind the end.
        guard allocate(try disk.open("a", flags: O_RDWR).descriptor, keepSize, 0, 200_000) == 0
        else { return }
        try disk.releasePreallocation("a", mayGrow: true)
        #expect(disk.preallocatedBytes > 190_000)
        try disk.releasePreallocation("a", mayGrow: false)
        #expect(disk.preallocatedBytes < 100_000)
        #expect(try disk.read("a", at: 0, count: 9) == [1, 2, 3])
    }

    @Test func `reads return the written bytes, and stop at the end of the file`() throws {
        let disk = PosixDisk(root: makeRoot())
        #expect(try disk.size("a") == nil)
        try disk.create("a")
        try disk.write("a", at: 3, [1, 2, 3])
        try disk.create("a")
        #expect(try disk.read("a", at: 0, count: 100) == [0, 0, 0, 1, 2, 3])
        #expect(try disk.read("a", at: 50, count: 5) == [])
        try disk.sync("a")
        try disk.truncate("a", to: 4)
        #expect(try disk.size("a") == 4)
        try disk.rename("a", to: "b")
        #expect(try disk.list("") == ["b"])
        #expect(try disk.read("b", at: 3, count: 9) == [1])
        try disk.remove("b")
        #expect(try disk.list("") == [])
        #expect(try disk.list("missing") == [])
    }

    @Test(arguments: [
        [], [5], [3, 0, 9_000], Array(1...200), [7, 600_000, 1_100_000, 300_000, 1],
    ])
    func `parts are written one after the other`(lengths: [Int]) throws {
        let disk = PosixDisk(root: makeRoot())
        let parts = lengths.enumerated().map { [UInt8](repeating: UInt8($0 + 1), count: $1) }
        try disk.create("a")
        try disk.write("a", at: 3, parts: parts)
        let isEqual = try disk.read("a", at: 3, count: 4 << 20) == parts.reduce([], +)
        #expect(isEqual)
    }

    @Test func `creating a zero-filled file replaces an existing one`() throws {
        let disk = PosixDisk(root: makeRoot())
        try disk.makeDirectory("d")
        try disk.makeDirectory("d")
        try disk.create("d/a")
        try disk.write("d/a", at: 0, [9, 9, 9])
        try disk.createZeroed("d/a", size: 3_000_000)
        #expect(try disk.size("d/a") == 3_000_000)
        #expect(try disk.read("d/a", at: 0, count: 4) == [0, 0, 0, 0])
        try disk.syncDirectory("d")
        try disk.syncAll()
    }

    @Test func `an error names the call, the file and the reason`() throws {
        let disk = PosixDisk(root: makeRoot())
        let error = #expect(throws: DiskError.self) { try disk.read("none", at: 0, count: 1) }
        #expect(error?.path == "none" && error?.code == ENOENT)
        #expect(error?.description.contains("No such file") == true)
    }

    @Test func `a running node explains a lost directory, whichever call finds it`() throws {
        let root = makeRoot()
        let disk = PosixDisk(root: root)
        try disk.makeDirectory("wal")
        disk.isNodeRunning.store(true, ordering: .relaxed)
        #expect(rmdir(root + "/wal") == 0)
        let errors = [
            disk.fault(directories: ["wal"]),
            #expect(throws: DiskError.self) { try disk.syncDirectory("wal") },
            #expect(throws: DiskError.self) { try disk.create("wal/1") },
            #expect(throws: DiskError.self) { try disk.rename("wal/1", to: "wal/2") },
        ]
        for error in errors {
            #expect(error?.code == ENOENT)
            #expect(error?.reason.contains("deleted, renamed, replaced or unmounted") == true)
        }
    }

    @Test func `a write does not recreate a deleted file`() throws {
        let root = makeRoot()
        try PosixDisk(root: root).create("a")
        #expect(unlink(root + "/a") == 0)
        let disk = PosixDisk(root: root)
        let error = #expect(throws: DiskError.self) { try disk.write("a", at: 0, [1]) }
        #expect(error?.code == ENOENT)
        #expect(try disk.size("a") == nil)
    }

    @Test func `open files are bounded`() throws {
        let root = makeRoot()
        let disk = PosixDisk(root: root)
        for number in 0..<PosixDisk.openFilesMax * 3 {
            try disk.create("f\(number)")
            try disk.write("f\(number)", at: 0, [UInt8(truncatingIfNeeded: number)])
        }
        // Other tests in this process open files too.
        let open = try PosixDisk(root: "/proc/self").list("fd").count { descriptor in
            var path = [UInt8](repeating: 0, count: 256)
            return readlink("/proc/self/fd/\(descriptor)", &path, 256) > 0
                && path.starts(with: "\(root)/f".utf8)
        }
        #expect(1...PosixDisk.openFilesMax ~= open)
        for number in 0..<PosixDisk.openFilesMax * 3 {
            let bytes = try disk.read("f\(number)", at: 0, count: 1)
            #expect(bytes == [UInt8(truncatingIfNeeded: number)])
        }
    }

    @Test func `the file system of a newly created directory can be synced`() throws {
        let root = makeRoot()
        let data = try DataDirectory(path: root + "/new/n1")
        #expect(throws: Never.self) { try data.disk.syncAll() }
    }

    @Test func `a locked directory refuses a second user, and names the process`() throws {
        let root = makeRoot() + "/some/where"
        let first = try DataDirectory(path: root)
        #expect(DataDirectory.processID(in: root) == Int(getpid()))
        let error = #expect(throws: DataDirectoryError.self) { _ = try DataDirectory(path: root) }
        #expect(error?.description.contains("in use by process \(getpid())") == true)
        first.removeProcessID()
        #expect(DataDirectory.processID(in: root) == nil)
    }

    @Test func `a directory of an earlier build is refused before anything is written`() throws {
        let disk = PosixDisk(root: makeRoot())
        var record = Array("WSB1".utf8) + [UInt8](repeating: 0, count: 4_092)
        record.setInteger(UInt64(1), at: 8)
        record.setInteger(UInt64(7), at: 16)
        record.setInteger(CRC32C.checksum(record, in: 8..<record.count), at: 4)
        try disk.create("super")
        try disk.write("super", at: 0, record + record)
        let error = #expect(throws: DataDirectoryError.self) {
            _ = try DataDirectory(path: disk.root)
        }
        #expect(error?.description.contains("earlier build") == true)
        #expect(try disk.list("") == ["super"])
        #expect(try disk.read("super", at: 0, count: 1 << 14) == record + record)
    }

    @Test func `a log can be written and opened again`() throws {
        let disk = PosixDisk(root: makeRoot())
        let identity = LogIdentity(
            nodeID: NodeID(1),
            nodeName: "n1",
            newStoreID: UniqueID(high: 1, low: 2),
            bootID: .zero
        )
        var options = LogOptions()
        options.segmentSize = 64 << 10
        options.flushThreshold = 16 << 10
        options.walFileSize = 256 << 10
        options.firstWALFileSize = 64 << 10
        options.retainedBytes = 0
        let (store, _) = try LogStore.open(disk, options: options, identity: identity)
        store.writer.register(GroupID(3), name: "orders")
        var log: [Chunk] = []
        for _ in 0..<400 {
            var header = ChunkHeader()
            header.group = GroupID(3)
            header.term = Term(1)
            header.index = LogIndex(UInt64(log.count + 1))
            header.previousChecksum = log.last?.header.checksum ?? 0
            let chunk = Chunk.control(header, bytes: [UInt8](repeating: 7, count: 1_000))
            log.append(chunk)
            store.writer.append(GroupID(3), [chunk], tag: Term(1))
            while let job = store.nextJob() {
                try job.run(on: disk)
                #expect(!store.complete(job).isEmpty || job.entryCount == 0)
            }
            store.writer.commit(GroupID(3), through: header.index)
            while let job = store.nextFlush() {
                try job.run(on: disk)
                store.complete(job)
            }
        }
        #expect(try LogCheck.run(disk).damages == [])
        let (next, recovery) = try LogStore.open(disk, options: options, identity: identity)
        #expect(recovery.groups.map(\.last.index) == [LogIndex(400)])
        for chunk in log {
            let plan = next.logs.plan(GroupID(3), from: chunk.id.index, byteBudget: 1)
            let found =
                try next.logs.chunk(GroupID(3), at: chunk.id.index) ?? plan?.run(on: disk).first
            #expect(found?.bytes == chunk.bytes)
        }
    }
}
