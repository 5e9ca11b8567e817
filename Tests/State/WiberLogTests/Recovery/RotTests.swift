import TestDisk
import Testing
import WiberBase

@testable import WiberLog

/// See docs/design/write-ahead-log.md#torn-writes.
@Suite("Corrupt data is never taken for valid data")
struct RotTests {
    /// A directory with closed and active segments and a proven write-ahead log.
    static func make() throws -> LogDriver {
        var options = LogDriver.options
        options.walFileSize = 20 << 10
        options.segmentSize = 2 << 10
        options.flushThreshold = 1 << 10
        var driver = try LogDriver(MemoryDisk(), seed: 21, options: options)
        for round in 0..<12 {
            driver.append(GroupID(7), count: 2)
            driver.append(.meta, count: 1)
            driver.persist(.meta)
            try driver.settle()
            guard round < 9 else { continue }
            driver.commit(GroupID(7), through: try #require(driver.models[GroupID(7)]?.durable))
            try driver.settle()
        }
        driver.store.writer.writeClosingBatch()
        try driver.settle()
        return driver
    }

    /// The result of opening a directory with a changed file.
    enum Outcome {
        /// The node refuses to start, or the group waits for repair from other replicas.
        case refused
        case intact
        case different
    }

    static func open(_ driver: LogDriver, _ disk: MemoryDisk) -> Outcome {
        guard
            let (store, recovery) = try? LogStore.open(
                disk,
                options: driver.store.logs.options,
                identity: LogDriver.identity
            )
        else { return .refused }
        guard recovery.impaired.isEmpty else { return .refused }
        for (id, _) in LogDriver.groups {
            guard let model = driver.models[id],
                let group = recovery.groups.first(where: { $0.id == id }),
                group.last.index == model.durable, group.term == model.hard.term,
                group.votedFor == model.hard.votedFor
            else { return .different }
            for index in group.base.index.rawValue..<group.last.index.rawValue {
                let expected = model.log[Int(index)]
                if let chunk = store.logs.chunk(id, at: expected.id.index) {
                    guard chunk.bytes == expected.bytes else { return .different }
                    continue
                }
                guard let plan = store.logs.plan(id, from: expected.id.index, byteBudget: 1) else {
                    return .different
                }
                guard let chunk = try? plan.run(on: disk).first else { return .refused }
                guard chunk.bytes == expected.bytes else { return .different }
            }
        }
        return .intact
    }

    /// Selects one bit of every 23rd nonzero byte, and of a few zero bytes.
    ///
    /// The format tests flip every bit.
    static func sampledBits(_ bytes: [UInt8]) -> [Int] {
        let used = bytes.indices.filter { bytes[$0] != 0 || $0 % 1_021 == 0 }
        return used.enumerated().filter { $0.offset % 23 == 0 }.map { count, byte in
            byte * 8 + (count / 23) % 8
        }
    }

    @Test func `a flipped bit in any file is refused or changes nothing`() throws {
        let driver = try Self.make()
        #expect(driver.disk.paths.filter { $0.hasSuffix(".seg") }.count > 3)
        #expect(try LogCheck.run(driver.disk).damages == [])
        var refusals = 0
        for path in driver.disk.paths {
            let bytes = driver.disk.bytes(path)
            for bit in Self.sampledBits(bytes) {
                let disk = driver.disk.afterProcessCrash()
                var flipped = bytes
                flipped[bit / 8] ^= 1 << UInt8(bit % 8)
                disk.set(path, flipped)
                let report = try LogCheck.run(disk)
                let outcome = Self.open(driver, disk)
                #expect(outcome != .different, "\(path) bit \(bit)")
                guard outcome == .refused else { continue }
                refusals += 1
                #expect(!report.isSound, "\(path) bit \(bit)")
            }
        }
        #expect(refusals > 100)
    }

    /// The write that a repair action results in, with entries taken from `log`.
    private func bytes(
        _ repairAction: RepairAction,
        _ log: [Chunk]
    ) -> (offset: Int, bytes: [UInt8]) {
        switch repairAction {
        case .bytes(_, let offset, let bytes): return (offset, bytes)
        case .entry(_, let position):
            let entry = log.first { $0.id.index == position.index }
            return (position.offset, entry?.bytes ?? [])
        case .file(_, _, let bytes): return (0, bytes)
        case .start: return (0, [])  // The log was never trimmed.
        }
    }

    @Test func `a segment file that is lost while in use is restored by its repair actions`()
        throws
    {
        let driver = try Self.make()
        let model = try #require(driver.models[GroupID(7)])
        let segments = driver.disk.paths.filter { $0.contains("/7") && $0.hasSuffix(".seg") }
        #expect(segments.count > 2)
        for path in segments {
            for expected in model.log {
                let index = expected.id.index
                guard
                    let plan = driver.store.logs.plan(GroupID(7), from: index, byteBudget: 1),
                    plan.path == path
                else { continue }
                let disk = driver.disk.afterProcessCrash()
                disk.set(path, [])
                var result = Result { try plan.run(on: disk) }
                for _ in 0..<100 {
                    guard case .failure(LogError.damaged(let list)) = result else { break }
                    let repairAction = try #require(list.first?.repairAction, "\(list)")
                    let (offset, bytes) = bytes(repairAction, model.log)
                    var file = disk.bytes(path)
                    file += [UInt8](repeating: 0, count: max(0, offset + bytes.count - file.count))
                    file.replaceSubrange(offset..<offset + bytes.count, with: bytes)
                    disk.set(path, file)
                    result = Result { try plan.run(on: disk) }
                }
                #expect(try result.get().first?.bytes == expected.bytes, "\(path) \(index)")
            }
        }
    }

    @Test func `a file truncated anywhere is refused or loses nothing`() throws {
        let driver = try Self.make()
        for path in driver.disk.paths {
            let bytes = driver.disk.bytes(path)
            for count in stride(from: 0, to: bytes.count, by: 101) {
                let disk = driver.disk.afterProcessCrash()
                disk.set(path, Array(bytes[..<count]))
                #expect(Self.open(driver, disk) != .different, "\(path) cut at \(count)")
            }
        }
    }

    @Test func `a missing file is refused, unless the WAL still has its entries`() throws {
        let driver = try Self.make()
        var refused: [String] = []
        for path in driver.disk.paths {
            let disk = driver.disk.afterProcessCrash()
            try disk.remove(path)
            let report = try LogCheck.run(disk)
            let outcome = Self.open(driver, disk)
            #expect(outcome != .different, "\(path)")
            #expect(report.isSound == (outcome == .intact), "\(path)")
            if outcome == .refused { refused.append(path) }
        }
        #expect(refused.count >= driver.disk.paths.count - 1)
    }

    @Test func `one bad copy of a hard state is repaired, and two are refused`() throws {
        let driver = try Self.make()
        let disk = driver.disk.afterProcessCrash()
        var bytes = disk.bytes("hard")
        bytes[20] ^= 1
        disk.set("hard", bytes)
        #expect(try !LogCheck.run(disk).isSound)
        let both = disk.afterProcessCrash()
        bytes[4_096 + 20] ^= 1
        both.set("hard", bytes)
        #expect(Self.open(driver, both) == .refused)
        #expect(Self.open(driver, disk) == .intact)
        #expect(try LogCheck.run(disk).damages == [])
    }

    @Test func `a damaged last batch is discarded only if it is neither proven nor marked`() throws
    {
        var driver = try Self.make()
        let oldMark = driver.disk.bytes(DurableMark.path)
        driver.append(.meta, count: 1)
        try driver.runJob()
        let path = driver.store.writer.wal.active.file.path
        let last = driver.store.writer.wal.offset - WALFile.blockSize
        for byte in last..<last + BatchHeader.size + 50 {
            let disk = driver.disk.afterProcessCrash()
            var bytes = disk.bytes(path)
            bytes[byte] ^= 4
            disk.set(path, bytes)
            #expect(Self.open(driver, disk) == .refused, "byte \(byte - last)")
            disk.set(DurableMark.path, oldMark)
            let (_, recovery) = try LogStore.open(
                disk,
                options: driver.store.logs.options,
                identity: LogDriver.identity
            )
            #expect(recovery.tornTail != nil, "byte \(byte - last)")
        }
    }
}
