import TestDisk
import Testing
import WiberBase

@testable import WiberLog

@Suite("Startup truncates a compressed segment")
struct ExpansionTests {
    private static let group = GroupID(7)

    /// A log with entries that are both in the write-ahead log and in compressed segments.
    private func compressed(seed: UInt64) throws -> LogDriver {
        var options = LogDriver.options
        options.firstWALFileSize = 24 << 10  // The file ends in the middle of these entries.
        var driver = try LogDriver(MemoryDisk(), seed: seed, options: options)
        driver.append(Self.group, count: 40 + Int(seed % 20))
        driver.persist(Self.group)
        try driver.settle()
        driver.commit(Self.group, through: try #require(driver.models[Self.group]?.durable))
        driver.store.segments.flushAll()
        try driver.settle()
        while let segment = next(driver) {
            guard
                driver.store.maintenance.beginCompaction(
                    Self.group,
                    segment.path,
                    isCompressed: true
                )
            else {
                break
            }
            while driver.store.maintenance.isCompacting {
                if let plan = driver.store.maintenance.compactionPlan(byteBudget: 2_000) {
                    #expect(
                        driver.store.maintenance.appendCompacted(try plan.run(on: driver.disk)) > 0
                    )
                }
                try driver.settle()
            }
        }
        return driver
    }

    private func next(_ driver: LogDriver) -> SegmentSummary? {
        driver.store.logs.closedSegments(Self.group, from: Sequence(1), to: Sequence(.max / 2))
            .first { !$0.isCompressed }
    }

    private func isCompressed(_ path: String) -> Bool {
        SegmentName(path: path)?.isCompressed ?? false
    }

    /// The segments that a start has rewritten as uncompressed files.
    private func expansions(_ before: MemoryDisk, _ after: MemoryDisk) -> [String] {
        let old = Set(before.paths)
        return after.paths.filter { path in
            guard let name = SegmentName(path: path), !name.isCompressed, !old.contains(path) else {
                return false
            }
            return before.paths.contains { SegmentName(path: $0)?.baseIndex == name.baseIndex }
        }
    }

    @Test func `without space for the uncompressed file, only its group waits`() throws {
        var count = 0
        for seed in 1...12 as ClosedRange<UInt64> {
            let driver = try compressed(seed: seed)
            let disk = driver.disk.afterProcessCrash()
            disk.setFull(true)
            let next = try LogDriver(disk, seed: seed, options: driver.store.logs.options)
            guard let plan = next.store.logs.recovery(of: Self.group) else { continue }
            count += 1
            #expect(next.recovery.impairedBy.isEmpty)
            disk.setFull(false)
            let healed = next.store.maintenance.heal(Self.group, try plan.run(on: disk))
            #expect(healed?.last.index == driver.models[Self.group]?.durable)
            _ = try driver.reopen(disk.afterPowerCut(seed: seed), "seed \(seed)")
        }
        #expect(count > 0)
    }

    @Test func `the segment is rewritten uncompressed, and nothing is lost`() throws {
        var count = 0
        for seed in 1...24 as ClosedRange<UInt64> {
            let driver = try compressed(seed: seed)
            #expect(driver.disk.paths.contains(where: isCompressed))
            let after = driver.disk.afterProcessCrash()
            var next = try driver.reopen(after, "seed \(seed)")
            count += expansions(driver.disk, after).count
            // The log accepts more entries, and survives another restart.
            next.append(Self.group, count: 30)
            try next.settle()
            _ = try next.reopen(next.disk.afterPowerCut(seed: seed), "seed \(seed), again")
        }
        #expect(count > 3)
    }

    @Test func `a crash or power cut at any operation of the start loses nothing`()
        throws
    {
        var seed: UInt64 = 1
        var driver = try compressed(seed: seed)
        while true {
            let after = driver.disk.afterProcessCrash()
            _ = try driver.reopen(after)
            if !expansions(driver.disk, after).isEmpty { break }
            seed += 1
            driver = try compressed(seed: seed)
        }
        let uninterrupted = driver.disk.afterProcessCrash()
        let before = uninterrupted.operations
        _ = try driver.reopen(uninterrupted)
        for operation in 1...(uninterrupted.operations - before) {
            for isPowerCut in [false, true] {
                let what = "operation \(operation), \(isPowerCut ? "power cut" : "kill")"
                let disk = driver.disk.afterProcessCrash()
                disk.fail(at: disk.operations + operation, .crash, seed: UInt64(operation))
                #expect(throws: (any Error).self, "\(what)") { try driver.reopen(disk, what) }
                let cut =
                    isPowerCut
                    ? disk.afterPowerCut(seed: UInt64(operation)) : disk.afterProcessCrash()
                _ = try driver.reopen(cut, what)
            }
        }
    }
}
