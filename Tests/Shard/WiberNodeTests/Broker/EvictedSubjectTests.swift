import Testing
import WiberBase
import WiberIndexFiles

@testable import WiberNode
@testable import WiberShardContext

@Suite("Publishes to subjects that have left the memory")
struct EvictedSubjectTests {
    private static let expected = "Nats-Expected-Last-Subject-Sequence"
    private static let bucket = #""max_msgs_per_subject":1,"allow_rollup_hdrs":true"#

    /// A cluster whose stream `S` has the message n on `s.n` up to 200, with a budget for nine.
    private func harness(_ settings: String, nodes: Int = 1, headers: [String] = []) -> NodeHarness
    {
        var options = NodeHarness.Options()
        options.nodes = nodes
        options.memory.subjects = 4 << 10
        let harness = NodeHarness(options)
        for node in 0..<nodes { #expect(harness.becomesReady(node)) }
        _ = harness.configure("CREATE", #""num_replicas":\#(nodes),\#(settings)"#)
        #expect(harness.run { harness.isSettled("S") })
        #expect(publishAll(harness) { _ in headers }.last?.number(of: "seq") == 200)
        harness.run(for: .seconds(1))
        return harness
    }

    /// Publishes an empty message to each subject without waiting, and returns the replies.
    private func publishAll(
        _ harness: NodeHarness,
        at node: Int = 0,
        headers: (Int) -> [String]
    ) -> [String] {
        let client = harness.natsClient(node)
        for key in 1...200 {
            let block = "NATS/1.0\r\n" + headers(key).map { $0 + "\r\n" }.joined() + "\r\n"
            let size = block.utf8.count
            let text = "HPUB s.\(key) ack.\(client.name) \(size) \(size)\r\n\(block)\r\n"
            harness.send(client, Array(text.utf8))
        }
        #expect(harness.run { client.messages.count == 200 })
        return client.replies.filter { $0.hasPrefix("{") }
    }

    @Test(arguments: [0, 1])
    func `conditional publishes wait in order, also through a follower`(offset: Int) throws {
        let harness = harness(Self.bucket, nodes: 3)
        let node = (try #require(harness.leader("S")) + offset) % 3
        let replies = publishAll(harness, at: node) { ["\(Self.expected): \($0)"] }
        #expect(replies.compactMap { $0.number(of: "seq") } == Array(201...400))
        #expect(harness.extent() == "200 of 201...400")
    }

    @Test func `a leader that is cut off reports no failed condition`() throws {
        let harness = harness(Self.bucket, nodes: 3)
        let leader = try #require(harness.leader("S"))
        let client = harness.natsClient(leader)
        func conflicts() -> Int { client.replies.count { $0.contains("wrong last sequence") } }
        harness.begin(client, "s.7", ["\(Self.expected): 201"])
        #expect(harness.run { conflicts() == 1 })
        harness.isolate(leader)
        harness.begin(client, "s.7", ["\(Self.expected): 201"])
        harness.run(for: .seconds(3))
        #expect(conflicts() == 1)
    }

    @Test func `a wildcard condition and a transformed subject are loaded`() {
        let harness = harness(Self.bucket + #","subject_transform":{"src":"s.*","dest":"s.$1.x"}"#)
        let replies = publishAll(harness) {
            ["\(Self.expected): \($0)", "\(Self.expected)-Subject: s.\($0).*"]
        }
        #expect(replies.compactMap { $0.number(of: "seq") } == Array(201...400))
        #expect(harness.extent() == "200 of 201...400")
    }

    @Test func `an atomic batch loads the subjects of its messages`() {
        let harness = harness(Self.bucket + #","allow_atomic":true"#)
        let client = harness.natsClient(0)
        for key in 1...30 {
            let batch = ["Nats-Batch-Id: b", "Nats-Batch-Sequence: \(key)"]
            let commit = key == 30 ? ["Nats-Batch-Commit: 1"] : []
            harness.begin(client, "s.\(key)", batch + commit + ["\(Self.expected): \(key)"])
        }
        #expect(harness.run { harness.extent() == "200 of 31...230" })
    }

    @Test func `counters keep their values`() {
        let harness = harness(#""allow_msg_counter":true"#, headers: ["Nats-Incr: +1"])
        let replies = publishAll(harness) { _ in ["Nats-Incr: +1"] }
        #expect(replies.count { $0.contains(#""val":"2""#) } == 200)
    }

    @Test func `a republished message names its predecessor`() {
        let harness = harness(#""republish":{"src":"s.>","dest":"r.>"}"#)
        let client = harness.natsClient(0)
        harness.send(client, Array("SUB r.> 2\r\n".utf8))
        harness.begin(client, "s.7", [])
        #expect(harness.run { client.replies.contains("Nats-Last-Sequence: 7") })
    }

    @Test func `each expired subject gets its marker`() {
        let harness = harness(#""subject_delete_marker_ttl":60000000000,"max_age":5000000000"#)
        harness.run(for: .seconds(6))
        #expect(harness.extent() == "200 of 201...400")
    }

    @Test func `a mirror enforces its limit`() {
        let harness = harness(#""max_msgs":-1"#)
        let mirror = #"{"name":"M","mirror":{"name":"S"},"max_msgs_per_subject":1}"#
        _ = harness.streams("CREATE.M", mirror)
        harness.run(for: .seconds(3))
        _ = publishAll(harness) { _ in [] }
        #expect(harness.run(within: .seconds(3)) { harness.firstSequence("M", 0) == 201 })
    }

    @Test func `a hung read refuses a condition, and a limit is enforced later`() {
        let harness = harness(Self.bucket)
        harness.slowReads = .milliseconds(50)
        harness.holdsIndexJob = { _, job in job.isLookup }
        let client = harness.natsClient(0)
        #expect(harness.publish(client, "s.1", "\(Self.expected): 0").contains("still loading"))
        #expect(harness.publish(client, "s.1").number(of: "seq") == 201)
        harness.holdsIndexJob = { _, _ in false }
        #expect(harness.run { harness.firstSequence("S", 0) == 2 })
    }
}
