import TestDisk
import Testing
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("A queue keeps the bytes of moved jobs until its standby has them")
struct DepartureHoldTests {
    private let sites: LaggingStandby
    private var harness: NodeHarness { sites.harness }

    /// Lets a job that the standby has in `mail` pass through `dlq`, whose standby is stuck.
    init() throws {
        var options = NodeHarness.Options()
        options.nodes = 1
        options.cleanup.reclaimBytesMin = 4 << 10
        options.cleanup.restTime = .milliseconds(500)
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        harness.reloadTenants { _ in }
        sites = LaggingStandby(harness)
        let settings = ["ids": "uuid", "dedup_window": "1s"]
        try sites.addQueue("parked", settings)
        try sites.addQueue("dlq", settings.merging(["dead_queue": "parked"]) { $1 })
        try sites.addQueue("mail", settings.merging(["dead_queue": "dlq"]) { $1 })
        sites.publish("mail.x", String(repeating: "x", count: 20_000))
        sites.follow()
        sites.passesOutlines = false
        sites.stalled = "dlq"
        for queue in ["mail", "dlq"] {
            harness.tenantRequest(sites.primary, "$JS.API.CONSUMER.MSG.NEXT.\(queue).workers", "1")
            harness.tenantRequest(sites.primary, sites.primary.lastReplySubject, "+TERM")
            harness.run(for: .seconds(1))
        }
        #expect(harness.messageCount("A/dlq") == 0 && harness.messageCount("A/parked") == 1)
    }

    private var hasBytes: Bool {
        harness.segments("A_dlq", 0).reduce(0) { $0 + harness.machines[0].disk.bytes($1).count }
            > 20_000
    }

    private func metric(_ name: String) -> UInt64? {
        harness.machines[0].core?.metric("wiber_job_" + name)
    }

    @Test func `the standby of the queue in between gets the job, which is then freed`() {
        harness.run(for: .seconds(90))
        #expect(hasBytes && metric("moves_held") == 1)
        sites.stalled = ""
        harness.run(for: .seconds(60))
        #expect(sites.count("dlq") == 1)
        #expect(!hasBytes && metric("moves_held") == 0 && metric("move_holds_ended_total") == 0)
    }

    @Test func `the hold outlasts a restart`() {
        harness.cutPower(0)
        harness.start(0)
        #expect(harness.becomesReady(0))
        harness.run(for: .seconds(90))
        #expect(hasBytes)
    }

    @Test(arguments: [false, true])
    func `the end of the hold is reported`(isSpaceShort: Bool) {
        harness.run(for: .seconds(30))
        if isSpaceShort { harness.handle(0, .diskSpace(free: 128 << 20, of: 100 << 30)) }
        harness.run(for: .seconds(isSpaceShort ? 60 : 16 * 60))
        #expect(!hasBytes && metric("move_holds_ended_total") == 1)
        #expect(harness.logLines.contains { $0.contains("no longer kept for the standby") })
    }
}
