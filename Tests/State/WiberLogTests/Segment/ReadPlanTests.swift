import TestDisk
import Testing
import WiberBase

@testable import WiberLog

@Suite("Reads load only the bytes that they need")
struct ReadPlanTests {
    private static let group = GroupID(7)
    private var driver: LogDriver
    /// Chunks of 200 KB, five in each segment.
    private var log: [Chunk] = []

    init() throws {
        var options = LogDriver.options
        options.segmentSize = 1 << 20
        driver = try LogDriver(MemoryDisk(), seed: 1, options: options)
        for _ in 0..<12 {
            let chunk = LogDriver.chunk(
                Self.group,
                after: log.last?.header,
                term: Term(1),
                messages: 4,
                size: 50_000
            )
            log.append(chunk)
            driver.store.writer.append(Self.group, [chunk], tag: Term(1))
            try driver.settle()
            driver.store.writer.commit(Self.group, through: chunk.header.index)
            try driver.settle()
        }
    }

    private func plan(bodiesFrom: UInt64) throws -> ReadPlan {
        var plan = try #require(
            driver.store.logs.plan(Self.group, from: LogIndex(1), byteBudget: 1 << 20)
        )
        plan.bodiesFrom = LogIndex(bodiesFrom)
        return plan
    }

    @Test func `a lookup by time between two chunks reads only the later chunk's bodies`() throws {
        let before = driver.disk.bytesRead
        let location = driver.store.logs.index(Self.group, at: log[1].lastTime.next, byteBudget: 1)
        #expect(try driver.resolve(location)?.bytes == log[2].bytes)
        #expect(driver.disk.bytesRead - before < 220_000)
    }

    @Test func `a chunk is found by the time of its last message`() throws {
        for chunk in log {
            let location = driver.store.logs.index(Self.group, at: chunk.lastTime, byteBudget: 1)
            #expect(try driver.resolve(location)?.id == chunk.id)
        }
    }

    @Test func `a time between two files gives the last chunk of the first`() throws {
        let location = driver.store.logs.index(Self.group, at: log[4].lastTime.next, byteBudget: 1)
        #expect(try driver.resolve(location)?.id == log[4].id)
    }

    @Test func `unneeded bodies are not read, and appear as erased`() throws {
        let before = driver.disk.bytesRead
        let chunks = try plan(bodiesFrom: 5).run(on: driver.disk)
        let expected = log[..<4].compactMap { $0.erasing { _ in true } } + [log[4]]
        #expect(chunks.map(\.header) == expected.map(\.header))
        #expect(chunks.map(\.bytes) == expected.map(\.bytes))
        #expect(driver.disk.bytesRead - before < 240_000)
    }

    @Test func `a read without bodies still detects damage to the header or table`() throws {
        let plan = try plan(bodiesFrom: .max)
        let intact = driver.disk.bytes(plan.path)
        let start = try #require(plan.header).length
        for offset in start..<start + log[0].header.checkedLength {
            var bytes = intact
            bytes[offset] ^= 1 << (offset % 8)
            driver.disk.set(plan.path, bytes)
            #expect(throws: LogError.self) { try plan.run(on: driver.disk) }
        }
    }
}
