import TestDisk
import Testing
import WiberBase

@testable import WiberLog

@Suite("Atomic removal of a replica")
struct RemoveTests {
    private static let group = GroupID(7)

    /// A log of 30 entries, 20 of them in segments, and another group.
    private func driver() throws -> LogDriver {
        var driver = try LogDriver(MemoryDisk(), seed: 1)
        driver.append(GroupID(9), count: 3)
        driver.persist(Self.group)
        driver.append(Self.group, count: 20)
        try driver.settle()
        driver.commit(Self.group, through: LogIndex(20))
        driver.store.segments.flushAll()
        try driver.settle()
        driver.append(Self.group, count: 10)
        try driver.settle()
        return driver
    }

    private func files(_ disk: MemoryDisk) -> [String] {
        disk.paths.filter { $0.hasPrefix("topics/7-") }
    }

    private func remove(_ driver: inout LogDriver, since: UInt64 = 50) throws {
        let isBegun = driver.store.segments.remove(Self.group, since: LogIndex(since))
        #expect(isBegun && driver.store.logs.isRemoved(Self.group))
        driver.models[Self.group] = nil
        try driver.settle()
    }

    @Test func `only the term and vote are left, and a start reports no damage`() throws {
        var driver = try driver()
        let hard = driver.models[Self.group]?.hard
        try remove(&driver)
        #expect(!driver.store.logs.isRegistered(Self.group))
        #expect(driver.store.logs.removedGroups == [Self.group])
        #expect(!files(driver.disk).isEmpty, "files stay until they are discarded")
        for cut in 0..<8 as Range<UInt64> {
            let next = try LogDriver(driver.disk.afterPowerCut(seed: cut), seed: 1)
            #expect(next.recovery.removed == [Self.group])
            #expect(!next.recovery.groups.contains { $0.id == Self.group })
            #expect(next.store.logs.placement(of: Self.group) == LogIndex(50))
            #expect(next.store.logs.lastIndex(GroupID(9)) == LogIndex(3))
        }
        driver.store.segments.discard(Self.group)
        try driver.settle()
        #expect(files(driver.disk).isEmpty)
        let report = try LogCheck.run(driver.disk)
        #expect(report.isSound)
        let next = try LogDriver(driver.disk.afterPowerCut(seed: 9), seed: 1)
        #expect(next.recovery.removed == [Self.group] && next.store.logs.removedGroups == [])
        let isBack = driver.store.writer.register(Self.group, name: "orders", since: LogIndex(60))
        #expect(isBack)
        let summary = try #require(driver.store.logs.describe(Self.group))
        #expect(summary.term == hard?.term && summary.votedFor == hard?.votedFor)
        #expect(summary.last == .zero)
    }

    @Test func `a group comes back empty, and not before its files are gone`() throws {
        var driver = try driver()
        try remove(&driver)
        let isEarly = driver.store.writer.register(Self.group, name: "orders", since: LogIndex(60))
        #expect(!isEarly)
        driver.store.segments.discard(Self.group)
        try driver.settle()
        let isOld = driver.store.writer.register(Self.group, name: "orders", since: LogIndex(49))
        #expect(!isOld, "an older decision than the one that removed it")
        let isBack = driver.store.writer.register(Self.group, name: "orders", since: LogIndex(60))
        #expect(isBack)
        driver.models[Self.group] = LogDriver.Model()
        driver.append(Self.group, count: 5)
        try driver.settle()
        for cut in 0..<8 as Range<UInt64> {
            let next = try LogDriver(driver.disk.afterPowerCut(seed: cut), seed: 1)
            let found = try #require(next.recovery.groups.first { $0.id == Self.group })
            #expect(found.last.index == LogIndex(5))
            #expect(next.store.logs.placement(of: Self.group) == LogIndex(60))
        }
        // An outdated removal has no effect.
        let isIgnored = driver.store.segments.remove(Self.group, since: LogIndex(50))
        #expect(isIgnored && driver.store.logs.isRegistered(Self.group))
    }

    @Test(arguments: 0..<6 as Range<UInt64>)
    func `a power cut at any operation leaves the group either unchanged or removed`(
        seed: UInt64
    ) throws {
        var results: Set<String> = []
        for operation in 1... {
            var driver = try driver()
            driver.disk.fail(at: driver.disk.operations + operation, .crash, seed: seed)
            var isEnded = false
            do {
                try remove(&driver)
                driver.store.segments.discard(Self.group)
                try driver.settle()
                if driver.store.writer.register(Self.group, name: "orders", since: LogIndex(60)) {
                    driver.models[Self.group] = LogDriver.Model()
                    driver.append(Self.group, count: 2)
                }
                try driver.settle()
                isEnded = true
            } catch {}
            let disk = driver.disk.afterPowerCut(seed: seed)
            let next = try LogDriver(disk, seed: 1)
            if let found = next.recovery.groups.first(where: { $0.id == Self.group }) {
                results.insert("\(found.last.index)")
                #expect([0, 1, 2, 30].contains(found.last.index.rawValue), "\(found.last)")
            } else {
                results.insert("gone")
                #expect(next.recovery.removed == [Self.group])
            }
            #expect(next.store.logs.lastIndex(GroupID(9)) == LogIndex(3))
            if isEnded { break }
        }
        #expect(results.isSuperset(of: ["30", "gone"]), "\(results)")
    }

    @Test func `recording a removal needs no space in the WAL`() throws {
        var driver = try driver()
        // The active WAL file is full, and the next one is still being created.
        driver.store.writer.isPreparing = true
        for _ in 0..<2_000 {
            driver.append(GroupID(9), count: 4)
            guard let job = driver.store.nextJob() else { break }
            try job.run(on: driver.disk)
            driver.finish(job)
        }
        let isBegun = driver.store.segments.remove(Self.group, since: LogIndex(50))
        #expect(isBegun)
        driver.models[Self.group] = nil
        try driver.runFlush()
        try driver.runJob()
        #expect(driver.store.logs.removedGroups == [Self.group])
        let blocked = driver.store.nextJob()
        #expect(blocked == nil)
        driver.store.writer.isPreparing = false
        try driver.settle()
        #expect(driver.models[GroupID(9)]?.durable == driver.store.logs.lastIndex(GroupID(9)))
    }
}
