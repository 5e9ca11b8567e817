import TestDisk
import Testing
import WiberBase
import WiberJetStream
import WiberShardContext

@testable import WiberNode

@Suite("The disk reads for single and scattered messages")
struct MessageCacheTests {
    private static func value(_ number: Int) -> String {
        "value-\(number)-" + String(repeating: "x", count: 400)
    }

    /// A stream whose first 60 messages are on disk, in a chunk of many pages.
    private static func coldStream(nodes: Int = 1) -> NodeHarness {
        let harness = NodeHarness.stream(nodes: nodes, replicas: nodes, #""allow_direct":true"#)
        harness.put((1...60).map { (key: "\($0)", value: value($0)) })
        harness.fill("s.other", rounds: 20)
        harness.run(for: .seconds(15))
        #expect(harness.isCold("S", 0))
        return harness
    }

    @Test func `after one page, each get reads only its own body and needs no thread`() {
        let harness = Self.coldStream()
        let (client, disk) = (DirectClient(harness, on: 0), harness.machines[0].disk)
        #expect(client.get(#"{"seq":1}"#) == "s1=" + Self.value(1))
        harness.readCounts = (0, 0)
        let before = disk.bytesRead
        for number in 21...40 {
            #expect(client.get(#"{"seq":\#(number)}"#) == "s\(number)=" + Self.value(number))
        }
        #expect(harness.readCounts == (jobs: 0, cached: 20))
        #expect(disk.bytesRead - before < 20 * 500)
    }

    @Test func `a message from its place equals the one from its page, in every interface`() {
        let harness = Self.coldStream()
        let fromPage = harness.streams("MSG.GET.S", #"{"seq":50}"#)
        harness.run(for: .seconds(15))
        #expect(DirectClient(harness, on: 0).get(#"{"seq":1}"#) == "s1=" + Self.value(1))
        harness.readCounts = (0, 0)
        #expect(harness.streams("MSG.GET.S", #"{"seq":50}"#) == fromPage)
        #expect(fromPage.contains(#""seq":50"#))
        #expect(harness.readCounts == (jobs: 0, cached: 1))
    }

    @Test func `a body that the operating system has not cached is read on a thread`() {
        let harness = Self.coldStream()
        let client = DirectClient(harness, on: 0)
        #expect(client.get(#"{"seq":1}"#) == "s1=" + Self.value(1))
        (harness.slowReads, harness.readCounts) = (.milliseconds(2), (0, 0))
        #expect(client.get(#"{"seq":50}"#) == "s50=" + Self.value(50))
        #expect(harness.readCounts == (jobs: 1, cached: 0))
    }

    @Test func `a body that is damaged at a known place is repaired, and never sent`() throws {
        let harness = Self.coldStream(nodes: 3)
        let client = DirectClient(harness, on: 0)
        #expect(client.get(#"{"seq":1}"#) == "s1=" + Self.value(1))
        let path = try #require(harness.segments("S", 0).first)
        let intact = harness.machines[0].disk.bytes(path)
        let text = Array("value-50-".utf8)
        let offset = try #require(intact.indices.first { intact[$0...].starts(with: text) })
        harness.flip(path, bit: (offset + 20) * 8, on: 0)
        harness.readCounts = (0, 0)
        #expect(client.get(#"{"seq":50}"#) == "s50=" + Self.value(50))
        #expect(harness.readCounts.cached > 0)
        #expect(harness.run { harness.machines[0].disk.bytes(path) == intact })
    }

    @Test func `an erased message comes from no cache, and its neighbours stay readable`() {
        let harness = Self.coldStream()
        let client = DirectClient(harness, on: 0)
        #expect(client.get(#"{"seq":1}"#) == "s1=" + Self.value(1))
        for number in [2, 40] {
            #expect(harness.streams("MSG.DELETE.S", #"{"seq":\#(number)}"#).contains("true"))
            #expect(client.get(#"{"seq":\#(number)}"#) == "404 Message Not Found")
        }
        #expect(harness.finishesErasures())
        for number in 1...60 {
            let stored = "s\(number)=" + Self.value(number)
            let expected = [2, 40].contains(number) ? "404 Message Not Found" : stored
            #expect(client.get(#"{"seq":\#(number)}"#) == expected)
        }
    }

    @Test func `the status requests for a backlog share their pages`() {
        let desk = JobDesk()
        for number in 1...40 { desk.add("job-\(number)") }
        desk.add(count: 500, payload: String(repeating: "x", count: 100))
        desk.harness.run(for: .seconds(15))
        for round in 0..<2 {
            desk.harness.readCounts = (0, 0)
            for number in 1...40 { #expect(desk.state("job-\(number)") == .waiting) }
            #expect((round == 0 ? 1...10 : 0...0).contains(desk.harness.readCounts.jobs))
        }
    }

    @Test(arguments: [(gap: 10, batch: 40), (gap: 100, batch: 12), (gap: 100, batch: 1)])
    func `the reads of a filtered consumer overlap, as far as its client asks`(gap: Int, batch: Int)
    {
        let harness = NodeHarness.stream()
        let padding = String(repeating: "x", count: 100)
        for _ in 0..<max(batch, 12) {
            for start in stride(from: 0, to: gap, by: 10) {
                harness.put((0..<10).map { (key: start + $0 == 0 ? "a" : "b", value: padding) })
            }
        }
        harness.fill("s.other", rounds: 20)
        harness.addConsumer("C", more: #""filter_subject":"s.a""#)
        harness.run(for: .seconds(15))
        (harness.slowReads, harness.readCounts) = (.milliseconds(50), (0, 0))
        let worker = Worker(harness, on: 0)
        worker.pull("\(batch)", from: "C")
        harness.run(for: .milliseconds(20))
        #expect((batch == 1 ? 1...1 : 3...8).contains(harness.readCounts.jobs))
        #expect(worker.waitForMessages(batch))
        #expect(worker.sequences.map { Int($0) } == (0..<batch).map { 1 + $0 * gap })
        #expect(harness.readCounts.jobs <= (gap == 10 ? batch / 4 : batch))
    }
}
