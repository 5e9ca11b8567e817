import Testing
import WiberBase
import WiberJetStream

@Suite("A backup and a standby have all of a job's state")
struct JobCopyTests {
    private static let settings = [
        "key": "subject:2", "retry": "1h..2h", "replicas": "1", "max_waiting": "77",
        "expire_after": "5m",
    ]
    private static let oneAttempt: [String: String] = [
        "key": "subject:2", "retry": "1h..2h", "replicas": "1", "attempts": "1",
    ]
    private static let next = "$JS.API.CONSUMER.MSG.NEXT.mail.workers"

    /// A client of a site that has the queue.
    private struct Site {
        let harness: NodeHarness
        let client: TestClient

        @discardableResult
        func send(_ subject: String, _ body: String = "", header: String? = nil) -> String {
            harness.tenantRequest(client, subject, body, header: header)
        }

        func job(_ id: String) throws -> JobStatus {
            let reply = send("$JS.API.JOB.INFO.mail.a", #"{"id":"\#(id)"}"#)
            try #require(reply.hasPrefix("{"), "\(reply)")
            return try JobStatus.table.decode(Array(reply.utf8))
        }
    }

    private func connect(_ harness: NodeHarness) -> Site {
        let client = Worker(harness, on: 0).client
        harness.say(client, "SUB _INBOX.x 2")
        return Site(harness: harness, client: client)
    }

    private func fill(_ site: Site) {
        site.send("mail.a.x", header: "Nats-Msg-Id: released")
        site.send(Self.next, "1")
        site.send(site.client.lastReplySubject, #"-NAK {"release":true,"delay":3600000000000}"#)
        site.send("mail.a.x", header: "Nats-Msg-Id: leased")
        site.send(Self.next, #"{"batch":1,"wiber_lease":3600000000000}"#)
        site.send("mail.a.x", header: "Wiber-Unique-Id: unique")
        site.send("mail.a.x", header: "Nats-Msg-Id: urgent\r\nWiber-Expires: 2m")
        site.send("$JS.API.CONSUMER.KEY.LIMIT.mail.workers", #"{"key":"a","weight":"3"}"#)
        site.send(
            "$JS.API.SCHEDULE.CREATE.mail.tick",
            #"{"cron":"@every 5s","subject":"mail.b.report","overlap":"skip"}"#
        )
        site.harness.run(for: .seconds(15))
    }

    private func check(_ site: Site) throws {
        let released = try site.job("released")
        #expect(released.state == .retrying && released.attempts == 0 && released.releases == 1)
        #expect(try site.job("urgent").state == .waiting)
        #expect(site.send("mail.a.x", header: "Wiber-Unique-Id: unique").contains("duplicate"))
        let key = site.send("$JS.API.CONSUMER.KEY.INFO.mail.workers", #"{"key":"a"}"#)
        #expect(key.contains(#""weight":3"#), "\(key)")
        #expect(site.send("$JS.API.CONSUMER.INFO.mail.workers").number(of: "max_waiting") == 77)

        site.harness.run(for: .seconds(120))
        #expect(try site.job("leased").state == .running)
        #expect(try site.job("urgent").lastError == "expired")
        // Only the unique job and the schedule's first run wait.
        #expect(site.send("$JS.API.QUEUE.INFO.mail").number(of: "waiting") == 2)
        site.harness.run(for: .seconds(180))
        for id in ["released", "unique"] { #expect(try site.job(id).lastError == "expired") }
    }

    /// Leaves a running and a retrying job, whose limits exceed that of their queue.
    private func fillWithLimits(_ site: Site) {
        site.send("mail.a.x", header: "Nats-Msg-Id: retrying\r\nWiber-Max-Attempts: 2")
        site.send(Self.next, "1")
        site.send(site.client.lastReplySubject, #"-NAK {"reason":"boom"}"#)
        site.send("mail.a.x", header: "Nats-Msg-Id: running\r\nWiber-Max-Attempts: 2")
        site.send(Self.next, #"{"batch":1,"wiber_lease":120000000000}"#)
        site.harness.run(for: .seconds(15))
    }

    private func checkLimits(_ site: Site) throws {
        #expect(try site.job("running").state == .running)
        site.harness.run(for: .seconds(130))
        #expect(try site.job("running").state == .retrying)
        site.send("$JS.API.JOB.RETRY.mail.a", #"{"id":"retrying"}"#)
        site.send(Self.next, "1")
        site.send(site.client.lastReplySubject, #"-NAK {"reason":"boom"}"#)
        site.harness.run(for: .seconds(1))
        let job: JobStatus = try site.job("retrying")
        #expect(job.state == .dead && job.attempts == 2)
    }

    @Test func `a backup has the limits of single jobs`() throws {
        let old = JobDesk(Self.oneAttempt).harness
        fillWithLimits(connect(old))
        let new = NodeHarness.stream(nodes: 1)
        new.run(for: .seconds(30))
        try new.restore(old.backUp("mail", at: 0), as: "mail", at: 0, keepsSubjects: true)
        #expect(new.run { new.isSettled("mail") })
        try checkLimits(connect(new))
    }

    @Test func `a standby has the limits of single jobs`() throws {
        let sites = LaggingStandby()
        try sites.addQueue(Self.oneAttempt)
        sites.follow()
        fillWithLimits(Site(harness: sites.harness, client: sites.primary))
        sites.promote()
        try checkLimits(Site(harness: sites.harness, client: sites.standby))
    }

    @Test func `a restored queue goes on where its backup was taken`() throws {
        let old = JobDesk(Self.settings).harness
        fill(connect(old))
        let new = NodeHarness.stream(nodes: 1)
        new.run(for: .seconds(30))
        try new.restore(old.backUp("mail", at: 0), as: "mail", at: 0, keepsSubjects: true)
        #expect(new.run { new.isSettled("mail") })
        try check(connect(new))
    }

    @Test func `a promoted standby goes on where its primary stopped`() throws {
        let sites = LaggingStandby()
        try sites.addQueue(Self.settings)
        sites.follow()
        fill(Site(harness: sites.harness, client: sites.primary))
        sites.promote()
        try check(Site(harness: sites.harness, client: sites.standby))
    }
}
