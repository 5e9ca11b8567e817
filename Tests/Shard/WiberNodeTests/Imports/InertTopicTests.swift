import Testing
import WiberAuth
import WiberBackup
import WiberBase
import WiberCluster
import WiberJetStream
import WiberMeta
import WiberShardContext

@testable import WiberNode

@Suite("Inert topics do nothing")
struct InertTopicTests {
    private func tenants() -> NodeHarness {
        NodeHarness.tenants(nodes: 1) { $0["B"]?.jetStream?.all.diskBytes = 16 << 20 }
    }

    private func park(in harness: NodeHarness, _ change: (inout TopicConfiguration) -> Void) throws
    {
        var topic = ForgedTopic()
        topic.add()
        topic.add()
        topic.settings.startsParked = true
        change(&topic.settings)
        #expect(try harness.bringIn(topic, by: .restore) == "")
    }

    /// Closes or opens the global account, as its standby would.
    private func tell(_ state: AccountRole.State, to harness: NodeHarness) throws {
        var standby = AccountRole(site: 3)
        standby.state = state
        standby.ticket = 1
        standby.followed = try role(in: harness).identity
        let request = AdminCommand.jetStream(
            subject: "STANDBY.CLOSE",
            payload: AccountRole.table.encode(standby)
        )
        _ = harness.administer(request, in: AccountName.global.description)
        #expect(try role(in: harness).state == (state == .switching ? .closed : .primary))
    }

    private func role(in harness: NodeHarness) throws -> AccountRole {
        try #require(harness.machines[0].core).cluster.meta.state.role(of: .global)
    }

    /// Starts a cluster with the topic `s`, which has one delayed message.
    private func primary() -> NodeHarness {
        let harness = NodeHarness.mqtt(seed: 1)
        let admin = harness.connect(to: 0)
        harness.say(admin, "CONNECT {\"verbose\":false,\"headers\":true}\r\nSUB _INBOX.x 1")
        harness.tenantStream(admin, "s", #""subjects":["s.*"],"num_replicas":3"#)
        harness.tenantRequest(admin, "s.a", "x", header: "Wiber-Delay: 1h")
        #expect(harness.run { harness.messageCount("DELAYED_s") == 1 })
        return harness
    }

    private func recover(_ harness: NodeHarness) throws -> MetaState {
        try harness.recover(0)
        return try NodeSalvage(harness.machines[0].disk).catalog.state
    }

    @Test func `a parked topic applies its limits only once it is activated`() throws {
        let harness = tenants()
        try park(in: harness) { $0.retention.maxMessages = 1 }
        let client = harness.tenant("B")
        #expect(harness.tenantRequest(client, "t.a", "x").contains("503"))
        harness.run(for: .seconds(2))
        #expect(harness.messageCount("B/t") == 2)
        harness.tenantRequest(client, "$JS.API.STREAM.PROMOTE.t")
        #expect(harness.run { harness.messageCount("B/t") == 1 })
    }

    @Test(arguments: [false, true])
    func `a parked topic keeps its protections and its reservation`(isHeld: Bool) throws {
        let harness = tenants()
        try park(in: harness) {
            $0.retention.maxBytes = 10 << 20
            $0.keepFrom = isHeld ? 1 : nil
            $0.stream.deniesPurge = !isHeld
        }
        harness.tenantRequest(harness.tenant("B"), "$JS.API.STREAM.PURGE.t")
        harness.run(for: .seconds(1))
        #expect(harness.messageCount("B/t") == 2)
        var other = TopicConfiguration(name: "u", replicas: 1)
        other.retention.maxBytes = 10 << 20
        #expect(harness.administer(.createTopic(other), in: "B") != .done)
    }

    @Test func `a closed account refuses publishers and devices until it is open again`() throws {
        let harness = primary()
        let device = Device("d", harness).connect(to: 0)
        let idle = Device("idle", harness).connect(to: 1)
        try tell(.switching, to: harness)
        device.beginPublishing("s/a", "x", qos: 1)
        #expect(harness.run { device.isClosed && idle.isClosed })
        #expect(device.publishCodes.isEmpty)
        let client = harness.connect(to: 0)
        #expect(harness.say(client, "PUB s.a x").contains("Topic s is closed"))
        #expect(harness.say(client, "PUB new x").contains("takes no writes"))

        try tell(.cancelling, to: harness)
        device.drop()
        device.connect(to: 0)
        #expect(harness.run { harness.messageCount("s") == 1 })
    }

    @Test(arguments: [false, true])
    func `a recovery keeps delay queues, and opens no closed account`(isClosed: Bool) throws {
        let harness = primary()
        if isClosed { try tell(.switching, to: harness) }
        harness.run(for: .seconds(1))
        let state = try recover(harness)
        #expect(state.role(of: .global).state == (isClosed ? .closed : .primary))
        #expect(state.group(named: "DELAYED_s") != nil)
        #expect(state.allTopics.allSatisfy { $0.configuration.isFrozen == isClosed })
    }

    @Test func `a recovery keeps the topics of a standby, and stops it`() throws {
        let harness = tenants()
        let topic = ForgedTopic()
        harness.follow {
            NodeHarness.nameList(["t"])
        } export: {
            $0.isOutline ? topic.outline.encoded : nil
        }
        let state = try recover(harness)
        #expect(state.topics(of: .tenant("B")).map(\.configuration.isSupervised) == [true])
        #expect(state.role(of: .tenant("B")).state == .standby)
        #expect(state.supervisor(of: .tenant("B")) == nil)
    }

    @Test func `a recovery keeps the epoch of a primary, under a new identity`() throws {
        let harness = tenants()
        try harness.bringIn(ForgedTopic(), by: .standby)
        harness.run(for: .seconds(1))
        let old = try #require(harness.machines[0].core).meta.role(of: .tenant("B"))
        let new = try recover(harness).role(of: .tenant("B"))
        #expect(new.state == .primary)
        #expect(new.epoch == 1)
        #expect(new.family == old.family)
        #expect(new.identity != old.identity)
    }
}
