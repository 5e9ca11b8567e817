import Testing
import WiberBase
import WiberTopic

@testable import WiberCluster
@testable import WiberNode
@testable import WiberShardContext

@Suite("Admin commands on a stale leader")
struct CommandTests {
    @Test(arguments: [
        AdminCommand.keep(topic: "news", newest: 1),
        .purgeSubject(topic: "news", subject: "news", before: nil, keep: 1),
        .remove(topic: "news", Sequence(2)),
    ])
    func `a partitioned leader does not report that there is nothing to remove`(
        command: AdminCommand
    ) throws {
        let harness = NodeHarness(NodeHarness.Options())
        #expect(harness.publish(node: 0, "news", "first") == 1)
        harness.run(for: .seconds(2))
        let leader = try #require(harness.leader("news"))
        harness.isolate(leader)
        #expect(
            harness.administer(at: leader, command)
                == .failed(.unknown, CommandRouter.commandUnknown)
        )
    }
}
