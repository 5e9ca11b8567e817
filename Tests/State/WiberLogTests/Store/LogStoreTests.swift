import TestDisk
import Testing
import WiberBase

@testable import WiberLog

@Suite("The log store across restarts")
struct LogStoreTests {
    @Test func `a new directory is empty and has an identity`() throws {
        let driver = try LogDriver(MemoryDisk(), seed: 1)
        #expect(driver.recovery.isNew)
        #expect(driver.store.writer.superblock.incarnation == 1)
        #expect(driver.store.writer.superblock.storeID == LogDriver.identity.newStoreID)
    }

    @Test func `completed writes survive a restart`() throws {
        var driver = try LogDriver(MemoryDisk(), seed: 1)
        driver.append(.meta, count: 3)
        driver.append(GroupID(7), count: 5)
        driver.persist(GroupID(7))
        try driver.settle()
        #expect(driver.models[GroupID(7)]?.durable == LogIndex(5))
        let next = try driver.reopen(driver.disk.afterPowerCut(seed: 3))
        #expect(next.store.writer.superblock.incarnation == 2)
        #expect(next.store.logs.lastIndex(GroupID(7)) == LogIndex(5))
    }

    @Test func `in the steady state a batch is one write, one sync and an unsynced mark`() throws {
        var driver = try LogDriver(MemoryDisk(), seed: 1)
        driver.append(GroupID(7), count: 1)
        try driver.settle()
        let before = (driver.disk.writes, driver.disk.syncs, driver.disk.operations)
        driver.append(GroupID(7), count: 1)
        driver.append(GroupID(9), count: 1)
        driver.append(.meta, count: 1)
        try driver.runJob()
        #expect(driver.disk.writes == before.0 + 2)
        #expect(driver.disk.syncs == before.1 + 1)
        #expect(driver.disk.operations == before.2 + 3)
    }

    @Test func `committed entries move to segments and are read from there`() throws {
        var driver = try LogDriver(MemoryDisk(), seed: 2)
        let group = GroupID(7)
        for _ in 0..<100 {
            driver.append(group, count: 2)
            try driver.runJob()
            let last = try #require(driver.models[group]?.durable)
            driver.commit(group, through: last)
            try driver.runFlush()
        }
        try driver.settle()
        #expect(driver.store.statistics.segments > 3)
        #expect(driver.store.logs.chunk(group, at: LogIndex(1)) == nil)
        let next = try driver.reopen(driver.disk.afterProcessCrash())
        #expect(next.store.logs.lastIndex(group) == LogIndex(200))
    }

    @Test func `the size of a range of entries is estimated in segments and in memory`() throws {
        var driver = try LogDriver(MemoryDisk(), seed: 2)
        let group = GroupID(7)
        var sizes: [Int] = []
        for index in 1...200 as ClosedRange<UInt64> {
            driver.append(group, count: 1)
            sizes.append(
                try #require(driver.store.logs.chunk(group, at: LogIndex(index))).bytes.count
            )
            try driver.runJob()
            driver.commit(group, through: LogIndex(min(index, 180)))
            try driver.runFlush()
        }
        #expect(driver.store.statistics.segments > 3)
        func estimate(_ start: UInt64, _ end: UInt64) -> Int {
            driver.store.logs.estimatedBytes(group, after: LogIndex(start), through: LogIndex(end))
        }
        for (start, end) in [(0, 200), (15, 75), (150, 195), (180, 200)] {
            let size = sizes[start..<end].reduce(0, +)
            #expect(abs(estimate(UInt64(start), UInt64(end)) - size) < size / 4)
        }
        #expect((0..<200).allSatisfy { estimate($0, $0 + 1) > 0 })
        #expect(estimate(50, 50) == 0 && estimate(60, 50) == 0 && estimate(200, .max) == 0)
    }

    @Test func `a message is found by sequence and by time, in memory and in segments`() throws {
        var driver = try LogDriver(MemoryDisk(), seed: 3)
        let group = GroupID(7)
        for _ in 0..<60 {
            driver.append(group, count: 2)
            try driver.settle()
            driver.commit(group, through: try #require(driver.models[group]?.durable))
            try driver.settle()
        }
        let log = try #require(driver.models[group]?.log)
        for chunk in log where chunk.header.count > 0 {
            let header = chunk.header
            for sequence in [header.baseSequence, header.nextSequence.previous] {
                let found = try driver.resolve(driver.store.logs.index(group, of: sequence))
                #expect(found?.id == header.id)
            }
            let found = try driver.resolve(driver.store.logs.index(group, at: chunk.lastTime))
            // A lookup of a chunk's first timestamp may return the previous chunk.
            #expect(
                found?.id == header.id || header.count == 1 && found?.id.index.next == header.index
            )
            let early = try #require(driver.store.logs.firstIndex(group, since: header.baseTime))
            #expect(early <= header.index)
        }
        let end = try #require(log.last?.header.nextSequence)
        guard case .beyondEnd = driver.store.logs.index(group, of: end) else {
            Issue.record("sequence \(end) is after the last")
            return
        }
    }

    @Test func `appending at an existing index replaces the suffix`() throws {
        var driver = try LogDriver(MemoryDisk(), seed: 4)
        let group = GroupID(9)
        driver.append(group, count: 6)
        try driver.runJob()
        driver.append(group, count: 1, keeping: 3)
        #expect(driver.store.logs.lastIndex(group) == LogIndex(4))
        #expect(driver.store.logs.term(group, at: LogIndex(4)) == Term(2))
        try driver.settle()
        let next = try driver.reopen(driver.disk.afterPowerCut(seed: 1))
        #expect(next.store.logs.lastIndex(group) == LogIndex(4))
    }

    @Test func `a group cannot be registered under a name that is a path`() throws {
        let driver = try LogDriver(MemoryDisk(), seed: 4)
        for name in ["", "..", "a/b/c", "a/..", "/b", "a.b", String(repeating: "x", count: 256)] {
            let isTaken = driver.store.writer.register(GroupID(11), name: name)
            #expect(!isTaken)
        }
        let isRenamed = driver.store.writer.register(GroupID(7), name: "other")
        #expect(!isRenamed)
    }

    @Test func `the directory of another node is refused`() throws {
        let driver = try LogDriver(MemoryDisk(), seed: 4)
        var identity = LogDriver.identity
        identity.nodeName = "n1"
        #expect(throws: LogError.wrongNode(found: "n2", expected: "n1")) {
            _ = try LogStore.open(driver.disk, identity: identity)
        }
    }

    @Test func `the cluster binding survives a restart`() throws {
        var driver = try LogDriver(MemoryDisk(), seed: 4)
        driver.store.writer.bind(clusterID: UniqueID(high: 5, low: 6), nodeID: NodeID(1))
        try driver.settle()
        let next = try driver.reopen(driver.disk.afterPowerCut(seed: 9))
        #expect(next.store.writer.superblock.clusterID == UniqueID(high: 5, low: 6))
    }

    @Test func `trimming deletes old segments, and the new start survives a restart`() throws {
        var driver = try LogDriver(MemoryDisk(), seed: 8)
        let group = GroupID(7)
        for _ in 0..<100 {
            driver.append(group, count: 2)
            try driver.settle()
            driver.commit(group, through: try #require(driver.models[group]?.durable))
            try driver.settle()
        }
        let files = driver.disk.paths.filter { $0.hasSuffix(".seg") }.count
        driver.store.segments.trim(group, below: Sequence(1 << 40), index: LogIndex(100))
        try driver.settle()
        #expect(driver.disk.paths.filter { $0.hasSuffix(".seg") }.count < files)
        let first = try #require(driver.store.logs.firstIndex(group))
        #expect(first > LogIndex(50) && first <= LogIndex(100))
        let next = try driver.reopen(driver.disk.afterPowerCut(seed: 9))
        #expect(next.store.logs.firstIndex(group) == first)
    }
}

extension LogDriver {
    /// The chunk at a location.
    func resolve(_ location: MessageLocation) throws -> Chunk? {
        switch location {
        case .memory(let index): store.logs.chunk(GroupID(7), at: index)
        case .segment(let plan): try plan.run(on: disk).first
        case .beyondEnd, .belowStart: nil
        }
    }
}
