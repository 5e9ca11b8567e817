import Testing
import WiberBase
import WiberJetStream

@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext

@Suite("One unfinished job for each ID")
struct UniqueJobTests {
    private static let unique = "Wiber-Unique-Id: a"
    private static let duplicate = #""duplicate":true"#

    private func isAdded(_ reply: String) -> Bool {
        (reply.number(of: "seq") ?? 0) > 0 && !reply.contains(Self.duplicate)
    }

    /// Adds the unique job `a`, and lets a worker give it a verdict.
    private func run(_ verdict: String, _ desk: JobDesk) {
        #expect(isAdded(desk.publish("x", Self.unique)))
        #expect(desk.pull())
        desk.answer(verdict)
    }

    // MARK: Publishing

    @Test(arguments: [JobState.delayed, .waiting, .running, .retrying, .canceling])
    func `an unfinished job keeps its ID at any age, also on the next leader`(state: JobState) {
        let desk = JobDesk(nodes: 3, ["dedup_window": "1s", "ack_wait": "1h"])
        desk.add("a", in: state)
        desk.harness.run(for: .seconds(3))
        for leader in [0, 1] {
            desk.lead(on: leader)
            #expect(desk.publish("x", "Nats-Msg-Id: a").contains(Self.duplicate))
            #expect(desk.publish("x", Self.unique, "Wiber-Delay: 1h").contains(Self.duplicate))
        }
        #expect(isAdded(desk.publish("x", key: "zeta", Self.unique)))
    }

    @Test(arguments: ["+ACK", "+TERM"])
    func `a unique ID is free as soon as its job's end is confirmed`(verdict: String) {
        let desk = JobDesk(nodes: 3)
        for _ in 0..<5 {
            #expect(isAdded(desk.publish("x", Self.unique)))
            #expect(desk.pull())
            let client = desk.harness.natsClient(0)
            let subject = desk.worker.ackSubjects.last ?? ""
            let frame = "PUB \(subject) ack.\(client.name) \(verdict.utf8.count)\r\n\(verdict)\r\n"
            desk.harness.send(client, Array(frame.utf8))
            #expect(desk.harness.run { !client.messages.isEmpty })
        }
    }

    @Test func `a cancel frees a unique ID`() {
        let desk = JobDesk()
        #expect(isAdded(desk.publish("x", Self.unique)))
        #expect(desk.job("CANCEL", "a")?.state == .canceled)
        #expect(isAdded(desk.publish("x", Self.unique)))
        #expect(desk.state("a") == .waiting)
    }

    @Test func `the time of its publish names one of the jobs with an ID`() throws {
        let desk = JobDesk()
        // An ID alone reaches only its newest jobs.
        for index in 0..<6 { run("+TERM error \(index)", desk) }
        #expect(isAdded(desk.publish("newest", Self.unique)))
        let dead = try #require(desk.ask(JobPage.table, "JOB.LIST.mail", #"{"state":"dead"}"#)).jobs
        func query(_ job: JobStatus?) -> String {
            #"{"id":"a","created":"\#(job?.created?.apiText ?? "")"}"#
        }
        func send(_ verb: String, _ job: JobStatus?) -> JobStatus? {
            desk.ask(JobStatus.table, "JOB.\(verb).mail.acme", query(job))
        }
        #expect(dead.count == 6 && dead.allSatisfy { send("INFO", $0) == $0 })
        #expect(desk.text("JOB.GET.mail.acme", query(dead[0])).contains(#""data":"eA==""#))
        #expect(desk.text("JOB.RETRY.mail.acme", query(dead[0])).contains("has its ID"))
        #expect(desk.text("JOB.ERASE.mail.acme", query(dead[0])).contains("covers all jobs"))
        for _ in 0..<2 { #expect(send("CANCEL", dead[0])?.state == .canceled) }
        #expect(desk.counts == [.waiting: 1, .dead: 5] && desk.state("a") == .waiting)

        let newest = desk.job("INFO", "a")
        desk.work(1, #"+ACK {"result":7}"#)
        #expect(send("INFO", newest)?.result == Array("7".utf8))
        #expect(send("INFO", dead[0])?.state == .canceled)
        #expect(send("RETRY", dead[1])?.state == .waiting)
        #expect(desk.job("INFO", "a")?.created == dead[1].created)
    }

    @Test func `with both headers, the message ID only recognizes a repeated request`() {
        let desk = JobDesk(["dedup_window": "10s"])
        #expect(isAdded(desk.publish("x", Self.unique, "Nats-Msg-Id: r1")))
        #expect(desk.publish("x", Self.unique, "Nats-Msg-Id: r2").contains(Self.duplicate))
        #expect(desk.state("a") == .waiting)
        desk.work(1)
        #expect(desk.publish("x", Self.unique, "Nats-Msg-Id: r1").contains(Self.duplicate))
        #expect(isAdded(desk.publish("x", Self.unique, "Nats-Msg-Id: r2")))
        desk.harness.run(for: .seconds(11))
        #expect(isAdded(desk.publish("x", "Nats-Msg-Id: r2")))
    }

    @Test func `a job has its unique ID only as its job ID`() {
        let desk = JobDesk()
        #expect(isAdded(desk.publish("x", Self.unique, "Wiber-Unique-Id: b", "Wiber-Delay: 1s")))
        desk.harness.run(for: .seconds(2))
        var headers: [String] = []
        for chunk in desk.harness.chunks("mail", 0) {
            chunk.forEachMessage { message in
                if let block = message.body.headers {
                    headers.append(String(decoding: block, as: UTF8.self))
                }
                return true
            }
        }
        #expect(headers.count == 2)
        #expect(headers.allSatisfy { $0.contains("Wiber-Job-Id: a") && !$0.contains("Unique") })
    }

    @Test(arguments: ["", "@1", String(repeating: "a", count: 1_025)])
    func `an invalid unique ID is refused`(id: String) {
        let reply = JobDesk().publish("x", "Wiber-Unique-Id: \(id)")
        #expect(reply.contains("Invalid job") && reply.contains("Wiber-Unique-Id"))
    }

    @Test func `an atomic batch leaves out a used ID, and is refused if one occurs twice`() {
        let desk = JobDesk(["atomic_batches": "true"])
        func commit(_ ids: String...) -> String {
            let client = desk.harness.natsClient(0)
            for (index, id) in ids.enumerated() {
                var headers = [
                    "Nats-Batch-Id: \(client.name)", "Nats-Batch-Sequence: \(index + 1)",
                ]
                if index == ids.count - 1 { headers.append("Nats-Batch-Commit: 1") }
                desk.harness.begin(client, "mail.acme", headers + ["Wiber-Unique-Id: \(id)"])
            }
            desk.harness.run(for: .seconds(1))
            return client.replies.last ?? ""
        }
        #expect(commit("a", "a").contains("duplicate message id"))
        #expect(isAdded(commit("a", "b")))
        #expect(commit("c", "b").number(of: "duplicates") == 1)
        #expect(desk.counts == [.waiting: 3])
    }

    // MARK: Failures

    @Test(arguments: [false, true])
    func `a leader without a majority reports no duplicate`(isOriginalCommitted: Bool) {
        let harness = JobDesk(nodes: 3).harness
        let client = harness.natsClient(0)
        if isOriginalCommitted {
            #expect(isAdded(harness.publish(client, "mail.acme", Self.unique)))
        }
        harness.isolate(0)
        let late = harness.natsClient(0)
        for _ in 0..<2 { harness.begin(late, "mail.acme", [Self.unique]) }
        harness.run(for: .seconds(10))
        #expect(!late.replies.contains { ($0.number(of: "seq") ?? 0) > 0 })
    }

    @Test func `the IDs in index files are checked, and new ones need no read`() throws {
        var desk = JobDesk(options: { $0.memory.subjects = 256 << 10 })
        for number in 1...1_500 { _ = desk.publish("x", "Wiber-Unique-Id: old\(number)") }
        desk.harness.run(for: .seconds(2))
        desk = desk.restarted()
        for number in [1, 700, 1_500] {
            #expect(desk.publish("x", "Wiber-Unique-Id: old\(number)").contains(Self.duplicate))
        }
        desk.harness.run(for: .seconds(2))
        let before = desk.harness.counter("index_reads", 0)
        #expect(before > 0)
        for number in 1...200 {
            #expect(isAdded(desk.publish("x", "Wiber-Unique-Id: new\(number)")))
        }
        // A filter errs for a few IDs in a thousand.
        #expect(desk.harness.counter("index_reads", 0) - before < 10)
    }

    // MARK: Dead jobs

    @Test func `a dead job is sent back only while its ID is free`() {
        let desk = JobDesk(nodes: 3)
        run("+TERM boom", desk)
        #expect(isAdded(desk.publish("x", Self.unique)))
        #expect(desk.state("a") == .waiting)
        #expect(
            desk.text("JOB.RETRY.mail.acme", #"{"id":"a"}"#).contains("unfinished job has its ID")
        )
        let changes = desk.ask(JobChanges.table, "JOB.RETRY.mail", #"{"state":"dead"}"#)
        #expect(changes?.changed == 0 && changes?.skipped == 1)
        let query = #"{"stream_name":"mail","consumer_name":"workers"}"#
        #expect(desk.ask(RedriveResponse.table, "STREAM.REDRIVE.mail", query)?.skipped == 1)
        #expect(desk.counts == [.dead: 1, .waiting: 1])

        desk.work(1)
        #expect(desk.state("a") == .done)
        #expect(desk.job("RETRY", "a")?.state == .waiting)
        #expect(desk.publish("x", Self.unique).contains(Self.duplicate))
    }

    @Test func `a retry of all dead jobs sends one back for each ID`() {
        let desk = JobDesk()
        for _ in 0..<6 { run("+TERM", desk) }
        let changes = desk.ask(JobChanges.table, "JOB.RETRY.mail", #"{"state":"dead"}"#)
        #expect(changes?.changed == 1 && changes?.skipped == 5)
        // The oldest job is the unfinished one now.
        #expect(desk.state("a") == .waiting)
    }

    @Test func `every move keeps the time of the publish`() {
        let desk = JobDesk()
        desk.add("a", delay: "1s")
        desk.harness.run(for: .seconds(2))
        desk.work(1, "+TERM")
        #expect(desk.job("RETRY", "a")?.state == .waiting)
        var times: [Timestamp] = []
        for chunk in desk.harness.chunks("mail", 0) {
            chunk.forEachMessage { message in
                times.append(message.body.jobCreated ?? message.time)
                return true
            }
        }
        #expect(times.count == 4 && Set(times).count == 1)
    }
}
