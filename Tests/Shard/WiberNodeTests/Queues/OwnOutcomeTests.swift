import Testing
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("An outcome belongs to one job")
struct OwnOutcomeTests {
    /// Publishes a job with the unique ID `a`, and returns the time that names it.
    @discardableResult
    private func add(_ desk: JobDesk, _ more: String = "Kind: plain") throws -> Timestamp {
        _ = desk.publish("x", "Wiber-Unique-Id: a", more)
        return try #require(desk.job("INFO", "a")?.created)
    }

    private func finish(_ desk: JobDesk, _ verdict: String) {
        #expect(desk.pull())
        desk.answer(verdict)
    }

    private func success(_ result: String) -> String { #"+ACK {"result":"\#(result)"}"# }

    /// Returns the state and the result of the newest job, or of the one that `created` names.
    private func outcome(
        _ desk: JobDesk,
        _ created: Timestamp? = nil,
        verb: String = "INFO"
    ) -> String {
        let name = created.map { #","created":"\#($0.rfc3339)""# } ?? ""
        let status = desk.ask(JobStatus.table, "JOB.\(verb).mail.acme", #"{"id":"a"\#(name)}"#)
        let result = status?.result.map { " " + String(decoding: $0, as: UTF8.self) }
        return (status?.state.rawValue ?? "") + (result ?? "")
    }

    /// Lets a job die of a timeout, and returns the line with its late success.
    private func timeOut(_ desk: JobDesk, result: String) -> String {
        #expect(desk.pull())
        let verdict = success(result)
        desk.harness.run(for: .seconds(3))
        #expect(desk.state("a") == .dead)
        return "PUB \(desk.worker.ackSubjects.last ?? "") \(verdict.utf8.count)\r\n\(verdict)\r\n"
    }

    private func send(_ line: String, _ desk: JobDesk) {
        desk.worker.send(line)
        desk.harness.run(for: .seconds(1))
    }

    @Test(arguments: [JobState.waiting, .delayed, .retrying, .dead])
    func `a purged job is canceled, and an earlier job keeps its result`(state: JobState) throws {
        var desk = JobDesk(nodes: 3)
        let first = try add(desk)
        finish(desk, success("old"))
        let second = try add(desk, state == .delayed ? "Wiber-Delay: 1h" : "Kind: plain")
        if state == .retrying || state == .dead { finish(desk, state == .dead ? "+TERM" : "-NAK") }
        #expect(desk.ask(QueuePurge.table, "QUEUE.PURGE.mail")?.removed == 1)
        for _ in 1...2 {
            #expect(outcome(desk) == "canceled" && outcome(desk, second) == "canceled")
            #expect(outcome(desk, first) == #"done "old""#)
            desk = desk.restarted()
        }
    }

    @Test func `a purge leaves an outcome for each of many jobs`() {
        var desk = JobDesk()
        desk.add(count: 5_000)
        desk = desk.restarted()
        #expect(desk.ask(QueuePurge.table, "QUEUE.PURGE.mail")?.removed == 5_000)
        #expect(["@1", "@2500", "@5000"].allSatisfy { desk.state($0) == .canceled })
        #expect(desk.messageCount == 0)
    }

    @Test(arguments: [#"+ACK {"result":"new"}"#, "+TERM"])
    func `the late success of a dead job leaves a later job its status`(verdict: String) throws {
        let desk = JobDesk(["attempts": "1", "ack_wait": "2s"])
        let first = try add(desk)
        let late = timeOut(desk, result: "old")
        try add(desk)
        finish(desk, verdict)
        let expected = verdict == "+TERM" ? "dead" : #"done "new""#
        send(late, desk)
        #expect(outcome(desk) == expected && outcome(desk, first) == "done")
    }

    @Test func `the late success of the newest job is the outcome of its ID`() throws {
        let desk = JobDesk(["attempts": "1", "ack_wait": "2s"])
        try add(desk)
        finish(desk, success("old"))
        try add(desk)
        send(timeOut(desk, result: "new"), desk)
        #expect(outcome(desk) == #"done "new""#)
    }

    @Test func `the cancel of an earlier dead job leaves a later job its result`() throws {
        let desk = JobDesk()
        let first = try add(desk)
        finish(desk, "+TERM")
        try add(desk)
        finish(desk, success("new"))
        #expect(outcome(desk, first, verb: "CANCEL") == "canceled")
        #expect(outcome(desk) == #"done "new""# && outcome(desk, first) == "canceled")
    }

    @Test func `a job that has been dead for longer than the window can be canceled`() throws {
        let desk = JobDesk(["dedup_window": "5s"])
        try add(desk)
        finish(desk, "+TERM")
        desk.harness.run(for: .seconds(20))
        #expect(outcome(desk, verb: "CANCEL") == "canceled" && outcome(desk) == "canceled")
    }

    @Test func `jobs with one ID keep their own outcomes, also in a backup`() throws {
        let desk = JobDesk()
        var times: [Timestamp] = []
        for verdict in [success("one"), "+ACK", success("three")] {
            times.append(try add(desk))
            finish(desk, verdict)
        }
        let new = NodeHarness.stream(nodes: 1)
        new.run(for: .seconds(30))
        try new.restore(desk.harness.backUp("mail", at: 0), as: "mail", at: 0, keepsSubjects: true)
        #expect(new.run { new.isSettled("mail") })
        for desk in [desk, JobDesk(new)] {
            #expect(times.map { outcome(desk, $0) } == [#"done "one""#, "done", #"done "three""#])
            #expect(outcome(desk) == #"done "three""#)
        }
    }

    @Test(arguments: ["dead_max_age", "STREAM.PURGE", "STREAM.MSG.DELETE", "full disk"])
    func `a job without an outcome does not get that of an earlier job`(cause: String) throws {
        var desk = JobDesk(["dead_max_age": "2s"])
        let first = try add(desk)
        finish(desk, success("old"))
        let second = try add(desk)
        let sequence = desk.text("STREAM.INFO.mail").number(of: "last_seq") ?? 0
        switch cause {
        case "dead_max_age": finish(desk, "+TERM")
        case "STREAM.PURGE": _ = desk.text("STREAM.PURGE.mail")
        case "STREAM.MSG.DELETE":
            _ = desk.text("STREAM.MSG.DELETE.mail", #"{"seq":\#(sequence),"no_erase":true}"#)
        default:
            desk.harness.handle(0, .diskSpace(free: 32 << 20, of: 100 << 30))
            #expect(outcome(desk, verb: "CANCEL") == "canceled" && outcome(desk) == "canceled")
        }
        desk.harness.run(for: .seconds(5))
        desk = desk.restarted()
        #expect(outcome(desk) == "unknown" && desk.job("INFO", "a")?.isRemoved == true)
        #expect(outcome(desk, second) == "unknown" && outcome(desk, first) == #"done "old""#)
    }
}
