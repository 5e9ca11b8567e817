import Testing
import WiberBase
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
        #expect(harness.run { harness.isSettled("news") })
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
}
