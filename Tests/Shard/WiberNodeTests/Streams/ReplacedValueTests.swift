import Testing
import WiberBase
import WiberLog
import WiberShardContext

@Suite("Values that are replaced while the subject index loads")
struct ReplacedValueTests {
    /// A node that has just restarted with slow reads, and whose subjects `s.n` have the message n.
    ///
    /// If it `acknowledges`, a worker of its consumer has taken all of these messages.
    private func loadingNode(_ settings: String = "", acknowledges: Bool = false) -> NodeHarness {
        let harness = NodeHarness.single(#""max_msgs_per_subject":1\#(settings)"#) {
            $0.limits.checksConsistency = false
            $0.log.segmentSize = 1 << 20
        }
        if acknowledges {
            harness.addConsumer(more: #""ack_wait":3600000000000,"max_ack_pending":-1"#)
        }
        for start in stride(from: 1, to: 3_000, by: 500) {
            harness.store(subjects: (start..<start + 500).map { "s.\($0)" })
        }
        if acknowledges { Worker(harness, on: 0).take(3_000) }
        harness.run(for: .seconds(2))
        harness.kill(0)
        harness.slowReads = .seconds(2)
        harness.start(0)
        #expect(harness.run { harness.isSettled("S") })
        return harness
    }

    private func expectEmpty(_ subject: String, _ harness: NodeHarness, messages: UInt64 = 2_999) {
        harness.slowReads = nil
        harness.run(for: .seconds(8))
        let response = harness.streams("MSG.GET.S", #"{"last_by_subj":"\#(subject)"}"#)
        #expect(response.number(of: "code") == 404, "\(response)")
        #expect(harness.streams("INFO.S").number(of: "messages") == messages)
    }

    @Test(arguments: [true, false])
    func `deleting the new value leaves the subject empty`(erases: Bool) {
        let harness = loadingNode()
        #expect(harness.publish(harness.natsClient(0), "s.7").number(of: "seq") == 3_001)
        let request = #"{"seq":3001,"no_erase":\#(!erases)}"#
        #expect(harness.streams("MSG.DELETE.S", request).contains(#""success":true"#))
        expectEmpty("s.7", harness)
    }

    @Test func `the expiry of the new value leaves the subject empty`() {
        let harness = loadingNode(#","allow_msg_ttl":true"#)
        let reply = harness.publish(harness.natsClient(0), "s.7", "Nats-TTL: 1s")
        #expect(reply.number(of: "seq") == 3_001)
        expectEmpty("s.7", harness)
    }

    @Test(arguments: [5, -1])
    func `a higher limit does not bring back the old value`(limit: Int) {
        let harness = loadingNode()
        let client = harness.natsClient(0)
        #expect(harness.publish(client, "s.7").number(of: "seq") == 3_001)
        let settings = #""num_replicas":1,"max_msgs_per_subject":\#(limit)"#
        #expect(!harness.configure("UPDATE", settings).contains(#""error""#))
        #expect(harness.publish(client, "s.8").number(of: "seq") == 3_002)
        let request = #"{"seq":3001,"no_erase":true}"#
        #expect(harness.streams("MSG.DELETE.S", request).contains(#""success":true"#))
        // Both messages of `s.8` stay.
        expectEmpty("s.7", harness, messages: 3_000)
    }

    @Test(arguments: ["workqueue", "interest"])
    func `acknowledging the new value leaves the subject empty`(policy: String) {
        let harness = loadingNode(#","retention":"\#(policy)""#, acknowledges: true)
        #expect(harness.publish(harness.natsClient(0), "s.7").number(of: "seq") == 3_001)
        let worker = Worker(harness, on: 0)
        worker.pull("1")
        #expect(worker.waitForMessages(1, within: .seconds(30)) && worker.sequences == [3_001])
        worker.send(worker.ackSubjects.map { worker.request($0, "+ACK") }.joined())
        expectEmpty("s.7", harness)
        #expect(worker.confirmations == 1)
    }
}
