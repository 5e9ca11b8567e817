import TestDisk
import Testing
import WiberBase

@testable import WiberLog

@Suite("Segment files that are missing, too long or obsolete")
struct LostFileTests {
    private static let group = GroupID(7)

    /// Several closed segments, none of which the write-ahead log still holds.
    private func driver() throws -> LogDriver {
        var options = LogDriver.options
        options.hasReplicas = true
        var driver = try LogDriver(MemoryDisk(), seed: 51, options: options)
        try RecyclingTests.work(&driver, rounds: 60)
        driver.store.segments.flushAll()
        driver.store.writer.writeClosingBatch()
        try driver.settle()
        return driver
    }

    private func segments(_ disk: MemoryDisk) -> [String] {
        disk.paths.filter { $0.hasPrefix("topics/7-") }
    }

    @Test func `a file that a start removes does not come back after a power cut`() throws {
        var driver = try LogDriver(MemoryDisk(), seed: 52)
        var count = 0
        for round in 0..<60 {
            driver.append(Self.group, count: 3)
            try driver.runJob()
            driver.commit(Self.group, through: try #require(driver.models[Self.group]?.durable))
            try driver.runFlush()
            let disk = driver.disk.afterProcessCrash()
            let before = Set(disk.paths)
            _ = try driver.reopen(disk, "round \(round)")
            let removed = before.subtracting(disk.paths)
            count += removed.count
            for seed in 0..<4 as Range<UInt64> {
                #expect(removed.isDisjoint(with: disk.afterPowerCut(seed: seed).paths))
            }
        }
        #expect(count > 5)
    }

    @Test func `the next start truncates extra bytes after a closed segment`() throws {
        let driver = try driver()
        let disk = driver.disk.afterProcessCrash()
        let path = segments(disk)[1]
        let bytes = disk.bytes(path)
        disk.set(path, bytes + [1, 2, 3])
        let next = try driver.reopen(disk)
        #expect(next.recovery.impaired == [] && next.recovery.repairs.count == 1)
        #expect(disk.bytes(path) == bytes)
    }

    @Test func `a completed rename can be run again`() throws {
        let disk = MemoryDisk()
        try disk.create("a")
        for _ in 0..<2 { try DiskStep.rename(path: "a", to: "b").run(on: disk) }
        #expect(disk.paths == ["b"])
        #expect(throws: DiskError.self) { try DiskStep.rename(path: "a", to: "c").run(on: disk) }
    }

    @Test func `a group whose whole directory is gone gets it back from other replicas`() throws {
        let driver = try driver()
        let disk = driver.disk.afterProcessCrash()
        for path in segments(disk) { try disk.remove(path) }
        let directory = GroupRecord(group: Self.group, number: 1, name: "orders").directory(0)
        try disk.removeDirectory(directory)
        let (store, recovery) = try LogStore.open(
            disk,
            options: driver.store.logs.options,
            identity: LogDriver.identity
        )
        #expect(recovery.impaired == [Self.group])
        try heal(store, disk, driver)
    }

    @Test func `a restored file is durable wherever the previous process crashed`()
        throws
    {
        let driver = try driver()
        let path = segments(driver.disk)[0]
        let options = driver.store.logs.options
        for call in 1...12 {
            let first = driver.disk.afterProcessCrash()
            try first.remove(path)
            try first.syncAll()
            first.fail(at: first.operations + call, .crash, seed: 1)
            #expect(throws: LogError.self) {
                try LogStore.open(first, options: options, identity: LogDriver.identity)
            }
            let disk = first.afterProcessCrash()
            let (store, _) = try LogStore.open(disk, options: options, identity: LogDriver.identity)
            try heal(store, disk, driver)
            for seed in 0..<8 as Range<UInt64> {
                #expect(
                    disk.afterPowerCut(seed: seed).bytes(path) == driver.disk.bytes(path),
                    "call \(call)"
                )
            }
        }
    }

    @Test func `segments that a start keeps because the WAL is lost survive a power cut`()
        throws
    {
        let driver = try driver()
        let disk = driver.disk.afterProcessCrash()
        // Simulate a start that truncated a segment, wrote it again and crashed.
        let path = segments(disk)[1]
        let bytes = disk.bytes(path)
        try disk.truncate(path, to: 0)
        for file in disk.paths where file.hasPrefix(WALFile.directory) { try disk.remove(file) }
        try disk.syncAll()
        try bytes.withUnsafeBytes { try disk.write(path, at: 0, $0) }
        let (_, recovery) = try LogStore.open(
            disk,
            options: driver.store.logs.options,
            identity: LogDriver.identity
        )
        #expect(recovery.impaired.contains(Self.group))
        for seed in 0..<8 as Range<UInt64> {
            let isKept = disk.afterPowerCut(seed: seed).bytes(path) == bytes
            #expect(isKept, "seed \(seed)")
        }
    }

    @Test(arguments: [false, true])
    func `a trimmed file does not substitute for a lost first segment`(
        isZeroed: Bool
    )
        throws
    {
        var driver = try driver()
        let before = driver.disk.afterProcessCrash()
        driver.store.segments.trim(Self.group, below: Sequence(1 << 40), index: LogIndex(60))
        try driver.settle()
        let disk = driver.disk.afterProcessCrash()
        let left = try #require(segments(before).last { !disk.paths.contains($0) })
        try disk.remove(segments(disk)[0])
        try disk.create(left)
        disk.set(left, before.bytes(left).map { isZeroed ? 0 : $0 })
        let (_, recovery) = try LogStore.open(
            disk,
            options: driver.store.logs.options,
            identity: LogDriver.identity
        )
        let start = try #require(driver.store.logs.firstIndex(Self.group))
        #expect(recovery.impairedBy.map(\.repairAction) == [.start(Self.group, start)])
    }

    private func damage(_ store: LogStore, _ disk: MemoryDisk) -> Damage? {
        do throws(LogError) {
            _ = try store.logs.recovery(of: Self.group)?.run(on: disk)
        } catch .damaged(let list) {
            return list.first
        } catch {}
        return nil
    }

    /// Applies one repair at a time until the group is back in service.
    private func heal(_ store: LogStore, _ disk: MemoryDisk, _ driver: LogDriver) throws {
        let log = try #require(driver.models[Self.group]?.log)
        var token: UInt64 = 1
        while let damage = damage(store, disk) {
            token += 1
            try #require(token < 1_000, "\(damage)")
            let isTaken =
                switch damage.repairAction {
                case .bytes(_, let offset, let bytes):
                    store.maintenance.repair(
                        Self.group,
                        damage.path,
                        offset: offset,
                        with: bytes,
                        token: token
                    )
                case .entry(_, let position):
                    store.maintenance.repair(
                        Self.group,
                        damage.path,
                        at: position,
                        with: Array(log[Int(position.index.rawValue - 1)...].prefix(50)),
                        token: token
                    )
                case .file, .start, nil: false
                }
            try #require(isTaken, "\(damage)")
            let waiting = store.nextFlush()
            let job = try #require(waiting)
            try job.run(on: disk)
            store.complete(job)
        }
        let outcome = try #require(try store.logs.recovery(of: Self.group)?.run(on: disk))
        let found = store.maintenance.heal(Self.group, outcome)
        #expect(found?.last.index == driver.models[Self.group]?.durable)
    }
}
