import TestDisk
import Testing
import WiberBase

@testable import WiberLog

@Suite("Erasure of messages from the log's files")
struct EraseTests {
    private static let group = GroupID(7)

    /// A log for two recognizable messages, one to erase and one to keep.
    private struct Fixture {
        var driver: LogDriver
        var last: ChunkHeader?
        static let secret = [UInt8](repeating: 0xa7, count: 64)
        static let other = [UInt8](repeating: 0x5b, count: 64)

        init(_ disk: MemoryDisk = MemoryDisk(), options: LogOptions = LogDriver.options) throws {
            driver = try LogDriver(disk, seed: 3, options: options)
        }

        mutating func add(_ payloads: [[UInt8]], removing: [WiberBase.Removal] = []) throws {
            var header = ChunkHeader()
            header.group = EraseTests.group
            header.index = last?.index.next ?? LogIndex(1)
            header.term = Term(1)
            header.previousChecksum = last?.checksum ?? 0
            header.baseSequence = last?.nextSequence ?? Sequence(1)
            header.baseTime = Timestamp((last?.baseTime.rawValue ?? 1_000) + 10)
            header.isErasing = removing.contains { $0.isErasing }
            var chunk: Chunk
            if payloads.isEmpty {
                var bytes: [UInt8] = []
                for removal in removing { removal.encode(into: &bytes) }
                header.kind = .trim
                header.removalCount = UInt16(removing.count)
                chunk = Chunk.control(header, bytes: bytes)
            } else {
                var builder = ChunkBuilder()
                for payload in payloads {
                    payload.withUnsafeBytes {
                        _ = builder.append(MessageBody(payload: $0), time: header.baseTime)
                    }
                }
                chunk = builder.finish(header, removals: removing)
            }
            last = chunk.header
            driver.store.writer.append(EraseTests.group, [chunk], tag: Term(1))
            try driver.settle()
            driver.store.writer.commit(EraseTests.group, through: chunk.header.index)
        }

        /// Erases a message with the steps that a shard takes, without its timers.
        mutating func erase(_ sequence: UInt64, entry: LogIndex) throws {
            let group = EraseTests.group
            try flush(entry)
            driver.store.maintenance.overwriteLog()
            let end = Sequence(sequence + 1)
            for segment in driver.store.logs.closedSegments(
                group,
                from: Sequence(sequence),
                to: end
            )
            where !driver.store.logs.isErased(segment, through: entry) {
                let path = segment.path
                let hasBegun = driver.store.maintenance.beginCompaction(
                    group,
                    path,
                    erasedThrough: entry
                )
                #expect(hasBegun)
                while driver.store.maintenance.isCompacting {
                    if let plan = driver.store.maintenance.compactionPlan(byteBudget: 64 << 10) {
                        let chunks = try plan.run(on: driver.disk).map {
                            $0.erasing { $0.rawValue == sequence } ?? $0
                        }
                        let count = driver.store.maintenance.appendCompacted(chunks)
                        #expect(count > 0)
                    }
                    try driver.settle()
                }
            }
            for _ in 0..<20 {
                driver.store.maintenance.allowOverwriting(1 << 20)
                try driver.settle()
            }
        }

        mutating func flush(_ entry: LogIndex) throws {
            for _ in 0..<8 {
                let isThere = driver.store.maintenance.flushForErasure(
                    EraseTests.group,
                    through: entry
                )
                if isThere { return }
                try driver.settle()
            }
            Issue.record("entry \(entry) is in no segment")
        }

        func holders(of bytes: [UInt8]) -> [String] {
            driver.disk.paths.filter { path in
                let file = driver.disk.bytes(path)
                return file.count >= bytes.count
                    && (0...file.count - bytes.count).contains {
                        file[$0] == bytes[0] && file[$0..<$0 + bytes.count].elementsEqual(bytes)
                    }
            }
        }
    }

    private static func removal(_ sequence: UInt64) -> WiberBase.Removal {
        WiberBase.Removal(first: Sequence(sequence), count: 1, isErasing: true)
    }

    @Test func `an erasure closes the active segment only if the message is in it`()
        throws
    {
        var fixture = try Fixture()
        try fixture.add([Fixture.secret, Fixture.other])
        try fixture.add([], removing: [Self.removal(1)])
        try fixture.flush(LogIndex(2))
        let log = fixture.driver.store.logs.groups[
            try #require(fixture.driver.store.logs.slots[Self.group])
        ]
        #expect(log.closed.map(\.trailer.lastIndex) == [LogIndex(1)])
        #expect(log.active?.header.baseIndex == LogIndex(2))
        try fixture.add([], removing: [Self.removal(2)])
        try fixture.flush(LogIndex(3))
        let next = fixture.driver.store.logs.groups[
            try #require(fixture.driver.store.logs.slots[Self.group])
        ]
        #expect(next.closed.count == 1, "the message is in a closed segment already")
    }

    @Test func `an erased body is in no file, and its neighbor is kept`() throws {
        var fixture = try Fixture()
        try fixture.add([Fixture.secret, Fixture.other])
        #expect(!fixture.holders(of: Fixture.secret).isEmpty)
        try fixture.add([], removing: [Self.removal(1)])
        try fixture.erase(1, entry: LogIndex(2))
        #expect(
            !fixture.driver.store.maintenance.isOverwritingLog
                && !fixture.driver.store.maintenance.hasOverwrites
        )
        #expect(fixture.holders(of: Fixture.secret) == [])
        #expect(fixture.holders(of: Fixture.other).contains { $0.hasSuffix(".1.seg") })
        #expect(fixture.driver.store.logs.counters.overwrittenBytes > 0)
        let disk = fixture.driver.disk.afterPowerCut(seed: 5)
        let (store, _) = try LogStore.open(
            disk,
            options: LogDriver.options,
            identity: LogDriver.identity
        )
        let found = store.logs.closedSegments(Self.group, from: Sequence(1), to: Sequence(2))
        #expect(found.map(\.erasedThrough) == [LogIndex(2)], "a start sees what is done")
        #expect(store.logs.lastIndex(Self.group) == LogIndex(2))
    }

    @Test func `the old file is overwritten with zeros before it is deleted`() throws {
        var fixture = try Fixture()
        try fixture.add([Fixture.secret, Fixture.other])
        try fixture.add([], removing: [Self.removal(1)])
        try fixture.flush(LogIndex(2))
        let path = try #require(fixture.driver.disk.paths.first { $0.hasSuffix(".seg") })
        fixture.driver.store.segments.overwriting.insert(path)
        fixture.driver.store.segments.leaving.add(path, fixture.driver.disk.bytes(path).count)
        fixture.driver.store.segments.remove([path])
        fixture.driver.store.maintenance.allowOverwriting(100)
        try fixture.driver.runFlush()
        let part = fixture.driver.disk.bytes(path)
        #expect(part[..<100].allSatisfy { $0 == 0 } && part.contains { $0 != 0 })
        fixture.driver.store.maintenance.allowOverwriting(1 << 20)
        let next = fixture.driver.store.nextFlush()
        let job = try #require(next)
        let kinds = job.steps.map { step -> String in
            switch step {
            case .overwrite: "overwrite"
            case .syncIfThere: "sync"
            case .remove: "remove"
            default: "another"
            }
        }
        #expect(kinds == ["overwrite", "sync", "remove"])
        try job.run(on: fixture.driver.disk)
        fixture.driver.store.complete(job)
        #expect(
            !fixture.driver.disk.paths.contains(path)
                && !fixture.driver.store.maintenance.hasOverwrites
        )
    }

    @Test func `nothing is overwritten without an allowance`() throws {
        var fixture = try Fixture()
        try fixture.add([Fixture.secret])
        try fixture.add([], removing: [Self.removal(1)])
        fixture.driver.store.maintenance.overwriteLog()
        try fixture.driver.settle()
        #expect(fixture.driver.store.maintenance.isOverwritingLog)
        #expect(fixture.driver.store.logs.counters.overwrittenBytes == 0)
    }

    @Test func `another group's uncommitted tail does not prevent overwriting the WAL`()
        throws
    {
        var fixture = try Fixture()
        try fixture.add([Fixture.secret])
        fixture.driver.append(GroupID(9), count: 5)
        try fixture.driver.settle()
        try fixture.add([], removing: [Self.removal(1)])
        try fixture.erase(1, entry: LogIndex(2))
        #expect(fixture.holders(of: Fixture.secret) == [])
        let (store, _) = try LogStore.open(
            fixture.driver.disk.afterPowerCut(seed: 4),
            options: LogDriver.options,
            identity: LogDriver.identity
        )
        #expect(store.logs.lastIndex(GroupID(9)) == LogIndex(5))
    }

    @Test func `overwriting the WAL many times needs only a few files`() throws {
        var fixture = try Fixture()
        for round in 0..<30 {
            try fixture.add([Fixture.other])
            fixture.driver.store.maintenance.overwriteLog()
            for _ in 0..<10 {
                fixture.driver.store.maintenance.allowOverwriting(1 << 20)
                try fixture.driver.settle()
            }
            #expect(!fixture.driver.store.maintenance.isOverwritingLog, "round \(round)")
        }
        #expect(fixture.driver.disk.paths.filter { $0.hasPrefix("wal/") }.count <= 4)
        let next = fixture.driver.disk.afterPowerCut(seed: 9)
        let (store, _) = try LogStore.open(
            next,
            options: LogDriver.options,
            identity: LogDriver.identity
        )
        #expect(store.logs.lastIndex(Self.group) == LogIndex(30))
    }

    @Test(arguments: 1..<41)
    func `a crash at any step of an erasure loses nothing`(_ step: Int) throws {
        let disk = MemoryDisk()
        var fixture = try Fixture(disk)
        try fixture.add([Fixture.secret, Fixture.other])
        try fixture.add([], removing: [Self.removal(1)])
        try fixture.flush(LogIndex(2))
        disk.fail(at: disk.operations + step, .crash, seed: UInt64(step))
        try? fixture.erase(1, entry: LogIndex(2))
        for after in [disk.afterProcessCrash(), disk.afterPowerCut(seed: UInt64(step))] {
            let (store, _) = try LogStore.open(
                after,
                options: LogDriver.options,
                identity: LogDriver.identity
            )
            let end = store.logs.lastIndex(Self.group)
            #expect(end == LogIndex(2))
            let plan = store.logs.plan(Self.group, from: LogIndex(1), byteBudget: 1 << 20)
            let inMemory = store.logs.chunk(Self.group, at: LogIndex(1))
            let chunks = try inMemory.map { [$0] } ?? plan?.run(on: after) ?? []
            var texts: [[UInt8]] = []
            for chunk in chunks {
                chunk.forEachMessage {
                    texts.append(Array($0.body.payload))
                    return true
                }
            }
            #expect(texts.contains(Fixture.other))
        }
    }
}
