import Testing
import WiberAuth
import WiberBase
import WiberJetStream
import WiberShardContext

@testable import WiberDelivery
@testable import WiberNode

@Suite("The results and the progress of jobs")
struct JobResultTests {
    private static let value = #"{"n": 1.50,"text":"a-secret-result"}"#
    private static let done = #"+ACK {"result":\#(value)}"#

    private func result(_ id: String, _ desk: JobDesk) -> String? {
        desk.job("INFO", id)?.result.map { String(decoding: $0, as: UTF8.self) }
    }

    @Test func `a result keeps its bytes on a new leader, after a restart and in a backup`() throws
    {
        let desk = JobDesk(nodes: 3)
        desk.add("a", delay: "1s")
        let created = desk.job("INFO", "a")?.created
        for answer in [#"-NAK {"release":true}"#, "-NAK 0s", Self.done] {
            #expect(desk.pull())
            desk.answer(answer)
        }
        desk.answer(#"+ACK {"result":2}"#)
        let status = try #require(desk.job("INFO", "a"))
        #expect(status.state == .done && status.attempts == 2 && status.releases == 1)
        #expect(status.created == created && status.finished ?? .zero > created ?? .zero)
        #expect(result("a", desk) == Self.value && !status.isResultDropped)
        #expect(desk.job("INFO", "a", key: "other")?.state == .unknown)
        #expect(desk.counts == [:] && !desk.pull())

        desk.lead(on: 1)
        #expect(desk.job("INFO", "a") == status)
        let other = NodeHarness.stream(nodes: 3)
        try other.restore(desk.harness.backUp("mail", at: 2), as: "mail", at: 0)
        #expect(JobDesk(other).job("INFO", "a") == status)
        #expect(desk.restarted().job("INFO", "a") == status)
    }

    @Test func `a job without a result has its attempts and times, and leaves no message`() throws {
        let desk = JobDesk()
        desk.add("a")
        let created = desk.job("INFO", "a")?.created
        for answer in ["-NAK 0s", "-NAK 0s", "+ACK"] {
            #expect(desk.pull())
            desk.answer(answer)
        }
        let status = try #require(desk.job("INFO", "a"))
        #expect(status.attempts == 3 && status.created == created && status.finished != nil)
        #expect(status.result == nil && !status.isResultDropped)
        #expect(desk.messageCount == 0)
        #expect(desk.restarted().job("INFO", "a") == status)
    }

    @Test func `a late success gives a dead job its result`() {
        let desk = JobDesk(["attempts": "1", "ack_wait": "1s"])
        desk.add("a", in: .running)
        #expect(desk.harness.eventually { desk.state("a") == .dead })
        desk.harness.run(for: .seconds(1))
        desk.answer(Self.done)
        #expect(result("a", desk) == Self.value)
        #expect(desk.job("INFO", "a")?.attempts == 1)
    }

    @Test func `many large results are all stored`() {
        let desk = JobDesk()
        let large = "\"" + String(repeating: "x", count: (16 << 10) - 2) + "\""
        desk.add(count: 100)
        desk.work(100, #"+ACK {"result":\#(large)}"#)
        #expect(desk.harness.eventually { desk.counts == [:] })
        #expect(desk.messageCount == 100)
        for id in ["@1", "@100"] { #expect(result(id, desk) == large) }
    }

    @Test func `the largest binary results are exact on a new leader and in a backup`() throws {
        let desk = JobDesk(nodes: 3)
        let large = String(repeating: "\0x", count: 510 << 10)
        desk.add(count: 2)
        desk.work(2, "+ACK bytes \(large)")
        #expect(desk.harness.eventually { desk.counts == [:] })
        desk.lead(on: 1)
        let other = NodeHarness.stream(nodes: 3)
        try other.restore(desk.harness.backUp("mail", at: 2), as: "mail", at: 0)
        for (reader, id) in [(desk, "@1"), (JobDesk(other), "@2")] {
            let isExact = reader.job("INFO", id)?.resultBytes == Array(large.utf8)
            #expect(isExact)
        }
        let erased = desk.job("ERASE", "@1")
        #expect(erased?.resultBytes?.count == nil && erased?.isResultDropped == true)
    }

    @Test func `a result outlasts a purge and takes no quota, and expires with its outcome`() {
        let desk = JobDesk(["dedup_window": "20s", "quota_messages": "1"])
        for id in ["a", "b"] {
            desk.add(id, in: .running)
            desk.answer(Self.done)
        }
        #expect(desk.ask(QueuePurge.table, "QUEUE.PURGE.mail")?.removed == 0)
        #expect(desk.text("STREAM.PURGE.mail").number(of: "purged") == 0)
        desk.harness.run(for: .seconds(15))
        #expect(result("a", desk) == Self.value)
        desk.harness.run(for: .seconds(10))
        #expect(desk.messageCount == 0)
        #expect(desk.state("a") == .unknown)
    }

    @Test(arguments: [false, true])
    func `a full account or disk drops the result, and the job is done`(isDisk: Bool) {
        let desk = JobDesk()
        let harness = desk.harness
        desk.add("a", in: .running)
        if isDisk {
            harness.handle(0, .diskLimitsReloaded(DiskLimits(quota: 1_000)))
            #expect(harness.run { harness.machines[0].core?.fullDisk != nil })
        } else {
            var (policy, account) = (AccessPolicy(), Account(.global, hasJetStream: true))
            account.jetStream?.all.diskBytes = 4_000
            policy.accounts = AccountTable([account])
            harness.handle(0, .accessReloaded(policy))
            harness.run(for: .seconds(1))
        }
        desk.answer(#"+ACK {"result":"\#(String(repeating: "x", count: 5_000))"}"#)
        let status = desk.job("INFO", "a")
        #expect(status?.state == .done && status?.attempts == 1)
        #expect(status?.result == nil && status?.isResultDropped == true)
        #expect(desk.messageCount == 0)
    }

    @Test func `an erasure removes the results of all jobs with the ID, and no others`() {
        let desk = JobDesk(nodes: 3)
        for _ in 1...3 {
            _ = desk.publish("x", "Wiber-Unique-Id: a")
            desk.work(1, Self.done)
        }
        desk.add("b", in: .running)
        desk.answer(#"+ACK {"result":2}"#)
        #expect(desk.messageCount == 4)
        let status = desk.job("ERASE", "a")
        #expect(status?.state == .done && status?.result == nil)
        #expect(desk.harness.run { desk.harness.isSettled("mail") })
        #expect(desk.harness.finishesErasures())
        #expect(desk.harness.files(with: "a-secret") == [])
        #expect(desk.job("INFO", "a")?.isResultDropped == true)
        #expect(result("b", desk) == "2")
    }

    @Test(arguments: [false, true])
    func `a promoted standby has the result`(isForced: Bool) throws {
        let sites = LaggingStandby()
        let harness = sites.harness
        try sites.addQueue(["key": "subject:2"])
        sites.follow()
        sites.publish("mail.a.x", "x", header: "Nats-Msg-Id: a")
        harness.tenantRequest(sites.primary, "$JS.API.CONSUMER.MSG.NEXT.mail.workers", "1")
        harness.tenantRequest(sites.primary, sites.primary.lastReplySubject, Self.done)
        harness.run(for: .seconds(10))
        if isForced { try sites.forcePromotion() } else { sites.promote() }
        let reply = harness.tenantRequest(sites.standby, "$JS.API.JOB.INFO.mail.a", #"{"id":"a"}"#)
        #expect(reply.contains(#""result":\#(Self.value)"#), "\(reply)")
    }

    @Test(arguments: ["a", "b"])
    func `the cancel of a job that has timed out frees its progress`(id: String) {
        let desk = JobDesk(["ack_wait": "5s"])
        for other in ["a", "b"] {
            desk.add(other, in: .running)
            if other == id { desk.answer(#"+WPI {"progress":1}"#) }
        }
        var used: Int? { desk.harness.machines[0].core?.consumers.context.jobNotes.reports.used }
        #expect(used != 0)
        desk.harness.run(for: .seconds(6))
        #expect(desk.job("CANCEL", id)?.state == .canceled)
        #expect(used == 0)
    }

    @Test func `progress is shown for its own delivery only`() {
        let desk = JobDesk()
        desk.add("a", in: .running)
        for report in ["[1]", "[2]"] { desk.answer(#"+WPI {"progress":\#(report)}"#) }
        desk.answer("+WPI")
        #expect(desk.job("INFO", "a")?.progress == Array("[2]".utf8))
        let earlier = desk.worker.ackSubjects.last ?? ""
        desk.answer(#"+WPI {"lease":0}"#)
        #expect(desk.job("RETRY", "a")?.progress == nil)
        #expect(desk.pull())
        desk.worker.send(desk.worker.request(earlier, #"+WPI {"progress":3}"#))
        desk.harness.run(for: .milliseconds(500))
        #expect(desk.job("INFO", "a")?.progress == nil)
    }
}
