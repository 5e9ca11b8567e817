import TestDisk
import Testing
import WiberBase
import WiberIndexFiles
import WiberSubject

@testable import WiberLog

@Suite("Index files after damage and crashes")
struct IndexDamageTests {
    private let harness = IndexHarness()
    private let rows = ModelRow.sorted(1..<60) { "k.\($0 % 20)" }

    @Test func `every changed byte is found, and never gives a wrong answer`() throws {
        let file = try harness.write(rows, 1..<60)
        let intact = harness.disk.bytes(file.path)
        for position in intact.indices {
            var bytes = intact
            bytes[position] ^= 1 << (position % 8)
            harness.disk.set(file.path, bytes)
            #expect(harness.directory.leftovers == (position < 128 ? [file.path] : []))
            #expect(throws: IndexHarness.Damaged(path: file.path)) {
                try harness.finish(IndexPass(verifying: file))
            }
            let found = try? harness.answers(.newest(of: rows[0].subject), [file])
            if let found { #expect(found == [Array(rows[..<2])]) }
        }
    }

    @Test func `pages of another file fail only the queries that read them`() throws {
        let files = [try harness.write(rows, 1..<60), try harness.write(rows, 1..<60)]
        let bytes = files.map { harness.disk.bytes($0.path) }
        harness.disk.set(files[0].path, Array(bytes[0][..<128] + bytes[1][128...]))
        let query = IndexQuery(.oldest(of: rows[0].subject), in: files[0].range, rowsMax: 9)
        let results = try harness.results(files.map { IndexLookup(query, files: [($0, true)]) })
        let damage = #expect(throws: IndexDamage.self) { try results[0].get() }
        #expect(damage?.path == files[0].path)
        #expect(try results[1].get().rows.rowCount == 2)
    }

    @Test func `a page in the wrong place is damage`() throws {
        let file = try harness.write(ModelRow.sorted(1..<700) { "k.\($0)" }, 1..<700)
        var bytes = harness.disk.bytes(file.path)
        let filter = file.byteCount - file.filterByteCount - 3 * 4
        for offset in filter..<filter + 516 { bytes.swapAt(offset, offset + 516) }
        harness.disk.set(file.path, bytes)
        #expect(throws: IndexHarness.Damaged(path: file.path)) {
            try harness.finish(IndexPass(loadingFilterOf: file))
        }
    }

    @Test func `a file that is short or from another node is a leftover`() throws {
        let file = try harness.write(rows, 1..<60)
        let other = IndexDirectory(on: harness.disk, store: UniqueID(high: 3, low: 4))
        #expect(other.leftovers == [file.path])
        try harness.disk.truncate(file.path, to: file.byteCount - 1)
        #expect(harness.directory.leftovers == [file.path])
    }

    @Test func `a merge names its missing input`() throws {
        let file = try harness.write(rows, 1..<60)
        try harness.disk.remove(file.path)
        #expect(throws: IndexHarness.Damaged(path: file.path)) {
            try harness.finish(
                IndexPass(merging: [file], into: harness.blank(1..<60)) { _ in false }
            )
        }
    }

    @Test func `a full disk ends a pass`() {
        harness.disk.setFull(true)
        #expect(throws: IndexHarness.FullDisk.self) { try harness.write(rows, 1..<60) }
    }

    @Test func `a power cut while writing or zeroing leaves an intact file or none`() throws {
        let file = try harness.write(rows, 1..<60)
        let written = harness.disk.operations
        try harness.zero(file.path)
        let total = harness.disk.operations
        for operation in 1...total + 1 {
            let victim = IndexHarness()
            victim.disk.fail(at: operation, .crash, seed: UInt64(operation))
            try? victim.zero(victim.write(rows, 1..<60).path)
            for seed in UInt64(0)..<6 {
                let after = IndexHarness(disk: victim.disk.afterPowerCut(seed: seed))
                for found in after.directory.files { try after.finish(IndexPass(verifying: found)) }
                if operation == written + 1 { #expect(after.disk.paths == [file.path]) }
                if operation == total {
                    #expect(after.disk.bytes(file.path).allSatisfy { $0 == 0 })
                }
                if operation > total { #expect(after.disk.paths == []) }
            }
        }
    }

    @Test func `the offline check reports a damaged file, and the repair deletes it`() throws {
        let paths = try (0..<3).map { _ in try harness.write(rows, 1..<60).path }
        try harness.disk.write(paths[0], at: 140, [1, 2, 3])
        try harness.run(.zero(path: paths[1], from: 0))
        var report = LogCheck.Report()
        try IndexCheck.run(harness.disk, into: &report)
        #expect(report.files == 3)
        #expect(report.damages.map(\.path) == [paths[0]])
        #expect(report.findings.map(\.remedy) == [.rebuild])
        #expect(report.notes.count == 1)

        var refused = try LogRepair.run(harness.disk)
        try IndexCheck.repair(harness.disk, into: &refused)
        #expect(
            harness.disk.paths == paths,
            "a directory without a usable superblock stays as it is"
        )
        var repair = LogRepair.Report()
        try IndexCheck.repair(harness.disk, into: &repair)
        #expect(repair.repaired.count == 1)
        #expect(harness.disk.paths == [paths[1], paths[2]])
    }
}
