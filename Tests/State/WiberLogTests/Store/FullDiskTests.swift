import TestDisk
import Testing
import WiberBase

@testable import WiberLog

@Suite("Deletions free space on a full disk")
struct FullDiskTests {
    /// Drives a log as a host does, on a disk that has no space for a new segment.
    private struct Host {
        var driver: LogDriver
        var waiting: FlushJob?

        /// Writes several closed segments, fills the disk, and commits entries until a flush fails.
        init(_ options: LogOptions = LogDriver.options) throws {
            driver = try LogDriver(MemoryDisk(), seed: 41, options: options)
            try RecyclingTests.work(&driver, rounds: 60)
            driver.disk.setFull(true)
            for _ in 0..<40 where waiting == nil {
                driver.append(group, count: 8)
                try run()
                driver.commit(group, through: try #require(driver.models[group]?.durable))
                try run()
            }
            #expect(waiting != nil)
        }

        /// Runs all jobs, and keeps a flush that finds the disk full for a later retry.
        mutating func run() throws {
            for _ in 0..<8 {
                try driver.runJob()
                let again = waiting.map { driver.store.renew($0) }
                waiting = nil
                guard let job = again ?? driver.store.nextFlush() else { continue }
                do throws(DiskError) {
                    try job.run(on: driver.disk)
                    driver.store.complete(job)
                } catch {
                    guard error.isNoSpace else { throw error }
                    driver.store.writer.flushMetFullDisk()
                    waiting = job
                }
            }
        }

        var segments: [String] { driver.disk.paths.filter { $0.hasPrefix("topics/7-") } }
    }

    @Test func `a topic can be deleted while its own flush waits for space`() throws {
        var host = try Host()
        let isBegun = host.driver.store.segments.remove(group, since: LogIndex(50))
        #expect(isBegun)
        host.driver.models[group] = nil
        try host.run()
        #expect(host.driver.store.logs.removedGroups == [group])
        host.driver.store.segments.discard(group)
        try host.run()
        #expect(host.segments.isEmpty)
        host.driver.disk.setFull(false)
        try host.run()
        #expect(host.waiting == nil)
        try RecyclingTests.work(&host.driver, rounds: 20, group: GroupID(9))
        _ = try host.driver.reopen(host.driver.disk.afterPowerCut(seed: 2))
    }

    @Test func `only trimmed segments are deleted while a flush waits for space`() throws {
        var host = try Host()
        let before = host.segments
        let durable = try #require(host.driver.models[group]?.durable)
        host.driver.store.segments.trim(group, below: Sequence(.max / 4), index: LogIndex(60))
        host.driver.models[group]?.trimmed = LogIndex(60)
        try host.run()
        #expect(host.waiting != nil && host.segments.count < before.count)
        host.driver.disk.setFull(false)
        try host.run()
        #expect(host.waiting == nil)
        let next = try host.driver.reopen(host.driver.disk.afterPowerCut(seed: 2))
        #expect(next.store.logs.lastIndex(group) == durable)
    }

    @Test func `a retried flush skips a compaction that was cancelled meanwhile`() throws {
        var driver = try LogDriver(MemoryDisk(), seed: 43)
        try RecyclingTests.work(&driver, rounds: 60)
        let segment = try #require(driver.store.logs.closedSegment(group, after: .zero))
        let isBegun = driver.store.maintenance.beginCompaction(group, segment.path)
        #expect(isBegun)
        let log = try #require(driver.models[group]?.log)
        #expect(driver.store.maintenance.appendCompacted(Array(log.prefix(3))) == 3)
        try driver.runFlush()
        #expect(driver.store.maintenance.appendCompacted(Array(log[3..<6])) == 3)
        let waiting = driver.store.nextFlush()
        let job = try #require(waiting)
        driver.disk.fillUp(at: 1)
        #expect(throws: DiskError.self) { try job.run(on: driver.disk) }
        driver.store.maintenance.cancelCompaction()
        let again = driver.store.renew(job)
        try again.run(on: driver.disk)
        driver.store.complete(again)
        try driver.settle()
        #expect(!driver.disk.paths.contains { $0.hasSuffix(SegmentName.unfinished) })
        _ = try driver.reopen(driver.disk.afterPowerCut(seed: 2))
    }

    @Test func `no WAL file is created until the disk has space again`() throws {
        var host = try Host()
        for _ in 0..<200 where !host.driver.store.writer.isOutOfSpace {
            host.driver.append(GroupID(9), count: 8)
            try host.run()
        }
        #expect(host.driver.store.writer.isOutOfSpace)
        let files = host.driver.disk.paths.filter { $0.hasPrefix("wal/") }
        try host.run()
        #expect(host.driver.disk.paths.filter { $0.hasPrefix("wal/") } == files)
        host.driver.disk.setFull(false)
        try host.run()
        #expect(host.waiting == nil && !host.driver.store.writer.isOutOfSpace)
        #expect(
            host.driver.models[GroupID(9)]?.durable == host.driver.store.logs.lastIndex(GroupID(9))
        )
        try RecyclingTests.work(&host.driver, rounds: 60)
        _ = try host.driver.reopen(host.driver.disk.afterPowerCut(seed: 2))
    }

    @Test func `while space is short, entries wait for the flush thread to create a file`() throws {
        var driver = try LogDriver(MemoryDisk(), seed: 44)
        try driver.runJob()
        driver.store.writer.setSpace(.short)
        driver.disk.setFull(true)
        for _ in 0..<200 where !driver.store.writer.hasUnwritten {
            driver.append(group, count: 8)
            try driver.runJob()
        }
        #expect(driver.store.writer.hasUnwritten)
        driver.store.writer.setSpace(.exhausted)
        driver.disk.setFull(false)
        try driver.settle()
        #expect(driver.models[group]?.durable == driver.store.logs.lastIndex(group))
        _ = try driver.reopen(driver.disk.afterPowerCut(seed: 2))
    }

    @Test(arguments: [1, 16])
    func `a log whose entries wait for space is still proven`(entriesInBatch: Int) throws {
        var host = try Host()
        for _ in 0..<200 where !host.driver.store.writer.hasUnwritten {
            host.driver.append(GroupID(9), count: entriesInBatch)
            try host.run()
        }
        #expect(host.driver.store.writer.hasUnwritten)
        if host.driver.store.writer.needsClosingBatch {
            host.driver.store.writer.writeClosingBatch()
        }
        try host.run()
        let isProven = host.driver.store.writer.wal.isProven
        #expect(isProven)
        _ = try host.driver.reopen(host.driver.disk.afterPowerCut(seed: 2))
    }

    @Test func `entries without messages overtake messages that wait for space`() throws {
        var options = LogDriver.options
        options.walFileSize = 256 << 10
        var host = try Host(options)
        for _ in 0..<400 where !host.driver.store.writer.hasUnwritten {
            let last = host.driver.store.logs.lastHeader(GroupID(9))
            let chunk = LogDriver.chunk(GroupID(9), after: last, term: Term(1), messages: 4)
            host.driver.store.writer.append(GroupID(9), [chunk], tag: Term(1))
            try host.run()
        }
        host.driver.models[GroupID(9)] = nil
        let noOp = LogDriver.chunk(.meta, after: nil, term: Term(1), messages: 0)
        host.driver.store.writer.persist(.meta, term: Term(1), votedFor: NodeID(2))
        host.driver.store.writer.append(.meta, [noOp], tag: Term(1))
        try host.run()
        #expect(host.driver.store.writer.hasUnwritten)
        #expect(host.driver.models[.meta]?.durable == LogIndex(1))
        #expect(host.driver.models[.meta]?.hard.term == Term(1))
    }

    @Test(arguments: 1...12 as ClosedRange<UInt64>)
    func `restarts on a full disk lose nothing after any kind of crash`(seed: UInt64) throws {
        var driver = try LogDriver(MemoryDisk(), seed: seed)
        var inPlaceCount = 0
        for round in 0..<8 as Range<UInt64> {
            let fault: MemoryDisk.Fault = round % 2 == 0 ? .crash : .failedSync
            let operation = driver.disk.operations + Int.random(in: 1...90, using: &driver.random)
            driver.disk.fail(at: operation, fault, seed: seed)
            driver.random = RandomSource(seed: seed * 100 + round)
            #expect(throws: DiskError.self) { for _ in 0..<10_000 { try driver.step() } }
            let disk =
                round % 3 == 0
                ? driver.disk.afterPowerCut(seed: seed) : driver.disk.afterProcessCrash()
            disk.setFull(true)
            driver = try driver.reopen(disk, "seed \(seed), round \(round)")
            if driver.recovery.isContinuedInPlace { inPlaceCount += 1 }
            _ = try driver.reopen(disk.afterPowerCut(seed: round), "power cut after round \(round)")
            disk.setFull(false)
        }
        #expect(inPlaceCount > 0)
    }

    @Test func `a start deletes obsolete files before it needs space`() throws {
        var driver = try LogDriver(MemoryDisk(), seed: 42)
        try RecyclingTests.work(&driver, rounds: 60)
        driver.store.segments.trim(group, below: Sequence(.max / 4), index: LogIndex(60))
        driver.models[group]?.trimmed = LogIndex(60)
        try driver.runJob()  // The trim is durable, but its files are never deleted.
        let disk = driver.disk.afterProcessCrash()
        let before = disk.paths
        disk.setFull(true)
        var options = driver.store.logs.options
        options.walFileSize *= 8  // No existing file is large enough for the next start.
        let (_, recovery) = try LogStore.open(disk, options: options, identity: LogDriver.identity)
        #expect(recovery.isContinuedInPlace)
        #expect(disk.paths.count < before.count)
        disk.setFull(false)
        _ = try driver.reopen(disk.afterPowerCut(seed: 2))
    }
}

private let group = GroupID(7)
