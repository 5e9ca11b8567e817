import Testing
import WiberBase
import WiberLog

@testable import WiberSim

@Suite("The simulated disk")
struct SimDiskTests {
    @Test(arguments: 1...40 as ClosedRange<UInt64>)
    func `a power cut keeps synced data, and keeps, tears or loses unsynced data`(
        seed: UInt64
    ) throws {
        let disk = SimDisk(seed: seed)
        try disk.createZeroed("file", size: 4_096)
        try disk.syncDirectory("")
        try disk.write("file", at: 0, [UInt8](repeating: 1, count: 1_024))
        try disk.sync("file")
        try disk.write("file", at: 0, [UInt8](repeating: 2, count: 1_024))
        disk.cutPower()
        let bytes = try disk.read("file", at: 0, count: 1_024)
        for sector in 0..<2 {
            // A torn sector has a prefix of new bytes, followed by old ones.
            let part = bytes[sector * 512..<(sector + 1) * 512]
            #expect(part.drop { $0 == 2 }.allSatisfy { $0 == 1 })
        }
    }

    @Test func `a file without a synced name is lost by some power cuts`() throws {
        let outcomes = try (1...40 as ClosedRange<UInt64>).map { seed in
            let disk = SimDisk(seed: seed)
            try disk.createZeroed("file", size: 512)
            disk.cutPower()
            return try disk.size("file") != nil
        }
        #expect(outcomes.contains(true) && outcomes.contains(false))
    }

    @Test func `the range of the last write is clamped to the file size`() throws {
        let disk = SimDisk(seed: 1)
        try disk.createZeroed("file", size: 512)
        try disk.write("file", at: 100, [UInt8](repeating: 1, count: 100))
        #expect(disk.file("file")?.lastWritten == 100..<200)
        disk.file("file")?.loseEnd(from: 150)
        #expect(disk.file("file")?.lastWritten == 100..<150)
        disk.file("file")?.loseEnd(from: 50)
        #expect(disk.file("file")?.lastWritten.isEmpty == true)
    }

    @Test func `a write does not recreate a lost file`() throws {
        let disk = SimDisk(seed: 1)
        #expect(throws: DiskError.self) { try disk.write("file", at: 0, [7]) }
        try disk.create("file")
        try disk.write("file", at: 0, [7])
        try disk.create("file")
        #expect(try disk.read("file", at: 0, count: 1) == [7])
        disk.lose("file")
        #expect(throws: DiskError.self) { try disk.write("file", at: 0, [7]) }
        #expect(try disk.size("file") == nil)
    }

    @Test func `the page cache survives a process crash`() throws {
        let disk = SimDisk(seed: 1)
        try disk.createZeroed("file", size: 512)
        try disk.write("file", at: 0, [7])
        disk.processEnded()
        #expect(try disk.read("file", at: 0, count: 1) == [7])
    }

    @Test func `a failed sync marks pages clean without writing them`() throws {
        let disk = SimDisk(seed: 1)
        try disk.createZeroed("file", size: 512)
        try disk.syncDirectory("")
        try disk.write("file", at: 0, [7])
        disk.failsNextSync = true
        #expect(throws: DiskError.self) { try disk.sync("file") }
        disk.processEnded()
        #expect(try disk.read("file", at: 0, count: 1) == [7])
        try disk.sync("file")  // No page is dirty, so nothing is written.
        disk.cutPower()
        #expect(try disk.read("file", at: 0, count: 1) == [0])
    }

    @Test func `a full disk refuses new files and growth, but allows overwrites`() throws {
        let disk = SimDisk(seed: 1)
        try disk.createZeroed("file", size: 512)
        disk.isFull = true
        #expect(throws: DiskError.self) { try disk.createZeroed("other", size: 512) }
        #expect(throws: DiskError.self) { try disk.write("file", at: 511, [1, 2]) }
        try disk.write("file", at: 511, [1])
    }
}
