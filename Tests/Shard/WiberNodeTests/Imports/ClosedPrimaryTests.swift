import Testing
import WiberAuth
import WiberBase
import WiberJetStream
import WiberMeta
import WiberTopic

@testable import WiberBroker
@testable import WiberNode
@testable import WiberReplica

@Suite("A standby closes its primary")
struct ClosedPrimaryTests {
    private static let close = "$JS.API.STANDBY.CLOSE"

    /// A cluster in which account `B` has the topic `S` with one message.
    private func primary(nodes: Int) -> NodeHarness {
        let harness = NodeHarness.tenants(nodes: nodes)
        harness.tenantStream(
            harness.tenant("B"),
            "S",
            #""subjects":["S"],"num_replicas":\#(nodes)"#
        )
        #expect(publish(harness) == 1)
        return harness
    }

    private func publish(_ harness: NodeHarness) -> UInt64 {
        harness.tenantRequest(harness.tenant("B"), "S", "x").number(of: "seq") ?? 0
    }

    private func role(_ harness: NodeHarness) -> AccountRole? {
        harness.machines[0].core?.meta.role(of: .tenant("B"))
    }

    /// Presents the role of a standby, by default as a user that has the grant.
    @discardableResult
    private func tell(
        _ harness: NodeHarness,
        _ state: AccountRole.State,
        as user: String? = nil
    ) -> String {
        if user == nil {
            harness.reloadTenants(permissions: Permissions(publish: .allowing([Self.close]))) { _ in
            }
        }
        var standby = AccountRole(site: 7)
        standby.state = state
        standby.followed = role(harness)?.identity ?? 0
        standby.ticket = 1
        let json = String(decoding: AccountRole.table.encode(standby), as: UTF8.self)
        return harness.tenantRequest(harness.tenant(user ?? "bob"), Self.close, json)
    }

    private func finalOutline(_ harness: NodeHarness) -> String {
        harness.tenantRequest(
            harness.tenant("B"),
            "$JS.API.STREAM.EXPORT.S",
            #"{"outline":true,"frozen_since":1}"#
        )
    }

    private func fences(_ harness: NodeHarness) -> [Bool] {
        harness.machines.compactMap(\.core).compactMap { core in
            core.groups.slotOfName[TopicName(qualified: "B/S")].map {
                core.groups[$0].topic.tail.isFenced
            }
        }
    }

    @Test(arguments: [
        (close, true), (">", false), ("$JS.API.>", false), ("$JS.API.STANDBY.*", false),
    ])
    func `closing needs a permission of its own`(rule: String, isGranted: Bool) {
        let harness = primary(nodes: 1)
        harness.reloadTenants(
            permissions: Permissions(publish: .allowing([rule, "$JS.API.STREAM.NAMES"]))
        ) { _ in }
        let names = harness.tenantRequest(
            harness.tenant("bob"),
            "$JS.API.STREAM.NAMES",
            #"{"wiber_hidden":true}"#
        )
        #expect(names.contains(#""wiber_may_close":\#(isGranted)"#))
        tell(harness, .switching, as: "bob")
        #expect(role(harness)?.state == (isGranted ? .closed : .primary))
        #expect(publish(harness) == (isGranted ? 0 : 2))
    }

    @Test func `a deny rule, a reader and another account cannot close`() {
        let harness = primary(nodes: 1)
        for permissions in [
            Permissions(publish: .allowing([Self.close], denying: "$JS.>")), .readOnly,
        ] {
            harness.reloadTenants(permissions: permissions) { _ in }
            tell(harness, .switching, as: "bob")
        }
        tell(harness, .switching, as: "A")
        #expect(harness.machines[0].core?.meta.roles.isEmpty == true && publish(harness) == 2)
    }

    @Test func `an open topic has no final outline`() {
        let harness = primary(nodes: 1)
        #expect(!finalOutline(harness).contains("WBK1") && fences(harness) == [false])
    }

    @Test func `the fence survives a restart, and is lifted when the account opens`() {
        let harness = primary(nodes: 3)
        tell(harness, .switching)
        #expect(finalOutline(harness).contains("WBK1") && fences(harness) == [true, true, true])
        for node in 0..<3 { harness.kill(node) }
        for node in 0..<3 { harness.start(node) }
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        harness.reloadTenants { _ in }
        #expect(harness.run { harness.isSettled("B/S") })
        #expect(fences(harness) == [true, true, true] && publish(harness) == 0)
        let purge = harness.tenantRequest(harness.tenant("B"), "$JS.API.STREAM.PURGE.S")
        #expect(purge.contains("error") && harness.messageCount("B/S") == 1)

        tell(harness, .cancelling)
        #expect(harness.run { fences(harness) == [false, false, false] })
        #expect(publish(harness) == 2)
    }

    @Test func `a leader behind a fence stores nothing until its metadata is confirmed`() throws {
        let harness = NodeHarness.tenants()
        harness.tenantStream(harness.tenant("B"), "S", #""subjects":["S"],"num_replicas":1"#)
        let node = try #require(harness.leader("B/S"))
        let core = try #require(harness.machines[node].core)
        let slot = try #require(core.groups.slotOfName[TopicName(qualified: "B/S")])
        let client = harness.tenant("B", at: node)
        harness.isolate(node)
        harness.run(for: .seconds(3))
        #expect(harness.tenantRequest(client, "S", "before").number(of: "seq") == 1)

        // This is the state of a leader that has the topic's log, but has missed the closing.
        _ = core.broker.logFences.settle(slot)
        harness.tenantRequest(client, "S", "fenced")
        harness.run(for: .seconds(10))
        #expect(core.groups[slot].awaitsReopening)
        #expect(harness.messages("B/S", node).map(\.text) == ["before"])

        harness.heal()
        #expect(harness.run { !core.groups[slot].awaitsReopening })
        harness.tenantRequest(client, "S", "after")
        #expect(harness.messages("B/S", node).last?.text == "after")
    }

    @Test func `the role of a primary comes with its number of topics`() {
        let harness = primary(nodes: 1)
        let report = harness.tenantRequest(harness.tenant("B"), "$JS.API.STANDBY.INFO")
        #expect(report.number(of: "topics") == 1)
    }
}
