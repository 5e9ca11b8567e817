import Testing
import WiberBase
import WiberShardContext

@testable import WiberNode

@Suite("Interest retention")
struct InterestTests {
    private static let policy = #""retention":"interest""#

    @Test func `interest follows the filters, also when they change`() {
        let harness = NodeHarness.stream(Self.policy)
        harness.store(letters: "a")
        #expect(harness.contents() == [0, 2, 1])
        harness.addConsumer(more: #""filter_subjects":["s.a","s.b"]"#)
        harness.store(letters: "abc")
        #expect(harness.contents() == [2, 2, 4])
        #expect(
            harness.addConsumer(more: #""filter_subject":"s.a""#).number(of: "num_pending") == 1
        )
        #expect(harness.contents() == [1, 2, 4])
    }

    @Test func `a message stays until its last consumer has acknowledged it or is deleted`() {
        let harness = NodeHarness.stream(Self.policy)
        harness.addConsumer("A")
        harness.addConsumer("B", more: #""filter_subject":"s.b""#)
        harness.store(letters: "ab")
        #expect(harness.contents() == [2, 1, 2])
        let worker = Worker(harness, on: 0)
        worker.confirm(worker.take(2, from: "A"))
        #expect(harness.contents() == [1, 2, 2])
        harness.consumerAPI("DELETE.S.B")
        #expect(harness.contents() == [0, 3, 2])
    }

    @Test func `a message that no consumer wants displaces none that is needed`() {
        let harness = NodeHarness.stream(Self.policy + #","max_msgs":1"#)
        harness.addConsumer(more: #""filter_subject":"s.a""#)
        harness.store(letters: "abb")
        #expect(harness.contents() == [1, 1, 3])
        #expect(harness.chunks("S", 0).allSatisfy { $0.header.liveMessages <= 1 })
    }

    @Test func `ack-all removes earlier messages, and ack-none removes on delivery`() {
        let harness = NodeHarness.stream(Self.policy)
        harness.addConsumer("A", #""durable_name":"A","ack_policy":"all""#)
        harness.addConsumer("N", #""durable_name":"N","ack_policy":"none""#)
        harness.store(letters: "aaaa")
        let worker = Worker(harness, on: 0)
        worker.take(1, from: "N")
        worker.confirm(worker.take(4, from: "A")[2...2])
        #expect(harness.contents() == [3, 2, 4])
        worker.take(3, from: "N")
        #expect(harness.contents() == [1, 4, 4])
    }

    @Test func `an exhausted message stays until a reset passes it`() {
        let harness = NodeHarness.stream(Self.policy)
        harness.addConsumer(more: #""max_deliver":1"#)
        harness.store(letters: "aaa")
        let worker = Worker(harness, on: 0)
        worker.confirm(worker.take(1), "-NAK")
        harness.restart()
        #expect(harness.contents() == [3, 1, 3])
        harness.consumerAPI("RESET.S.C", #"{"seq":3}"#)
        #expect(harness.contents() == [1, 3, 3])
    }

    @Test func `a new leader finishes the sweep after a deletion`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3, Self.policy)
        harness.addConsumer("A")
        harness.addConsumer("B", more: #""filter_subject":"s.b""#)
        harness.store(letters: "b")
        harness.fill("s.a", rounds: 30)
        harness.store(letters: "b")
        let leader = try #require(harness.leader("S"))
        harness.run(for: .seconds(3))
        harness.slowReads = .seconds(5)
        #expect(harness.consumerAPI("DELETE.S.A").contains("success"))
        #expect(harness.chunks("S", leader).last?.header.liveMessages == 302)
        harness.slowReads = nil
        harness.kill(leader)
        harness.run(for: .seconds(3))
        #expect(harness.contents(at: (leader + 1) % 3) == [2, 1, 302])
    }

    @Test func `a change of policy logs volatile consumers, and starts and stops the removals`() {
        let harness = NodeHarness.stream()
        harness.store(letters: "aab")
        harness.addConsumer("V", #""filter_subject":"s.a","inactive_threshold":600000000000"#)
        Worker(harness, on: 0).take(1, from: "V")
        #expect(!harness.configure("UPDATE", Self.policy).contains("err_code"))
        harness.run(for: .milliseconds(100))
        harness.restart()
        #expect(harness.contents() == [1, 2, 3])
        #expect(!harness.configure("UPDATE", #""retention":"limits""#).contains("err_code"))
        harness.restart()
        let worker = Worker(harness, on: 0)
        worker.take(1, from: "V")
        harness.store(letters: "b")
        #expect(worker.sequences == [2] && harness.contents() == [2, 2, 4])
    }

    @Test func `a consumer that expires releases its messages`() {
        let harness = NodeHarness.stream(Self.policy)
        harness.addConsumer("V", #""inactive_threshold":2000000000"#)
        harness.store(letters: "ab")
        #expect(harness.contents() == [2, 1, 2])
        harness.run(for: .seconds(3))
        #expect(harness.contents() == [0, 3, 2])
    }

    @Test func `a sealed stream cannot get interest retention`() {
        let harness = NodeHarness.stream()
        harness.store(letters: "a")
        let response = harness.configure("UPDATE", Self.policy + #","sealed":true"#)
        #expect(response.number(of: "err_code") == 10_052 && harness.contents() == [1, 1, 1])
    }

    @Test func `a restore keeps the policy, and the messages that its consumers need`() throws {
        let harness = NodeHarness.stream(Self.policy)
        harness.addConsumer(more: #""filter_subject":"s.a""#)
        harness.addConsumer("V", #""filter_subject":"s.b","inactive_threshold":600000000000"#)
        harness.store(letters: "aabc")
        let worker = Worker(harness, on: 0)
        let subjects = worker.take(2)
        worker.confirm(subjects[1...1])
        let blocks = harness.backUp("S", at: 0)
        #expect(harness.streams("DELETE.S").contains("success"))
        try harness.restore(blocks, as: "S", at: 0)
        #expect(harness.contents() == [2, 1, 4])
        worker.confirm(subjects[0...0])
        worker.take(1, from: "V")
        #expect(harness.contents() == [0, 5, 4])
    }
}
