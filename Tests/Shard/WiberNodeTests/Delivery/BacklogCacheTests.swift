import Testing
import WiberBase
import WiberShardContext
import WiberTopic

@testable import WiberNode
@testable import WiberReplica

@Suite("Backlogs and consumer_memory")
struct BacklogCacheTests {
    /// Returns a node on which the consumers `C0` to `C3` each have every fourth of 3,200 messages.
    private func shrunk(_ settings: String = "") -> NodeHarness {
        let harness = NodeHarness.single(settings) { $0.memory.consumers = 26 << 10 }
        harness.addConsumers((0..<4).map { ("C\($0)", #""filter_subject":"s.\#($0).*""#) })
        for _ in 0..<8 {
            harness.store(subjects: (0..<400).map { "s.\($0 % 4).\($0 % 5)" }, size: 20)
        }
        #expect(metric("backlog_shrinks_total", harness) > 0)
        return harness
    }

    private func metric(_ name: String, _ harness: NodeHarness) -> UInt64 {
        harness.machines[0].core?.metric("wiber_consumer_" + name) ?? 0
    }

    private func wantsIndex(_ harness: NodeHarness) -> Bool? {
        harness.machines[0].core?.groups.first { $0.configuration.name == "S" }?.topic.wantsIndex
    }

    private func pending(_ consumer: String, _ harness: NodeHarness) -> UInt64? {
        harness.consumerAPI("INFO.S." + consumer).number(of: "num_pending")
    }

    /// Takes and acknowledges a multiple of 10 messages, and returns their sequences.
    @discardableResult
    private func drain(_ count: Int, from consumer: String, _ harness: NodeHarness) -> [UInt64] {
        (0..<count / 10).flatMap { _ -> [UInt64] in
            let worker = Worker(harness, on: 0)
            worker.confirm(worker.take(10, from: consumer))
            harness.disconnect(worker.client)
            return worker.sequences
        }
    }

    private func keeps(_ count: UInt64, _ harness: NodeHarness) -> Bool {
        harness.run(for: .seconds(3))
        return harness.streams("INFO.S").number(of: "messages") == count
    }

    @Test func `a shrunk backlog is counted exactly, and delivered in full`() {
        let harness = shrunk()
        #expect(pending("C0", harness) == 800)
        #expect(metric("backlog_searches_total", harness) == 0)
        _ = harness.streams("PURGE.S", #"{"filter":"s.0.3"}"#)
        #expect(pending("C0", harness) == 640)
        #expect(pending("C1", harness) == 800)
        let first = drain(320, from: "C0", harness)
        #expect(metric("backlog_searches_total", harness) > 0)
        harness.restart()
        #expect(pending("C0", harness) == 320)
        let all = first + drain(320, from: "C0", harness)
        let expected: [UInt64] = stride(from: UInt64(1), to: 3_200, by: 4).filter { $0 % 5 != 4 }
        #expect(all == expected)
        #expect(pending("C0", harness) == 0)
    }

    @Test func `interest retention keeps exactly the messages that a shrunk backlog counts`() {
        let harness = shrunk(#""retention":"interest""#)
        harness.addConsumer("BOTH", more: #""filter_subjects":["s.0.*","s.1.*"]"#)
        drain(800, from: "C0", harness)
        #expect(keeps(3_200, harness))
        drain(800, from: "C2", harness)
        #expect(keeps(2_400, harness))
        harness.restart()
        #expect(keeps(2_400, harness))
        harness.consumerAPI("DELETE.S.BOTH")
        #expect(keeps(1_600, harness))
        #expect(pending("C1", harness) == 800)
    }

    @Test func `a work queue removes only the jobs that were acknowledged`() {
        let harness = shrunk(#""retention":"workqueue""#)
        drain(800, from: "C0", harness)
        #expect(keeps(2_400, harness))
        #expect(pending("C1", harness) == 800)
    }

    @Test(arguments: [false, true])
    func `a restored consumer has the matches that were only counted`(isSnapshot: Bool) throws {
        let harness = shrunk()
        let first = drain(20, from: "C0", harness)
        let snapshot = isSnapshot ? SnapshotClient(harness, at: 0).snapshot("S") : []
        let blocks = isSnapshot ? [] : harness.backUp("S", at: 0)
        harness.options.memory.consumers = 1 << 20
        harness.restart()
        #expect(harness.streams("DELETE.S").contains("success"))
        if isSnapshot {
            let client = SnapshotClient(harness, at: 0)
            let response = client.restore(snapshot, as: "S", #","subjects":["s.>"]"#)
            #expect(response.number(of: "consumer_count") == 4)
        } else {
            try harness.restore(blocks, as: "S", at: 0)
        }
        let pendingCounts = (0..<4).map { pending("C\($0)", harness) }
        #expect(pendingCounts == [780, 800, 800, 800])
        let worker = Worker(harness, on: 0)
        worker.take(780, from: "C0")
        let expected: [UInt64] = Array(stride(from: 1, to: 3_200, by: 4))
        #expect(first + worker.sequences == expected)
    }

    @Test func `a promoted standby delivers the matches that the primary only counted`() {
        let harness = NodeHarness.single { $0.memory.consumers = 8 << 10 }
        harness.reloadTenants { _ in }
        let sites = LaggingStandby(harness)
        func pull(_ count: Int, _ client: TestClient) -> [Int] {
            harness.tenantRequest(client, "$JS.API.CONSUMER.MSG.NEXT.J.c", "\(count)")
            harness.run(for: .seconds(2))
            let subjects = client.deliveries.flatMap { $0.split(separator: " ") }
                .filter { $0.hasPrefix("$JS.ACK.") }
            return subjects.compactMap { Int($0.split(separator: ".")[5]) }
        }
        sites.add("J")
        let config = #"{"durable_name":"c","ack_policy":"none","filter_subject":"J.a"}"#
        let body = #"{"stream_name":"J","config":\#(config)}"#
        harness.tenantRequest(sites.primary, "$JS.API.CONSUMER.CREATE.J.c", body)
        let word = "PUB J.a 0\r\n\r\n" + String(repeating: "PUB J.b 0\r\n\r\n", count: 63)
        for round in 1...10 as ClosedRange<UInt64> {
            harness.send(sites.primary, Array(String(repeating: word, count: 10).utf8))
            #expect(harness.run { harness.messageCount("A/J") == 640 * round })
        }
        #expect(metric("backlog_shrinks_total", harness) > 0)
        let first = pull(10, sites.primary)
        sites.follow()
        #expect(sites.count("J") == 6_400)
        sites.promote()
        let all = first + pull(90, sites.standby)
        let expected: [Int] = Array(stride(from: 1, to: 6_400, by: 64))
        #expect(all == expected)
    }

    @Test func `a topic that fills the memory does not restrict the consumers of another`() {
        let harness = NodeHarness.single { $0.memory.consumers = 20 << 10 }
        harness.store(letters: "abcde")
        harness.stream("FULL", #""subjects":["full.>"]"#)
        let codes = (0..<12).map { number -> UInt64? in
            let config = #"{"durable_name":"F\#(number)","ack_policy":"explicit"}"#
            let body = #"{"stream_name":"FULL","config":\#(config)}"#
            return harness.consumerAPI("CREATE.FULL.F\(number)", body).number(of: "err_code")
        }
        #expect(codes[11] == 10_023)
        #expect(harness.addConsumer().number(of: "num_pending") == 5)
        #expect(Worker(harness, on: 0).take(5).count == 5)
    }

    @Test(arguments: [false, true])
    func `only a topic that outgrows the range indexes gets a subject index`(outgrows: Bool) {
        let harness = NodeHarness.single { if outgrows { $0.memory.consumers = 26 << 10 } }
        for round in 0..<10 {
            harness.store(subjects: (0..<400).map { "s.\(round).\($0)" }, size: 100)
        }
        var scanned: UInt64 = 0
        for number in 0..<3 {
            scanned = metric("scanned_bytes_total", harness)
            let filter = #""filter_subject":"s.*.\#(number)""#
            #expect(harness.addConsumer("C\(number)", more: filter).number(of: "num_pending") == 10)
            harness.run(for: .seconds(2))
        }
        #expect(wantsIndex(harness) == outgrows)
        if outgrows { #expect(metric("scanned_bytes_total", harness) == scanned) }
    }

    @Test func `a restart does not give a work queue with a long backlog a subject index`() {
        let harness = NodeHarness.single(#""retention":"workqueue""#) { _ in }
        harness.addConsumer(more: #""filter_subject":"s.*""#)
        for _ in 0..<5 { harness.store(subjects: (0..<200).map { "s.\($0)" }, size: 100) }
        harness.options.memory.consumers = 4 << 10
        harness.restart()
        #expect(pending("C", harness) == 1_000)
        #expect(wantsIndex(harness) == false)
    }
}
