import Testing
import WiberAuth
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("The history of a queue's finished jobs")
struct JobHistoryTests {
    private static let settings: [String: String] = [
        "key": "subject:2", "replicas": "1", "history": "3",
    ]

    private func page(
        _ desk: JobDesk,
        _ state: JobState = .done,
        of target: String = "mail",
        from: UInt64 = 0,
        limit: Int = 256
    ) throws -> JobPage {
        let query = #"{"state":"\#(state.rawValue)","limit":\#(limit),"from":\#(from)}"#
        return try #require(desk.ask(JobPage.table, "JOB.LIST.\(target)", query))
    }

    private func ids(_ desk: JobDesk, _ state: JobState = .done) throws -> [String] {
        try page(desk, state).jobs.map(\.id)
    }

    private func edit(_ desk: JobDesk, history: Int) throws -> String {
        let settings: [String: String] = Self.settings.merging(["history": "\(history)"]) { $1 }
        defer { desk.harness.run(for: .seconds(2)) }
        return desk.harness.response(to: try QueuePlan("mail", settings).updates[0])
    }

    @Test func `a queue without a history stores no records, and its list says so`() throws {
        let desk = JobDesk()
        desk.add("a", in: .done)
        #expect(try page(desk) == JobPage())
        #expect(desk.messageCount == 0)
    }

    @Test func `a record has the end of its job, and the time of its last attempt`() throws {
        let desk = JobDesk(["history": "3"])
        desk.add("a", in: .retrying)
        desk.harness.run(for: .seconds(10))
        _ = desk.job("RETRY", "a")
        #expect(desk.pull())
        desk.harness.run(for: .seconds(2))
        desk.answer("+WPI", settling: .seconds(2))
        desk.answer(#"+ACK {"result":1}"#)
        let listed: JobPage = try page(desk)
        let job: JobStatus = try #require(listed.jobs.first)
        #expect(listed.history == 3 && listed.jobs.count == 1)
        #expect(job.key == "acme" && job.subject == "mail.acme.send" && job.attempts == 2)
        #expect((3_900_000_000..<6_000_000_000).contains(job.runTime))
        #expect(try #require(job.created) < #require(job.finished))
        #expect(job.result == nil && !job.isResultDropped)
        let status: JobStatus? = desk.job("INFO", "a")
        #expect(status?.runTime == job.runTime && status?.result == Array("1".utf8))
    }

    @Test(arguments: ["mail", "mail.acme"])
    func `each end has a paged list, newest first`(target: String) throws {
        let desk = JobDesk(["history": "100"])
        desk.add("a", in: .done)
        desk.add("b", in: .canceled)
        desk.add("c", in: .done)
        desk.add("d", key: "other", in: .canceled)
        let first: JobPage = try page(desk, of: target, limit: 1)
        let second: JobPage = try page(desk, of: target, from: first.next)
        #expect(first.jobs.map(\.id) == ["c"])
        #expect(second.jobs.map(\.id) == ["a"] && second.next == 0)
        let canceled: [String] = try page(desk, .canceled, of: target).jobs.map(\.id)
        #expect(canceled == (target == "mail" ? ["d", "b"] : ["b"]))
    }

    @Test(arguments: ["mail", "mail.acme"])
    func `a list finds an old job behind many of another state`(target: String) throws {
        let desk = JobDesk(["history": "1000", "key_in_flight": "1000"])
        desk.add("a", in: .canceled)
        desk.add(count: 600)
        desk.work(600)
        func all(_ state: JobState) throws -> [String] {
            var (found, from): ([String], UInt64) = ([], 0)
            repeat {
                let next: JobPage = try page(desk, state, of: target, from: from)
                found += next.jobs.map(\.id)
                from = next.next
            } while from > 0
            return found
        }
        #expect(try all(.canceled) == ["a"])
        let done: [String] = try all(.done)
        #expect(done.count == 600 && Set(done).count == 600)
    }

    @Test func `the job of a workflow is listed once`() throws {
        let desk = JobDesk(["history": "3"])
        desk.add("a", in: .done)
        _ = desk.publish("x", "Nats-Msg-Id: b", "Wiber-Workflow: w", "Wiber-Step: 1")
        #expect(desk.pull())
        desk.answer(#"+ACK {"result":1}"#)
        desk.add("c", in: .done)
        let jobs: [JobStatus] = try page(desk).jobs
        #expect(jobs.map(\.id) == ["c", "b", "a"] && jobs.map(\.workflow) == ["", "w", ""])
        #expect(jobs.allSatisfy { $0.result == nil })
    }

    @Test func `only the last jobs stay, and an edit applies at once`() throws {
        let desk = JobDesk(["history": "3"])
        for id in ["a", "b", "c", "d"] { desk.add(id, in: .done) }
        #expect(try ids(desk) == ["d", "c", "b"])
        #expect(try !edit(desk, history: 1).contains("err_code"))
        #expect(try ids(desk) == ["d"])
        #expect(try !edit(desk, history: 0).contains("err_code"))
        desk.add("e", in: .done)
        #expect(desk.messageCount == 0)
        #expect(try !edit(desk, history: 2).contains("err_code"))
        desk.add("f", in: .done)
        #expect(try ids(desk) == ["f"])
    }

    @Test func `a record outlasts the window, takes no quota, and can be erased`() throws {
        let desk = JobDesk(["history": "3", "dedup_window": "5s", "quota_messages": "1"])
        for id in ["a", "b"] { desk.add(id, in: .done) }
        desk.harness.run(for: .seconds(30))
        #expect(desk.state("a") == .done)
        _ = desk.job("ERASE", "a")
        #expect(try ids(desk) == ["b"])
    }

    @Test func `a record does not answer for a later job that has left no outcome`() {
        let desk = JobDesk(["history": "3", "dedup_window": "5s"])
        desk.add("a", in: .done)
        desk.harness.run(for: .seconds(30))
        desk.add("a")
        #expect(desk.text("STREAM.PURGE.mail").number(of: "purged") == 1)
        #expect(desk.state("a") == .unknown)
        desk.harness.run(for: .seconds(30))
        #expect(desk.state("a") == .unknown)
    }

    @Test func `a new leader has the history, and goes on to trim it`() throws {
        let desk = JobDesk(nodes: 3, ["history": "2"])
        for id in ["a", "b"] { desk.add(id, in: .done) }
        desk.harness.cutPower(0)
        desk.harness.run(for: .seconds(10))
        #expect(try ids(desk) == ["b", "a"])
        desk.add("c", in: .done)
        #expect(try ids(desk) == ["c", "b"])
    }

    @Test func `a restored queue has the history and its setting`() throws {
        let old = JobDesk(["history": "2"])
        for id in ["a", "b"] { old.add(id, in: .done) }
        let new = NodeHarness.stream(nodes: 1)
        new.run(for: .seconds(30))
        try new.restore(old.harness.backUp("mail", at: 0), as: "mail", at: 0, keepsSubjects: true)
        #expect(new.run { new.isSettled("mail") })
        let desk = JobDesk(new)
        desk.add("c", in: .done)
        #expect(try ids(desk) == ["c", "b"])
    }

    @Test(arguments: [false, true])
    func `a promoted standby has the history`(isForced: Bool) throws {
        let sites = LaggingStandby()
        let harness: NodeHarness = sites.harness
        try sites.addQueue(Self.settings)
        sites.follow()
        sites.publish("mail.a.x", "x", header: "Nats-Msg-Id: a")
        harness.tenantRequest(sites.primary, "$JS.API.CONSUMER.MSG.NEXT.mail.workers", "1")
        harness.tenantRequest(sites.primary, sites.primary.lastReplySubject, "+ACK")
        harness.run(for: .seconds(10))
        if isForced { try sites.forcePromotion() } else { sites.promote() }
        let query = #"{"state":"done"}"#
        let reply: String = harness.tenantRequest(sites.standby, "$JS.API.JOB.LIST.mail", query)
        let listed: JobPage = try JobPage.table.decode(Array(reply.utf8))
        #expect(listed.jobs.map(\.id) == ["a"] && listed.history == 3, "\(reply)")
    }

    @Test(arguments: [false, true])
    func `a full account drops the result before the record, and the job is done`(
        fitsRecord: Bool
    ) throws {
        let desk = JobDesk(["history": "3"])
        desk.add("a", in: .running)
        var (policy, account) = (AccessPolicy(), Account(.global, hasJetStream: true))
        account.jetStream?.all.diskBytes = fitsRecord ? 40_000 : 1
        policy.accounts = AccountTable([account])
        desk.harness.handle(0, .accessReloaded(policy))
        desk.harness.run(for: .seconds(1))
        desk.answer(#"+ACK {"result":"\#(String(repeating: "x", count: 50_000))"}"#)
        #expect(desk.state("a") == .done)
        #expect(try ids(desk) == (fitsRecord ? ["a"] : []))
    }

    @Test func `a history needs feature level 2`() throws {
        let desk = JobDesk(options: { $0.release = .previous })
        #expect(try edit(desk, history: 3).contains("err_code"))
        #expect(try page(desk).history == 0)
    }

    @Test func `only a queue with a history names the setting, which version 0.4 lacks`() throws {
        func names(_ request: QueuePlan.Request?) -> Bool {
            String(decoding: request?.payload ?? [], as: UTF8.self).contains("wiber.queue.history")
        }
        let (plain, kept) = (try QueuePlan("mail"), try QueuePlan("mail", ["history": "1000000"]))
        let delayed = try QueuePlan("mail", ["delay": "1s"])
        #expect(!names(plain.requests.first) && !names(delayed.updates(from: plain).first))
        #expect(names(kept.requests.first) && names(plain.updates(from: kept).first))
        for text in ["1000001", "-1", "many"] {
            #expect(throws: QueuePlan.Invalid.self) { try QueuePlan("mail", ["history": text]) }
        }
    }
}
