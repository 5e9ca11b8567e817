import Testing
import WiberBase
import WiberJetStream

@Suite("A promotion keeps the jobs that move between queues")
struct MovedJobPromotionTests {
    private let sites = LaggingStandby()
    private var harness: NodeHarness { sites.harness }

    init() throws {
        try sites.addQueue("dlq", ["ids": "uuid"])
        try sites.addQueue("mail", ["ids": "uuid", "dead_queue": "dlq"])
        for body in ["a", "b"] { sites.publish("mail.x", body) }
        sites.follow()
    }

    private func terminateBoth() {
        for _ in 1...2 {
            harness.tenantRequest(sites.primary, "$JS.API.CONSUMER.MSG.NEXT.mail.workers", "1")
            harness.tenantRequest(sites.primary, sites.primary.lastReplySubject, "+TERM boom")
        }
        harness.run(for: .seconds(2))
        #expect(harness.messageCount("A/mail") == 0 && harness.messageCount("A/dlq") == 2)
    }

    @Test(arguments: [false, true])
    func `a job that both queues have ends in the target, once`(isForced: Bool) throws {
        sites.passesOutlines = false
        terminateBoth()
        #expect(sites.count("mail") ?? 0 >= 2 && sites.count("dlq") == 2)
        if isForced { try sites.forcePromotion() } else { sites.promote() }
        #expect(sites.count("mail") == 0 && sites.count("dlq") == 2)
    }

    @Test func `a source keeps its jobs for as long as the target's standby is stuck`() throws {
        sites.stalled = "dlq"
        terminateBoth()
        harness.run(for: .seconds(90))
        #expect(sites.count("dlq") == 0)
        try sites.forcePromotion()
        #expect(sites.count("mail") == 0 && sites.count("dlq") == 2)
    }
}
