import TestDisk
import Testing
import WiberBase

@testable import WiberLog

/// See docs/design/metadata.md#slot-reuse.
@Suite("Reusing the slot of a deleted topic")
struct SlotReuseTests {
    private static let (old, new) = (GroupID(7), GroupID(90))

    private static var options: LogOptions {
        var options = LogDriver.options
        (options.walFileSize, options.firstWALFileSize) = (128 << 10, 128 << 10)
        options.segmentSize = 1 << 10
        return options
    }

    /// A log whose WAL still has entries of a removed group, with a meta log that starts later.
    private func driver() throws -> LogDriver {
        var driver = try LogDriver(MemoryDisk(), seed: 1, options: Self.options)
        driver.payloadMax = 20
        driver.persist(Self.old)
        driver.append(Self.old, count: 5)
        driver.append(.meta, count: 30)
        try driver.settle()
        driver.commit(.meta, through: LogIndex(30))
        driver.store.segments.flushAll()
        _ = driver.store.segments.remove(Self.old, since: LogIndex(8))
        driver.models[Self.old] = nil
        try driver.settle()
        driver.store.segments.discard(Self.old)
        try driver.settle()
        driver.store.segments.trim(.meta, below: Sequence(.max), index: LogIndex(25))
        return driver
    }

    private func reuse(_ driver: inout LogDriver) {
        driver.store.segments.releaseSlots { $0 == Self.old }
        driver.store.writer.register(Self.new, name: "next", since: LogIndex(90))
        driver.models[Self.new] = LogDriver.Model()
    }

    private func open(_ disk: MemoryDisk) throws -> (store: LogStore, recovery: Recovery) {
        try LogStore.open(disk, options: Self.options, identity: LogDriver.identity)
    }

    @Test func `the new group inherits neither the vote nor the entries`() throws {
        var driver = try driver()
        try driver.settle()
        reuse(&driver)
        driver.append(Self.new, count: 2)
        try driver.settle()
        #expect(driver.store.logs.groups.count == 3 && !driver.store.logs.isRemoved(Self.old))
        let disk = driver.disk.afterPowerCut(seed: 1)
        #expect(try LogCheck.run(disk).isSound)
        #expect(try LogSalvage(disk).groups.map(\.id) == [.meta, GroupID(9), Self.new])
        let found = try #require(try open(disk).recovery.groups.first { $0.id == Self.new })
        #expect(found.term == .zero && found.votedFor == .zero && found.last.index == LogIndex(2))
    }

    @Test func `a slot is not reused before the start of the meta log is recorded`() throws {
        var driver = try driver()
        reuse(&driver)
        #expect(driver.store.logs.groups.count == 4 && driver.store.logs.isRemoved(Self.old))
    }

    @Test(arguments: 0..<2 as Range<UInt64>)
    func `a crash during the reuse, and another during the next start, cause no damage`(
        seed: UInt64
    ) throws {
        var owners: Set<GroupID> = []
        for operation in 1...8 {
            var driver = try driver()
            try driver.settle()
            reuse(&driver)
            driver.disk.fail(at: driver.disk.operations + operation, .crash, seed: seed)
            try? driver.runJob()
            for second in stride(from: 1 + operation % 2, through: 22, by: 2) {
                let disk =
                    seed.isMultiple(of: 2)
                    ? driver.disk.afterProcessCrash() : driver.disk.afterPowerCut(seed: seed)
                disk.fail(at: disk.operations + second, .crash, seed: seed)
                _ = try? open(disk)
                let (store, recovery) = try open(disk.afterPowerCut(seed: UInt64(second)))
                owners.insert(store.logs.groups[LogSlot(offset: 1)].id)
                #expect(recovery.impaired.isEmpty && store.logs.groups.count == 3)
                #expect(
                    (store.logs.groups[LogSlot(offset: 1)].id == Self.new)
                        == (store.logs.groups[LogSlot(offset: 1)].hard.term == .zero)
                )
            }
        }
        #expect(owners == [Self.old, Self.new])
    }
}
