import Testing
import WiberBackup
import WiberBase
import WiberJetStream
import WiberShardContext

@Suite("The link between a standby and its primary")
struct StandbyLinkTests {
    private static let second: UInt64 = 1_000_000_000

    private func idle(nodes: Int) -> StandbyLink {
        let link = StandbyLink(nodes: nodes, topics: ["a", "b", "c"])
        link.run(seconds: 20)
        link.exports = []
        return link
    }

    @Test(arguments: [1, 3])
    func `only a topic that changes costs requests`(nodes: Int) throws {
        let link = idle(nodes: nodes)
        link.run(seconds: 6)
        #expect(link.exports == [])
        #expect(try link.status().lag ?? .max < Self.second)
        var changed: Set<String> = []
        for topic in ["a", "b", "c"] {
            link.publish(to: topic)
            changed.insert(topic)
            link.run(seconds: 1)
            #expect(link.standby.messageCount("B/\(topic)") == 1)
            #expect(Set(link.exports) == changed)
        }
    }

    @Test func `an idle standby notices settings, deletions and its own end`() {
        let link = idle(nodes: 1)
        let owner = link.primary.tenant("B")
        link.primary.tenantRequest(
            owner,
            "$JS.API.STREAM.UPDATE.a",
            #"{"name":"a","description":"new"}"#
        )
        link.run(seconds: 1)
        #expect(Set(link.exports) == ["a"])
        link.primary.tenantRequest(owner, "$JS.API.STREAM.DELETE.b")
        link.run(seconds: 2)
        #expect(link.standby.messageCount("B/b") == nil)
        link.standby.tenantRequest(link.standby.tenant("B"), "$JS.API.STREAM.DELETE.$STANDBY")
        link.publish(to: "c")
        link.run(seconds: 2)
        #expect(link.standby.messageCount("B/c") == 1)
    }

    @Test func `a replica that has missed a message does not vouch for its topic`() throws {
        let link = idle(nodes: 3)
        // For one of the two, the first node still reaches the meta leader.
        for leader in [1, 2] {
            guard
                let topic = ["a", "b", "c"].first(where: {
                    link.primary.leader("B/\($0)") == leader
                })
            else { continue }
            let before = link.standby.messageCount("B/\(topic)")
            link.primary.cut(0, leader)
            link.publish(to: topic, at: leader)
            link.run(seconds: 3)
            let lag = try link.status().lag ?? .max
            #expect(link.standby.messageCount("B/\(topic)") != before || lag > 2 * Self.second)
            link.primary.heal()
            link.run(seconds: 5)
        }
    }

    @Test func `a message that takes 20 seconds crosses the link once`() throws {
        let link = idle(nodes: 1)
        let before = link.carriedBytes
        link.rate = 2_000
        link.publish(to: "a", bytes: 40_000)
        for _ in 0..<12 {
            link.run(seconds: 2)
            #expect(try link.status().primary == .answers)
        }
        #expect(link.standby.messageCount("B/a") == 1 && link.carriedBytes - before < 60_000)
    }

    @Test func `a lost request is repeated, and a silent primary is reported`() throws {
        let link = StandbyLink(nodes: 1, topics: [])
        link.listsToLose = 1
        link.run(seconds: 16)
        #expect(try link.status().lag ?? .max < 2 * Self.second)
        link.rate = 0
        link.run(seconds: 12)
        #expect(try link.status().primary == .silent)
    }

    @Test func `a part ends with the log entry that reaches its size`() throws {
        let harness = NodeHarness.tenants(nodes: 1)
        let client = harness.tenant("B")
        harness.tenantStream(client, "a", #""allow_atomic":true"#)
        let batch = "Nats-Batch-Id: b\r\nNats-Batch-Sequence: "
        harness.tenantRequest(client, "a", "x", header: batch + "1")
        harness.tenantRequest(client, "a", "x", header: batch + "2\r\nNats-Batch-Commit: 1")
        harness.tenantRequest(client, "a", "x")
        let command = AdminCommand.jetStream(
            subject: "STREAM.EXPORT.a",
            payload: Array(#"{"from":1,"size":1}"#.utf8)
        )
        guard case .message(let bytes)? = harness.administer(command, in: "B") else {
            Issue.record("The request has no response.")
            return
        }
        #expect(try BackupPart(bytes).end == Sequence(3))
    }
}
