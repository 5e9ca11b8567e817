import Testing
import WiberBase
import WiberJetStream
import WiberMeta
import WiberShardContext

@testable import WiberCluster
@testable import WiberNode

@Suite("The error codes of admin commands")
struct CommandCodeTests {
    private func codes(of command: AdminCommand, _ harness: NodeHarness) -> [ErrorCode] {
        (0..<3).compactMap { node in
            guard case .failed(let code, _)? = harness.administer(at: node, command) else {
                return nil
            }
            return code
        }
    }

    @Test func `a refusal has the same code on every node`() {
        let harness = NodeHarness(NodeHarness.Options())
        #expect(harness.publish(node: 0, "news", "first") == 1)
        #expect(
            harness.run {
                harness.machines.allSatisfy { $0.core?.cluster.meta.state.level == .third }
            }
        )
        var rival = TopicConfiguration(name: "rival", replicas: 1)
        rival.subjects = ["news"]
        let cases: [(AdminCommand, ErrorCode)] = [
            (.deleteTopic(name: "nothing"), .noTopic),
            (.transfer(topic: "news", node: "n9"), .noNode),
            (.createTopic(TopicConfiguration(name: "news", replicas: 1)), .exists),
            (.createTopic(rival), .overlap),
            (.createTopic(TopicConfiguration(name: "wide", replicas: 5)), .placement),
            (.finishRestore(topic: "news"), .badState),
            (.remove(topic: "news", Sequence(9)), .noMessage),
        ]
        for (command, code) in cases {
            #expect(codes(of: command, harness) == [code, code, code], "\(command)")
        }
    }

    @Test func `a queue that needs an upgrade is not refused for its placement`() throws {
        var options = NodeHarness.Options()
        options.release = Release(name: "0.2", levels: LevelRange(.base, .second))
        let harness = NodeHarness(options)
        #expect(harness.publish(node: 0, "news", "first") == 1)
        let response = harness.response(to: try QueuePlan("mail").requests[0])
        #expect(response.contains("needs feature level 3") && !response.contains("placement"))
    }

    @Test func `a leader sends no code while a node of an earlier release may receive it`() {
        var options = NodeHarness.Options()
        options.release = Release(name: "0.2", levels: LevelRange(.base, .second))
        let harness = NodeHarness(options)
        #expect(harness.publish(node: 0, "news", "first") == 1)
        let found = codes(of: .remove(topic: "news", Sequence(9)), harness)
        #expect(found.map(\.rawValue).sorted() == ["BAD_STATE", "BAD_STATE", "NO_MESSAGE"])
    }
}
