import TestDisk
import Testing
import WiberAuth
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("A promoted job queue has one form of each job")
struct JobRepairTests {
    private static let pull = "$JS.API.CONSUMER.MSG.NEXT.mail.workers"

    private let sites = LaggingStandby()
    private var harness: NodeHarness { sites.harness }

    private func terminateNext() {
        harness.tenantRequest(sites.primary, Self.pull, "1")
        harness.tenantRequest(sites.primary, sites.primary.lastReplySubject, "+TERM boom")
    }

    private func promote(isForced: Bool) throws {
        if isForced { try sites.forcePromotion() } else { sites.promote() }
    }

    private func state(_ id: String) -> JobState? {
        let reply = harness.tenantRequest(
            sites.standby,
            "$JS.API.JOB.INFO.mail.a",
            #"{"id":"\#(id)"}"#
        )
        return (try? JobStatus.table.decode(Array(reply.utf8)))?.state
    }

    @Test(arguments: [false, true])
    func `a promotion deletes each form that a later one has replaced`(isForced: Bool) throws {
        try sites.addQueue(["key": "subject:2"])
        for id in ["back", "twice", "dies", "later"] {
            sites.publish("mail.a.x", id, header: "Nats-Msg-Id: \(id)")
        }
        for _ in 1...2 { terminateNext() }
        sites.publish("mail.a.x", "due", header: "Nats-Msg-Id: due\r\nWiber-Delay: 1h")
        sites.follow()
        sites.passesOutlines = false
        terminateNext()
        for id in ["back", "twice", "due"] {
            sites.publish("$JS.API.JOB.RETRY.mail.a", #"{"id":"\#(id)"}"#)
        }
        for id in ["later", "twice"] {
            sites.publish("$JS.API.JOB.RESCHEDULE.mail.a", #"{"id":"\#(id)","delay":"1h"}"#)
        }
        harness.run(for: .seconds(2))
        #expect(harness.messageCount("A/mail") == 5)
        #expect(sites.count("mail") ?? 0 > 5)
        try promote(isForced: isForced)
        #expect(sites.count("mail") == 5)
        let states = ["back", "due", "dies", "later", "twice"].map(state)
        #expect(states == [.waiting, .waiting, .dead, .delayed, .delayed])
        let lines = harness.tenantRequest(sites.standby, Self.pull, "5").split(separator: "\n")
        #expect(
            lines.filter { $0.hasPrefix("Wiber-Job-Id") }.map { $0.dropFirst(14) } == [
                "back", "due",
            ]
        )
    }

    @Test func `a promoted queue without consumers frees its space`() throws {
        var options = NodeHarness.Options()
        options.nodes = 1
        options.cleanup.reclaimBytesMin = 4 << 10
        options.cleanup.restTime = .milliseconds(500)
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        harness.reloadTenants { _ in }
        let sites = LaggingStandby(harness)
        let first = try #require(try QueuePlan("mail", [:]).requests.first)
        sites.publish("$JS.API." + first.subject, String(decoding: first.payload, as: UTF8.self))
        sites.follow()
        sites.promote()
        for _ in 1...30 {
            harness.tenantRequest(sites.standby, "mail.a", String(repeating: "x", count: 2_000))
        }
        func size() -> Int {
            harness.segments("B_mail", 0).reduce(0) {
                $0 + harness.machines[0].disk.bytes($1).count
            }
        }
        #expect(harness.eventually { size() > 60_000 })
        harness.tenantRequest(sites.standby, "$JS.API.STREAM.PURGE.mail")
        #expect(harness.eventually { size() < 12_000 })
    }

    @Test(arguments: [false, true])
    func `the repair spares another job with the same ID`(isForced: Bool) throws {
        try sites.addQueue(["key": "subject:2"])
        for _ in 1...2 {
            sites.publish("mail.a.x", header: "Wiber-Unique-Id: one")
            terminateNext()
            harness.run(for: .seconds(1))
        }
        sites.follow()
        sites.passesOutlines = false
        sites.publish("$JS.API.JOB.RETRY.mail.a", #"{"state":"dead"}"#)
        harness.run(for: .seconds(2))
        try promote(isForced: isForced)
        var expected = JobCounts()
        expected.dead = 1
        expected.waiting = 1
        #expect(sites.queue?.jobs == expected)
    }

    @Test(arguments: [false, true])
    func `a finished job stays finished, and keeps its ID`(isForced: Bool) throws {
        try sites.addQueue(["key": "subject:2"])
        sites.publish("mail.a.x", header: "Nats-Msg-Id: one")
        terminateNext()
        sites.follow()
        sites.publish("$JS.API.JOB.RETRY.mail.a", #"{"id":"one"}"#)
        harness.tenantRequest(sites.primary, Self.pull, "1")
        harness.tenantRequest(sites.primary, sites.primary.lastReplySubject, "+ACK")
        #expect(harness.eventually { sites.count("mail") == 0 })
        try promote(isForced: isForced)
        #expect(state("one") == .done)
        #expect(sites.queue?.jobs == JobCounts())
        let reply = harness.tenantRequest(sites.standby, "mail.a.x", header: "Nats-Msg-Id: one")
        #expect(reply.contains(#""duplicate":true"#))
    }

    @Test(arguments: [false, true])
    func `a job whose end no outline has covered runs again, and has a true status`(
        isForced: Bool
    ) throws {
        try sites.addQueue(["key": "subject:2"])
        sites.publish("mail.a.x", header: "Nats-Msg-Id: one")
        sites.follow()
        sites.passesOutlines = false
        sites.publish("$JS.API.JOB.CANCEL.mail.a", #"{"id":"one"}"#)
        harness.run(for: .seconds(2))
        try promote(isForced: isForced)
        #expect(state("one") == .waiting)
        harness.tenantRequest(sites.standby, Self.pull, "1")
        harness.tenantRequest(sites.standby, sites.standby.lastReplySubject, "+TERM")
        #expect(state("one") == .dead)
        #expect(sites.count("mail") == 1)
    }

    @Test func `a switchover and the way back keep one form and the outcome of each job`() throws {
        let rules = ["$JS.API.STREAM.NAMES", "$JS.API.STREAM.EXPORT.*", "$JS.API.STANDBY.CLOSE"]
        let permissions = Permissions(publish: .allowing(rules))
        var link = StandbyLink(nodes: 1, topics: [], permissions: permissions)
        func send(_ subject: String, _ body: String = "", header: String? = nil) -> String {
            link.primary.tenantRequest(link.primary.tenant("B"), subject, body, header: header)
        }
        func finishNext(_ verdict: String) {
            let worker = link.primary.tenant("B")
            link.primary.tenantRequest(worker, Self.pull, "1")
            link.primary.tenantRequest(worker, worker.lastReplySubject, verdict)
        }
        for request in try QueuePlan("mail", ["key": "subject:2"]).requests {
            _ = send("$JS.API." + request.subject, String(decoding: request.payload, as: UTF8.self))
            link.run(seconds: 1)
        }
        for round in 1...2 {
            for id in ["done", "dead"] { _ = send("mail.a", header: "Nats-Msg-Id: \(id)\(round)") }
            link.run(seconds: 5)
            finishNext("+ACK")
            finishNext("+TERM")
            let standby = link.standby
            let request = RoleRequest.table.encode(RoleRequest(.switchOver))
            _ = standby.administer(.jetStream(subject: "STANDBY.CHANGE", payload: request), in: "B")
            link.run(seconds: 10)
            link = StandbyLink(from: standby, to: link.primary, permissions: permissions)
            link.run(seconds: 10)
            #expect(send("$JS.API.QUEUE.INFO.mail").number(of: "dead") == UInt64(round))
            #expect(standby.messageCount("B/mail") == UInt64(round))
            for id in (1...round).map({ "done\($0)" }) {
                #expect(send("$JS.API.JOB.INFO.mail.a", #"{"id":"\#(id)"}"#).contains(#":"done""#))
                #expect(send("mail.a", header: "Nats-Msg-Id: \(id)").contains("duplicate"))
            }
        }
    }
}
