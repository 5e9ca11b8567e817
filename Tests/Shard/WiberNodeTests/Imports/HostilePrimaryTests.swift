import Testing
import WiberAuth
import WiberBackup
import WiberBase
import WiberShardContext

@testable import WiberNode

@Suite("A standby does not trust its primary")
struct HostilePrimaryTests {
    private let harness = NodeHarness.tenants(nodes: 1) {
        $0["B"]?.jetStream?.all.diskBytes = 16 << 20
        $0["B"]?.jetStream?.all.topics = 4
    }

    private var memory: UInt64 {
        harness.machines[0].core?.metric("wiber_standby_memory_bytes") ?? 0
    }

    @Test func `a standby needs a remote of its own account`() {
        harness.handle(0, .remote(.reloaded([RemoteRoute(name: "p")])))
        let response = harness.tenantRequest(
            harness.tenant("B"),
            "$JS.API.STREAM.CREATE.$STANDBY",
            NodeHarness.standbySettings
        )
        #expect(response.contains("has no remote 'p'"))
    }

    @Test func `a standby whose remote is removed does not ask its account's clients`() {
        harness.follow { NodeHarness.nameList([]) }
        let client = harness.tenant("B", subscribing: "$JS.p.API.>")
        harness.handle(0, .remote(.reloaded([])))
        harness.run(for: .seconds(3))
        #expect(client.deliveries.isEmpty)
        #expect(
            harness.tenantRequest(client, "$JS.API.STREAM.INFO.$STANDBY").contains("not configured")
        )
    }

    @Test(arguments: [
        (1, 600_000, "too long"), (1, 300, "invalid name"), (500, 1, "more than 1028 topics"),
    ])
    func `an endless list is refused with its reason`(count: Int, length: Int, reason: String) {
        let names = (0..<count).map { "\($0)" + String(repeating: "x", count: length) }
        let page = NodeHarness.nameList(names, hasMore: true)
        #expect(harness.follow { page }.contains(reason))
    }

    @Test func `an endless outline ends at the account's limit, and its memory is freed`() {
        var page = ForgedTopic().outline
        page.consumers = .init(end: "more", records: Array(repeating: 0, count: 700_000))
        let encoded = page.encoded
        var most: UInt64 = 0
        let status = harness.follow {
            NodeHarness.nameList(["t"])
        } export: { _ in
            most = max(most, memory)
            return encoded
        }
        #expect(status.contains("more memory than this account may use"))
        #expect((30 << 20..<35 << 20).contains(most))
        harness.tenantRequest(harness.tenant("B"), "$JS.API.STREAM.DELETE.$STANDBY")
        harness.run(for: .seconds(2))
        #expect(memory == 0)
    }
}
