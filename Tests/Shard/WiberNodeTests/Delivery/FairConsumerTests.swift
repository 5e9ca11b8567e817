import Testing
import WiberAuth
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberShardContext

@Suite("Turns among keys on a cluster")
struct FairConsumerTests {
    private static let keyed = #""metadata":{"wiber.key":"subject:2"}"#
    private static let fair = #""metadata":{"wiber.key":"subject:2","wiber.key.in_flight":"2"}"#

    private func keys(_ harness: NodeHarness, at nodeIndex: Int = 0) throws -> KeyReport {
        try KeyReport.table.decode(Array(harness.consumerAPI("KEYS.S.C", at: nodeIndex).utf8))
    }

    @Test(arguments: ["limits", "workqueue", "interest"])
    func `the turns and the limits survive a failover`(retention: String) throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3, #""retention":"\#(retention)""#)
        #expect(harness.addConsumer(more: Self.fair).number(of: "err_code") == nil)
        harness.store(letters: "aaaaaabbc")
        let old = harness.leader("S") ?? 0
        let worker = Worker(harness, on: (old + 1) % 3)
        let subjects = worker.take(4)
        #expect(worker.sequences == [1, 7, 9, 2])
        worker.confirm(Array(subjects[1...2]))
        harness.kill(old)
        #expect(harness.run { harness.leader("S").map { $0 != old } == true })
        harness.run(for: .seconds(1))
        worker.pull(#"{"batch":9,"no_wait":true}"#)
        harness.run(for: .seconds(1))
        #expect(worker.sequences.dropFirst(4) == [8])
        let report = try keys(harness, at: (old + 2) % 3)
        #expect(report.largest.map { "\($0.key) \($0.waiting) \($0.limit)" } == ["a 4 inFlight"])
    }

    @Test func `keys are read without a worker, and purged ones leave the report`() throws {
        let harness = NodeHarness.stream()
        harness.addConsumer(more: Self.keyed)
        harness.store(letters: "abababc")
        #expect(try keys(harness).largest.map(\.waiting) == [3, 3, 1])
        #expect(harness.streams("PURGE.S", #"{"filter":"s.a"}"#).contains("success"))
        let report = try keys(harness)
        #expect(report.largest.map(\.key) == ["b", "c"] && report.oldest?.oldestSequence == 2)
        #expect(try harness.explained().pending == 4)
    }

    @Test func `filters cannot be narrowed while messages wait`() {
        let harness = NodeHarness.stream()
        harness.addConsumer(more: Self.keyed)
        harness.store(letters: "ab")
        let narrow = #"\#(Self.keyed),"filter_subject":"s.a""#
        #expect(harness.addConsumer(more: narrow).contains("cannot be narrowed"))
        Worker(harness, on: 0).take(2)
        #expect(harness.addConsumer(more: narrow).number(of: "err_code") == nil)
    }

    @Test func `only a user who may read the whole topic sees the keys`() {
        let harness = NodeHarness.stream()
        harness.addConsumer(more: Self.keyed)
        harness.store(letters: "a")
        var permissions = Permissions()
        permissions.publish = .allowing(["$JS.API.>"])
        permissions.subscribe = .allowing(denying: "s.a")
        harness.restrict(permissions)
        let reply = harness.call(harness.logIn("bob"), "CONSUMER.KEYS.S.C")
        #expect(reply.contains("Permissions Violation"))
    }

    @Test func `a publish with an unknown priority is refused`() {
        let harness = NodeHarness.stream()
        let client = harness.natsClient(0)
        #expect(
            harness.publish(client, "s.a", "Wiber-Priority: 1").contains("use high, normal or low")
        )
        #expect(harness.publish(client, "s.a", "Wiber-Priority: High").number(of: "seq") == 1)
    }
}
