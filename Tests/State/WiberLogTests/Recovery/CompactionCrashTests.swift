import TestDisk
import Testing
import WiberBase

@testable import WiberLog

/// See docs/design/write-ahead-log.md#page-cache.
@Suite("A crash during compaction, followed by a power cut")
struct CompactionCrashTests {
    private static let group = GroupID(7)

    /// A log in which the compaction of a closed segment has just begun.
    private func begun() throws -> LogDriver {
        var driver = try LogDriver(MemoryDisk(), seed: 3)
        driver.append(Self.group, count: 50)
        try driver.settle()
        driver.commit(Self.group, through: try #require(driver.models[Self.group]?.durable))
        driver.store.segments.flushAll()
        try driver.settle()
        let segment = try #require(driver.store.logs.closedSegment(Self.group, after: .zero))
        let hasBegun = driver.store.maintenance.beginCompaction(
            Self.group,
            segment.path,
            isCompressed: true
        )
        try #require(hasBegun)
        return driver
    }

    private func finish(_ driver: inout LogDriver) throws {
        while driver.store.maintenance.isCompacting {
            if let plan = driver.store.maintenance.compactionPlan(byteBudget: 2_000) {
                _ = driver.store.maintenance.appendCompacted(try plan.run(on: driver.disk))
            }
            try driver.settle()
        }
    }

    @Test func `one of the two files is intact, whatever a start found in the page cache`() throws {
        var uninterrupted = try begun()
        let before = uninterrupted.disk.operations
        try finish(&uninterrupted)
        let count = uninterrupted.disk.operations - before
        #expect(count > 5)
        for operation in 1...count {
            var driver = try begun()
            driver.disk.fail(at: before + operation, .crash, seed: UInt64(operation))
            #expect(throws: (any Error).self) { try finish(&driver) }
            let restarted = driver.disk.afterProcessCrash()
            let next = try driver.reopen(restarted, "operation \(operation)")
            for seed in 0..<8 as Range<UInt64> {
                let what = "operation \(operation), then power cut \(seed)"
                let cut = try next.reopen(restarted.afterPowerCut(seed: seed), what)
                #expect(cut.recovery.impairedBy == [], "\(what)")
            }
        }
    }
}
