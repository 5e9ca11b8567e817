import Testing
import WiberBase

@testable import WiberNode
@testable import WiberReplica

@Suite("Copies of volatile consumers")
struct VolatileConsumerTests {
    private func moveLeadership(to node: Int, _ harness: NodeHarness) throws {
        guard !harness.leads("S", node) else { return }
        let placement = #"{"placement":{"preferred":"\#(harness.machines[node].name)"}}"#
        _ = harness.streams("LEADER.STEPDOWN.S", placement, at: node)
        try #require(harness.run { harness.leads("S", node) })
    }

    @Test func `a restarted replica keeps the copies that arrive before it knows the topic`() throws
    {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        let found = harness.machines.firstIndex { $0.core?.groups.meta.isLeader == true }
        let metaLeader = try #require(found)
        let (leader, restarted) = ((metaLeader + 1) % 3, (metaLeader + 2) % 3)
        try moveLeadership(to: leader, harness)
        let client = harness.natsClient(leader)
        let config = #"{"deliver_subject":"out","ack_policy":"none","idle_heartbeat":60000000000}"#
        let body = #"{"stream_name":"S","config":\#(config)}"#
        let request = "PUB $JS.API.CONSUMER.CREATE.S ack.\(client.name) \(body.utf8.count)"
        harness.send(client, Array("SUB out 2\r\n\(request)\r\n\(body)\r\n".utf8))
        try #require(harness.run { !client.messages.isEmpty })

        harness.kill(restarted)
        harness.cut(metaLeader, restarted)
        harness.start(restarted)
        harness.run(for: .seconds(2))
        let knowsTopic = harness.applied("S", restarted) != nil
        try #require(!knowsTopic)
        harness.heal()
        try #require(
            harness.run { harness.applied("S", restarted) != nil && harness.isSettled("S") }
        )

        try moveLeadership(to: restarted, harness)
        // The consumer sequence has jumped by 2^32, so an ordered client recreates its consumer.
        harness.run(for: .seconds(1))
        let lines = client.replies
        #expect(lines.contains("Nats-Last-Consumer: 4294967296"))
    }
}
