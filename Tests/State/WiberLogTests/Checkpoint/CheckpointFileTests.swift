import TestDisk
import Testing
import WiberBase

@testable import WiberLog

@Suite("The file of a topic's checkpoint")
struct CheckpointFileTests {
    private let disk = MemoryDisk()
    private let file = CheckpointFile(of: GroupID(7), in: "t")
    private let entry = EntryID(index: LogIndex(9), term: Term(2))

    init() throws { try disk.makeDirectory("t") }

    @Test(arguments: [0, 1_048_576, 1_048_577])
    func `a write replaces the contents`(count: Int) throws {
        #expect(file.pages(on: disk).isEmpty)
        try file.write([1, 2, 3], of: .zero, on: disk)
        let contents = [UInt8](repeating: 5, count: count)
        try file.write(contents, of: entry, on: disk)
        let pages = file.pages(on: disk)
        #expect(CheckpointFile.entry(of: pages) == entry)
        #expect(CheckpointFile.contents(of: pages) == contents)
        #expect(disk.bytes(file.path).count <= CheckpointFile.size(forContents: count))
        #expect(disk.paths == [file.path])
    }

    @Test func `the file is deleted with the segments of its directory`() throws {
        try file.write([1, 2, 3], of: entry, on: disk)
        try disk.create(file.path + SegmentName.unfinished)
        try DiskStep.clear(path: "t").run(on: disk)
        #expect(disk.paths.isEmpty)
    }

    @Test func `a file has its recorded bytes`() throws {
        try file.write([1, 2, 3], of: entry, on: disk)
        let recorded = try Recording.samples(of: "removals")["removals.file.1"]
        #expect(disk.bytes(file.path) == recorded)
    }

    @Test func `every prefix, every changed byte and another group are damage`() throws {
        try file.write([1, 2, 3], of: entry, on: disk)
        #expect(file.damage(on: disk) == nil)
        #expect(CheckpointFile(of: GroupID(8), in: "t").damage(on: disk) != nil)
        let intact = disk.bytes(file.path)
        for offset in intact.indices {
            var changed = intact
            changed[offset] ^= 1 << (offset % 8)
            for bytes in [changed, Array(intact[..<offset])] {
                disk.set(file.path, bytes)
                #expect(file.damage(on: disk) != nil)
            }
        }
    }
}
