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

    /// A cluster that has taken its first message, and whose level has not risen yet.
    private func newCluster(nodes: Int) throws -> NodeLab {
        var options = NodeLab.Options()
        options.nodes = nodes
        options.release = .newest
        let lab = NodeLab(options)
        #expect(lab.publish(node: 0, "news", "first") == 1)
        try #require(lab.machines[0].core?.level == .base)
        return lab
    }

    @Test(arguments: [1, 3])
    func `a new cluster erases from its first moment on`(nodes: Int) throws {
        let lab = try newCluster(nodes: nodes)
        #expect(lab.administer(at: 0, .erase(topic: "news", Sequence(1))) == .done)
    }

    @Test(arguments: [1, 3])
    func `a new cluster makes a compressed topic from its first moment on`(nodes: Int) throws {
        let lab = try newCluster(nodes: nodes)
        var topic = TopicConfiguration(name: "small", replicas: nodes)
        topic.compression = .zstd
        #expect(lab.administer(at: 0, .createTopic(topic)) == .done)
    }
}
