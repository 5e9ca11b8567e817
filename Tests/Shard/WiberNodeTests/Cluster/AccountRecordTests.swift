import Testing
import WiberBase
import WiberMeta

@testable import WiberNode
@testable import WiberShardContext

@Suite("Account JWTs in the meta log")
struct AccountRecordTests {
    @Test func `the newest JWT survives the recovery from a lost majority`() throws {
        let harness = NodeHarness.news { _ in }
        let records = [7, 6].map { AccountRecord(name: .system, issuedAt: $0, token: "jwt") }
        for record in records {
            harness.handle(0, .tokens(.store(1 << 40 + record.issuedAt, record)))
            harness.run(for: .seconds(1))
        }
        try harness.recover(0)
        let recovered = try NodeSalvage(harness.machines[0].disk).catalog.state.accounts.all
        #expect(recovered == [records[0]])
    }
}
