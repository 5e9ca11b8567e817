import Testing
import WiberAuth
import WiberBase
import WiberConsumer
import WiberJetStream
import WiberShardContext

@Suite("The workers that a queue knows")
struct QueueWorkerTests {
    private static let longLease = ["ack_wait": "30m"]

    @Test func `a worker on another node is listed with its name, its jobs and its last answer`()
        throws
    {
        let desk = JobDesk(nodes: 3, Self.longLease)
        for id in ["a", "b", "c"] { desk.add(id) }
        let worker = desk.hire("mailer", on: 1, jobs: 2)
        _ = desk.hire("other", on: 0, jobs: 1)
        let first = try #require(desk.page.workers.first)
        #expect(desk.roster == ["mailer connected a b", "other connected c"])
        #expect(first.running == 2 && first.jobs.first?.key == "acme" && !first.address.isEmpty)
        #expect(desk.info.workers == 2)
        let rest = desk.ask(WorkerPage.table, "QUEUE.WORKERS.mail", #"{"offset":1}"#)
        #expect(rest?.workers.map(\.name) == ["other"] && rest?.total == 2)

        desk.harness.run(for: .seconds(3))
        worker.send("PUB \(worker.ackSubjects[0]) 4\r\n+ACK\r\n")
        #expect(desk.becomes(["mailer connected b", "other connected c"]))
        let seen = try #require(desk.page.workers.first).lastSeen
        #expect(seen.rawValue >= first.lastSeen.rawValue + 3_000_000_000)
    }

    @Test(arguments: [0, 1])
    func `a silent worker is busy while it is connected, and is missed a minute after its crash`(
        node: Int
    ) {
        let desk = JobDesk(nodes: node == 0 ? 1 : 3, Self.longLease)
        for id in ["a", "b"] { desk.add(id) }
        let worker = desk.hire("mailer", on: node, jobs: 1)
        desk.harness.run(for: .seconds(70))
        #expect(desk.info.noWorkerSince == nil)

        desk.harness.disconnect(worker.client)
        #expect(desk.becomes(["mailer disconnected a"]))
        desk.harness.run(for: .seconds(50))
        #expect(desk.info.workers == 0 && desk.info.noWorkerSince == nil)
        desk.harness.run(for: .seconds(15))
        #expect(desk.info.noWorkerSince != nil)

        _ = desk.hire("new", on: node, jobs: 1)
        #expect(desk.info.workers == 1 && desk.info.noWorkerSince == nil)
    }

    @Test func `the jobs of a paused key need no worker`() {
        let desk = JobDesk()
        desk.add("a")
        #expect(!desk.text("CONSUMER.KEY.PAUSE.mail.workers", #"{"key":"acme"}"#).contains("error"))
        desk.harness.run(for: .seconds(65))
        #expect(desk.info.noWorkerSince == nil)
        desk.add("b", key: "globex")
        desk.harness.run(for: .seconds(65))
        #expect(desk.info.noWorkerSince != nil)
    }

    @Test func `only a job that has been due for a minute needs a worker`() {
        let desk = JobDesk(["ack_wait": "1s", "retry": "1s..2s"])
        desk.add("later", in: .delayed)
        desk.harness.run(for: .seconds(65))
        #expect(desk.info.noWorkerSince == nil)
        desk.add("a")
        #expect(desk.info.noWorkerSince == nil)
        desk.harness.disconnect(desk.hire("mailer", on: 0, jobs: 1).client)
        desk.harness.run(for: .seconds(65))
        #expect(desk.counts == [.delayed: 1, .retrying: 1] && desk.roster.isEmpty)
        #expect(desk.info.noWorkerSince != nil)
    }

    @Test(arguments: ["+ACK", "cancel"])
    func `workers that only hand jobs back with an error are blocked`(end: String) {
        let desk = JobDesk(nodes: 3)
        desk.add("a", in: .running)
        let planned = #"-NAK {"release":true,"planned":true,"reason":"stopped"}"#
        desk.answer(planned, settling: .seconds(65))
        #expect(desk.job("INFO", "a")?.lastError == "stopped")
        #expect(desk.info.blockedSince == nil && desk.pull())
        desk.answer(#"-NAK {"release":true,"reason":"HTTP 401"}"#, settling: .seconds(50))
        #expect(desk.info.blockedSince == nil)
        desk.harness.run(for: .seconds(15))
        #expect(desk.info.blockedSince != nil)
        let status = desk.job("INFO", "a")
        #expect(status?.lastError == "HTTP 401" && status?.attempts == 0)

        if end == "cancel" {
            #expect(desk.job("CANCEL", "a")?.state == .canceled)
        } else {
            #expect(desk.pull())
            desk.answer(end)
        }
        #expect(desk.info.blockedSince == nil)
    }

    @Test func `the oldest job is reported once it was handed back ten times`() {
        let desk = JobDesk()
        desk.add("a")
        for _ in 1...10 {
            #expect(desk.info.failingReleases == nil && desk.pull())
            desk.answer(#"-NAK {"release":true}"#)
        }
        #expect(desk.info.failingReleases == 10)
    }

    @Test func `the error of a release outlasts a restart`() {
        let desk = JobDesk(nodes: 3)
        desk.add("a", in: .running)
        desk.answer(#"-NAK {"release":true,"delay":3600000000000,"reason":"HTTP 401"}"#)
        #expect(desk.job("INFO", "a")?.lastError == "HTTP 401")
        #expect(desk.restarted().job("INFO", "a")?.lastError == "HTTP 401")
    }

    @Test func `a new leader gives a running job the benefit of the doubt`() {
        let desk = JobDesk(nodes: 3, Self.longLease)
        for id in ["a", "b"] { desk.add(id) }
        let worker = desk.hire("mailer", on: 2, jobs: 1)
        desk.harness.kill(0)
        desk.harness.run(for: .seconds(80))
        #expect(desk.roster.isEmpty && desk.page.unassigned == 1)
        #expect(desk.info.noWorkerSince == nil)

        worker.send("PUB \(worker.ackSubjects[0]) 4\r\n+WPI\r\n")
        #expect(desk.becomes(["mailer connected a"]))
        desk.harness.disconnect(worker.client)
        #expect(desk.becomes(["mailer disconnected a"]))
    }

    @Test func `the worker of a lost node may have moved, and reclaims its job with a report`() {
        let desk = JobDesk(nodes: 3, Self.longLease)
        desk.add("a")
        let receipt = desk.hire("mailer", on: 1, jobs: 1).ackSubjects[0]
        desk.harness.kill(1)
        #expect(desk.becomes(["mailer unknown a"]))
        desk.hire("moved", on: 2, jobs: 0).send("PUB \(receipt) 4\r\n+WPI\r\n")
        #expect(desk.becomes(["mailer unknown", "moved connected a"]))
    }

    @Test func `an HTTP worker keeps its name and its job across connections`() {
        let desk = JobDesk(Self.longLease) { $0.app = AppSettings() }
        for id in ["a", "b"] { desk.add(id) }
        let first = HTTPWorker(desk.harness)
        let job = first.next("worker=web-1")
        desk.harness.disconnect(first.client)
        desk.harness.run(for: .seconds(70))
        #expect(desk.roster == ["web-1 unknown a"])
        #expect(desk.info.noWorkerSince == nil && desk.info.silentSince == nil)
        desk.harness.run(for: .seconds(240))
        #expect(desk.info.noWorkerSince == nil && desk.info.silentSince != nil)

        let second = HTTPWorker(desk.harness)
        #expect(second.answer(job, "extend") == "204")
        #expect(desk.roster.contains("web-1 unknown a") && desk.info.silentSince == nil)
        #expect(second.next("worker=\(String(repeating: "x", count: 129))").status == 400)
        #expect(second.answer(job, "ack") == "204")
        desk.harness.run(for: .seconds(65))
        #expect(desk.roster.isEmpty && desk.info.noWorkerSince != nil)
    }

    @Test func `each pull of a connection can name another worker`() {
        let desk = JobDesk(Self.longLease) { $0.app = AppSettings() }
        for id in ["a", "b"] { desk.add(id) }
        let proxy = HTTPWorker(desk.harness)
        for name in ["web-1", "web-2"] { #expect(proxy.next("worker=\(name)").status == 200) }
        #expect(desk.roster.map { $0.prefix(5) }.sorted() == ["web-1", "web-2"])
    }

    @Test func `a paused queue is marked, and misses no worker`() {
        let desk = JobDesk()
        desk.add("a")
        #expect(!desk.info.isPaused && desk.job("INFO", "a")?.isQueuePaused == false)
        _ = desk.text("CONSUMER.PAUSE.mail.workers", #"{"pause_until":"2100-01-01T00:00:00Z"}"#)
        desk.harness.run(for: .seconds(65))
        #expect(desk.info.isPaused && desk.info.pausedUntil != nil)
        #expect(desk.info.noWorkerSince == nil && desk.job("INFO", "a")?.isQueuePaused == true)
        _ = desk.text("CONSUMER.PAUSE.mail.workers", "{}")
        #expect(!desk.info.isPaused && desk.info.noWorkerSince != nil)
    }

    @Test func `an exporter learns only the account of an importer's worker`() throws {
        let harness = NodeHarness.tenants(nodes: 1) {
            $0.share(.service, "$JS.API.CONSUMER.MSG.NEXT.mail.workers", as: "next")
        }
        let (owner, guest) = (harness.tenant("A"), harness.tenant("B"))
        for request in try QueuePlan("mail", [:]).requests {
            let payload = String(decoding: request.payload, as: UTF8.self)
            harness.tenantRequest(owner, "$JS.API.\(request.subject)", payload)
            harness.run(for: .seconds(1))
        }
        harness.tenantRequest(owner, "mail.send", "x")
        #expect(harness.tenantRequest(guest, "next").hasSuffix("x"))
        let list = harness.tenantRequest(owner, "$JS.API.QUEUE.WORKERS.mail")
        #expect(list.contains(#"{"name":"(account B)","state":"connected""#), "\(list)")
        #expect(harness.tenantRequest(guest, "$JS.API.QUEUE.WORKERS.mail").contains("not found"))
    }

    @Test func `a user who may not read all jobs cannot list the workers`() {
        let harness = JobDesk().harness
        harness.restrict(Permissions(subscribe: .allowing(denying: "mail.other.>")))
        let bob = harness.logIn("bob")
        #expect(harness.call(bob, "QUEUE.WORKERS.mail").contains(#""code":403"#))
    }
}

extension JobDesk {
    fileprivate var info: QueueInfo { ask(QueueInfo.table, "QUEUE.INFO.mail") ?? QueueInfo() }
    fileprivate var page: WorkerPage { ask(WorkerPage.table, "QUEUE.WORKERS.mail") ?? WorkerPage() }

    /// The name, the state and the jobs of each worker.
    fileprivate var roster: [String] {
        page.workers.map {
            ([$0.name, $0.state.rawValue] + $0.jobs.map(\.id)).joined(separator: " ")
        }
    }

    fileprivate func becomes(_ expected: [String]) -> Bool {
        (0..<40).contains { _ in
            harness.run(for: .milliseconds(250))
            return roster == expected
        }
    }

    /// Connects a worker with a name, which takes a number of jobs.
    fileprivate func hire(_ name: String, on node: Int, jobs: Int) -> Worker {
        let worker = Worker(harness, on: node, name: name)
        guard jobs > 0 else { return worker }
        worker.send(worker.request("$JS.API.CONSUMER.MSG.NEXT.mail.workers", "\(jobs)"))
        #expect(worker.waitForMessages(jobs))
        return worker
    }
}
