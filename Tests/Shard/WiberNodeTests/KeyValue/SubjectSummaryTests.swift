import TestDisk
import Testing
import WiberBase
import WiberLog
import WiberShardContext
import WiberTopic

@testable import WiberNode
@testable import WiberReplica

@Suite("The subject index after a restart")
struct SubjectSummaryTests {
    private static let objectStore = #""allow_rollup_hdrs":true,"allow_msg_ttl":true"#
    private static let chunkSize = 60_000

    /// One node with a message that expires, followed by two objects of 3 MB.
    private func store(_ settings: String = "") -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = 1
        options.log.segmentSize = 256 << 10
        options.log.walFileSize = 128 << 10
        options.limits.scrubBytesPerSecond = 0
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        _ = harness.configure("CREATE", Self.objectStore + settings)
        harness.upload(["s.brief"], size: 1, headers: "Nats-TTL: 60\r\n")
        for name in ["one", "secret"] {
            harness.upload(Array(repeating: "s.C.\(name)", count: 50), size: Self.chunkSize)
        }
        harness.run(for: .seconds(4))
        return harness
    }

    private func summaries(_ harness: NodeHarness) -> [String] {
        harness.machines[0].disk.paths.filter { $0.hasSuffix(".sum") }
    }

    private func hasIndex(_ harness: NodeHarness, _ node: Int = 0) -> Bool {
        harness.machines[node].core?.groups.contains {
            $0.configuration.name == "S" && $0.raft != nil && $0.topic.isIndexComplete
        } ?? false
    }

    /// Restarts the node, checks its index, and returns the bytes that it has read of the topic.
    private func bytesReadByRestart(_ harness: NodeHarness) -> Int {
        harness.kill(0)
        harness.start(0)
        #expect(harness.run(within: .seconds(2)) { hasIndex(harness) })
        let count = harness.machines[0].disk.topicBytesRead
        let subjects = harness.streams("INFO.S", #"{"subjects_filter":">"}"#)
        #expect(subjects.number(of: "s.C.one") == 50 && subjects.number(of: "s.C.secret") == 50)
        #expect(subjects.number(of: "s.brief") == 1)
        return count
    }

    @Test func `a restart rebuilds subjects, sizes and TTLs without reading bodies`() {
        let harness = store()
        #expect(bytesReadByRestart(harness) < 25 * Self.chunkSize)
        harness.run(for: .seconds(60))
        _ = harness.streams("PURGE.S", #"{"filter":"s.C.secret"}"#)
        #expect(harness.extent() == "50 of 2...101")
        let size = UInt64(30 + "s.C.one".count + 16 + Self.chunkSize)
        #expect(harness.streams("INFO.S").number(of: "bytes") == 50 * size)
    }

    @Test func `summaries also list relocated messages`() throws {
        var options = NodeHarness.Options()
        options.nodes = 1
        options.log.segmentSize = 128 << 10
        options.log.relocationGainMin = 1
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        _ = harness.configure("CREATE", Self.objectStore)
        harness.upload(Array(repeating: "s.kept", count: 40), size: 30_000)
        harness.upload(Array(repeating: "s.gone", count: 170), size: 30_000)
        let first = try #require(harness.segments("S", 0).first)
        _ = harness.streams("PURGE.S", #"{"filter":"s.gone"}"#)
        try #require(
            harness.run(within: .seconds(40)) { !harness.segments("S", 0).contains(first) }
        )
        harness.run(for: .seconds(5))
        harness.kill(0)
        harness.start(0)
        #expect(harness.run { hasIndex(harness) })
        #expect(harness.machines[0].disk.topicBytesRead < 40 * 30_000)
        #expect(harness.streams("INFO.S", #"{"subjects_filter":">"}"#).number(of: "s.kept") == 40)
    }

    @Test func `missing and damaged summaries are ignored and written again`() throws {
        let harness = store()
        let (paths, disk) = (summaries(harness), harness.machines[0].disk)
        let contents = paths.map(disk.bytes)
        try #require(paths.count > 20)
        // With its index files, the node would not need the summaries to find subjects.
        for path in disk.paths where path.hasSuffix(".idx") { try disk.remove(path) }
        for (number, path) in paths.enumerated() {
            switch number % 4 {
            case 0: try disk.remove(path)
            case 1: disk.set(path, contents[number].dropLast())
            case 2: disk.set(path, contents[number - 1])
            case _: harness.flip(path, bit: number * 47 % (contents[number].count * 8), on: 0)
            }
        }
        #expect(bytesReadByRestart(harness) > 90 * Self.chunkSize)
        harness.run(for: .seconds(4))
        #expect(paths.map(harness.machines[0].disk.bytes) == contents)
    }

    @Test func `summaries follow compression, and leave with their segments`() {
        let harness = store(#","compression":"s2""#)
        func areAllPaired() -> Bool {
            let segments = Set(harness.segments("S", 0).map { $0.dropLast(3) })
            return summaries(harness).allSatisfy { segments.contains($0.dropLast(3)) }
        }
        #expect(
            harness.run(within: .seconds(40)) {
                summaries(harness).count { $0.hasSuffix("z.sum") } > 20
            }
        )
        #expect(areAllPaired())
        _ = bytesReadByRestart(harness)
        _ = harness.streams("PURGE.S")
        #expect(harness.run { harness.segments("S", 0).count < 5 && areAllPaired() })
        _ = harness.streams("DELETE.S")
        #expect(harness.run(within: .seconds(120)) { summaries(harness).isEmpty })
    }

    @Test(arguments: [false, true])
    func `an erased subject survives in no summary`(losesPower: Bool) {
        let harness = store()
        func summariesWithSubject() -> Int {
            summaries(harness).count {
                harness.machines[0].disk.bytes($0).contains(Array("s.brief".utf8))
            }
        }
        #expect(summariesWithSubject() == 1)
        #expect(harness.streams("MSG.DELETE.S", #"{"seq":1}"#).contains(#""success":true"#))
        if losesPower {
            harness.cutPower(0)
            harness.start(0)
        }
        #expect(harness.run(within: .seconds(120)) { harness.counter("erasures", 0) > 0 })
        #expect(summariesWithSubject() == 0)
        #expect(harness.revision(of: "s.brief") == nil)
    }

    @Test func `a summary without a segment is deleted at the start`() throws {
        let harness = store()
        let path = try #require(summaries(harness).first)
        let orphan = String(path.dropLast(3)) + "7.sum"
        harness.machines[0].disk.set(orphan, harness.machines[0].disk.bytes(path))
        harness.restartNode()
        #expect(!summaries(harness).contains(orphan))
    }

    @Test(arguments: ["allow_direct", "allow_rollup_hdrs"])
    func `every replica keeps the index without a request`(setting: String) {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3, #""\#(setting)":true"#)
        harness.store(letters: "ab")
        #expect(harness.run { (0..<3).allSatisfy { hasIndex(harness, $0) } })
    }

    @Test(arguments: [(3, #""seq":62"#), (30, #""err_code":10167"#)] as [(UInt64, String)])
    func `a publish waits for a slow index, but not for ever`(seconds: UInt64, reply: String) {
        let harness = NodeHarness.stream()
        harness.upload(["s.a"] + (0..<60).map { "s.\($0)" }, size: 2_000)
        harness.slowReads = .seconds(seconds)
        harness.after(.seconds(1)) { $0.slowReads = nil }
        let condition = "Nats-Expected-Last-Subject-Sequence: 1"
        #expect(harness.publish(harness.natsClient(0), "s.a", condition).contains(reply))
    }
}
