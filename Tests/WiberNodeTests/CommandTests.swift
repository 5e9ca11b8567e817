import Testing
import WiberBase
import WiberTopic

@testable import WiberNode

@Suite("Commands are not answered from what is out of date")
struct CommandTests {
    @Test(arguments: [
        AdminCommand.keep(topic: "news", newest: 1),
        .purgeSubject(topic: "news", subject: "news", before: nil, keep: 1),
        .remove(topic: "news", Sequence(2)),
    ])
    func `a leader that is cut off does not say that nothing is there to remove`(
        command: AdminCommand
    ) throws {
        let lab = NodeLab(NodeLab.Options())
        #expect(lab.publish(node: 0, "news", "first") == 1)
        lab.run(for: .seconds(2))
        let leader = try #require(lab.leader("news"))
        lab.isolate(leader)
        #expect(lab.administer(at: leader, command) == .late(ShardCore.commandUnknown))
    }
}
