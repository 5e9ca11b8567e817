import Testing
import WiberBase
import WiberSettings
import WiberShardContext

@testable import WiberNode

@Suite("Work-queue retention")
struct WorkQueueTests {
    private static let policy = #""retention":"workqueue""#

    private func queue(_ letters: String, more: String = "") -> (NodeHarness, Worker) {
        let harness = NodeHarness.stream(Self.policy)
        harness.store(letters: letters)
        harness.addConsumer(more: more)
        return (harness, Worker(harness, on: 0))
    }

    @Test func `a purge that is narrower than the filter skips nothing`() {
        let (harness, worker) = queue("aba", more: #""filter_subject":"s.>""#)
        #expect(harness.streams("PURGE.S", #"{"filter":"s.b"}"#).number(of: "purged") == 1)
        #expect(harness.consumerAPI("INFO.S.C").number(of: "num_pending") == 2)
        worker.take(2)
        #expect(worker.deliveries == ["s1/c1/d1/p1", "s3/c2/d1/p0"])
    }

    @Test func `an ack and a term remove their message, but a nak does not`() {
        let (harness, worker) = queue("aaa")
        let subjects = worker.take(3)
        worker.confirm(subjects[1...1])
        #expect(harness.contents() == [2, 1, 3] && harness.ackFloor() == [0, 0])
        worker.confirm(subjects[0...0], "+TERM")
        #expect(harness.contents() == [1, 3, 3] && harness.ackFloor() == [2, 2])
        worker.confirm(subjects[2...2], "-NAK")
        #expect(harness.contents() == [1, 3, 3])
        worker.take(1)
        #expect(worker.deliveries.last == "s3/c4/d2/p0")
    }

    @Test func `consumers may not overlap, and must take and acknowledge every message`() {
        let harness = NodeHarness.stream(Self.policy)
        func code(_ name: String, _ more: String, ack: String = "explicit") -> UInt64? {
            harness.addConsumer(
                name,
                #""durable_name":"\#(name)","ack_policy":"\#(ack)""#,
                more: more
            )
            .number(of: "err_code")
        }
        #expect(code("A", #""filter_subject":"s.a.b""#) == nil)
        #expect(code("B", #""filter_subject":"s.a.*""#) == 10_100)
        #expect(code("B", "") == 10_099)
        #expect(code("B", #""filter_subject":"s.c""#) == nil)
        #expect(code("B", #""filter_subject":"s.*.b""#) == 10_100)
        #expect(code("B", "") == 10_099)
        #expect(code("B", #""filter_subjects":["s.c","s.e"]"#) == nil)
        #expect(code("D", #""filter_subject":"s.d""#, ack: "none") == 10_084)
        #expect(code("D", #""filter_subject":"s.d""#, ack: "all") == 10_098)
        #expect(code("D", #""deliver_subject":"out""#, ack: "none") == 10_098)
        #expect(code("D", #""filter_subject":"s.d","deliver_policy":"new""#) == 10_101)
    }

    @Test func `an emptied queue keeps its sequences after a crash`() {
        let (harness, worker) = queue("aaa")
        worker.confirm(worker.take(3))
        harness.restart()
        #expect(harness.contents() == [0, 4, 3])
        #expect(harness.streams("INFO.S").number(of: "bytes") == 0)
        harness.store(letters: "a")
        let next = Worker(harness, on: 0)
        next.take(1)
        #expect(next.deliveries == ["s4/c4/d1/p0"])
    }

    @Test func `only an acknowledgement removes a message`() {
        let (harness, worker) = queue("aab", more: #""max_deliver":1,"filter_subject":"s.a""#)
        let subjects = worker.take(2)
        worker.confirm(subjects, "-NAK")
        #expect(harness.contents() == [3, 1, 3])
        // A late acknowledgement still counts for a message that has used up its deliveries.
        worker.confirm(subjects[0...0])
        harness.consumerAPI("RESET.S.C", #"{"seq":4}"#)
        harness.consumerAPI("DELETE.S.C")
        harness.restart()
        #expect(harness.contents() == [2, 2, 3])
        #expect(harness.addConsumer().number(of: "num_pending") == 2)
    }

    @Test func `plain acks share two entries, need no read, and free the quota at once`() {
        let harness = NodeHarness.stream(Self.policy + #","max_msgs":300,"discard":"new""#)
        harness.fill("s.a", rounds: 30)
        harness.addConsumer()
        let worker = Worker(harness, on: 0)
        let subjects = worker.take(300)
        harness.run(for: .seconds(3))
        #expect(harness.isCold("S", 0))
        harness.slowReads = .seconds(60)
        let before = harness.applied("S", 0)?.rawValue ?? 0
        worker.send(subjects.dropFirst().map { "PUB \($0) 0\r\n\r\n" }.joined())
        harness.run(for: .milliseconds(200))
        #expect(harness.applied("S", 0)?.rawValue == before + 2)
        worker.send(
            "PUB \(subjects[0]) 0\r\n\r\n" + String(repeating: "PUB s.a 0\r\n\r\n", count: 300)
        )
        harness.slowReads = nil
        harness.run(for: .milliseconds(200))
        #expect(harness.contents() == [300, 301, 600])
    }

    @Test func `stream info reflects the plain acks before it`() {
        let (harness, worker) = queue("aa")
        let subjects = worker.take(2)
        worker.send("PUB \(subjects[0]) 0\r\n\r\n" + worker.request("$JS.API.STREAM.INFO.S"))
        func count() -> UInt64? {
            worker.client.replies.lazy.compactMap { $0.number(of: "messages") }.first
        }
        #expect(harness.run { count() != nil } && count() == 1)
    }

    @Test func `the ack of an inherited delivery is logged only with its removal`() {
        let harness = NodeHarness.stream(Self.policy)
        harness.fill("s.a", rounds: 30)
        harness.addConsumer()
        let subjects = Worker(harness, on: 0).take(2)
        harness.run(for: .seconds(1))
        harness.restart()
        #expect(harness.contents() == [300, 1, 300])
        // That request has read the first page, which must leave the cache again.
        harness.run(for: .seconds(12))
        harness.slowReads = .seconds(5)
        Worker(harness, on: 0).send("PUB \(subjects[0]) 0\r\n\r\n")
        harness.run(for: .seconds(1))
        harness.slowReads = nil
        harness.restart()
        #expect(harness.consumerAPI("INFO.S.C").number(of: "num_ack_pending") == 2)
        Worker(harness, on: 0).confirm(subjects)
        #expect(harness.contents() == [298, 3, 300])
    }

    @Test func `a limit frees the place of an unacknowledged message`() {
        let harness = NodeHarness.stream(Self.policy + #","max_msgs":2"#)
        harness.addConsumer(more: #""max_ack_pending":2"#)
        harness.store(letters: "aa")
        let worker = Worker(harness, on: 0)
        let subjects = worker.take(2)
        harness.store(letters: "a")
        worker.confirm(subjects + worker.take(1))
        #expect(harness.contents() == [0, 4, 3])
        #expect(harness.streams("INFO.S").number(of: "bytes") == 0)
    }

    @Test func `the segments of acknowledged messages are deleted`() {
        let harness = NodeHarness.stream(Self.policy + #","duplicate_window":100000000"#)
        harness.addConsumer()
        harness.fill("s.a")
        let first = harness.segments("S", 0).sorted().first
        let worker = Worker(harness, on: 0)
        worker.confirm(worker.take(900))
        #expect(first != nil && harness.run { harness.segments("S", 0).sorted().first != first })
    }

    @Test func `the policy cannot change, and excludes a retention hold`() {
        let harness = NodeHarness.stream(Self.policy)
        var (policy, hold) = (TopicChanges(), TopicChanges())
        (policy["retention.policy"], hold["keep_from"]) = (.text("limits"), .number(1))
        for (changes, text) in [(policy, "to or from work-queue"), (hold, "cannot have keep_from")]
        {
            let outcome = harness.administer(at: 0, .updateTopic(name: "S", changes))
            #expect("\(String(describing: outcome))".contains(text))
        }
    }
}
