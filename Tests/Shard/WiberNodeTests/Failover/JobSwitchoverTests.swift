import Testing
import WiberBase
import WiberJetStream
import WiberReplica
import WiberShardContext

@testable import WiberNode

@Suite("The end of a job and its outcome reach a standby together")
struct JobSwitchoverTests {
    private static let pull = "$JS.API.CONSUMER.MSG.NEXT.mail.workers"

    private let sites = LaggingStandby()
    private var harness: NodeHarness { sites.harness }

    private func state(_ id: String) -> JobState? {
        let reply = harness.tenantRequest(
            sites.standby,
            "$JS.API.JOB.INFO.mail",
            #"{"id":"\#(id)"}"#
        )
        return (try? JobStatus.table.decode(Array(reply.utf8)))?.state
    }

    /// Switches over, and sends a line from `client` at each event while the metadata changes.
    private func switchOver(sending lines: [String], from client: TestClient) throws {
        let core = try #require(harness.machines[0].core)
        let request = RoleRequest.table.encode(RoleRequest(.switchOver))
        let head = "PUB $JS.API.STANDBY.CHANGE _INBOX.x \(request.count)\r\n"
        harness.send(sites.standby, Array(head.utf8) + request + [13, 10])
        var rest = lines[...]
        var changeCount = 0
        var applied = core.groups.meta.applied
        _ = harness.run {
            if applied < core.groups.meta.applied { changeCount += 1 }
            applied = core.groups.meta.applied
            // The first change is that of the standby's role.
            if changeCount == 1, applied < core.groups.meta.lastEntry.index,
                let line = rest.popFirst()
            {
                harness.receive(0, client.connection, Array(line.utf8))
            }
            return sites.count("$STANDBY") == nil
        }
        #expect(!rest.isEmpty && rest.count < lines.count)
        harness.run(for: .seconds(5))
    }

    @Test func `a job that is acknowledged while its queue is closed is done, or still runs`()
        throws
    {
        try sites.addQueue(["ack_wait": "10m"])
        let ids = (1...200).map { "job\($0)" }
        var acks: [String] = []
        for id in ids {
            sites.publish("mail.x", header: "Nats-Msg-Id: \(id)")
            harness.tenantRequest(sites.primary, Self.pull, "1")
            acks.append("PUB \(sites.primary.lastReplySubject) 4\r\n+ACK\r\n")
        }
        sites.follow()
        try switchOver(sending: acks, from: sites.primary)
        #expect(Set(ids.map(state)) == [.done, .running])
    }

    @Test func `the acknowledgement of a delayed job names its queue while that is closed`() throws
    {
        try sites.addQueue()
        sites.follow()
        let block = "NATS/1.0\r\nWiber-Delay: 1h\r\n\r\n"
        let line = "HPUB mail.x _INBOX.x \(block.utf8.count) \(block.utf8.count)\r\n\(block)\r\n"
        let count = sites.primary.replies.count
        try switchOver(sending: Array(repeating: line, count: 500), from: sites.primary)
        let stored = sites.primary.replies[count...].filter {
            $0.contains(#""seq":"#) && !$0.contains("error")
        }
        #expect(!stored.isEmpty && stored.allSatisfy { $0.contains(#""stream":"mail""#) })
    }

    @Test(arguments: ["Nats-Msg-Id: one", "Wiber-Unique-Id: one", "Kind: plain"], [false, true])
    func `the list and the status agree on a dead job whose removal has not arrived`(
        header: String,
        isRetried: Bool
    ) throws {
        let id = header.hasSuffix("one") ? "one" : "@1"
        try sites.addQueue()
        sites.publish("mail.x", header: header)
        harness.tenantRequest(sites.primary, Self.pull, "1")
        harness.tenantRequest(sites.primary, sites.primary.lastReplySubject, "+TERM")
        sites.follow()
        sites.passesOutlines = false
        sites.stalled = "mail"
        for verb in isRetried ? ["RETRY", "CANCEL"] : ["CANCEL"] {
            let subject = "$JS.API.JOB.\(verb).mail"
            let reply = harness.tenantRequest(sites.primary, subject, #"{"id":"\#(id)"}"#)
            #expect(!reply.contains("err_code"))
        }
        sites.stalled = ""
        harness.run(for: .seconds(30))
        try sites.forcePromotion()
        #expect(sites.queue?.jobs.dead == 1 && state(id) == .dead)
    }
}
