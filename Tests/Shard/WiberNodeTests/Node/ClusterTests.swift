import Testing
import WiberBase

@testable import WiberNode

@Suite("Basic cluster operation")
struct ClusterTests {
    @Test(arguments: [1, 3])
    func `a publish to any node is acknowledged and in HISTORY on every node`(nodes: Int) {
        let harness = NodeHarness(nodes: nodes)
        for nodeIndex in 0..<nodes {
            #expect(
                harness.publish(node: nodeIndex, "news", "from-\(nodeIndex)")
                    == UInt64(nodeIndex + 1)
            )
        }
        for nodeIndex in 0..<nodes {
            let history = harness.ask(node: nodeIndex, "HISTORY news 1").first ?? ""
            for other in 0..<nodes { #expect(history.contains("\"from-\(other)\"")) }
        }
    }

    @Test(arguments: 0..<3)
    func `pipelined replies come in the order of the requests`(node: Int) {
        let harness = NodeHarness()
        let client = harness.connect(to: node)
        var requests: [String] = []
        for number in 1...50 {
            requests += ["PUB one \(number)", "PING", "PUB two \(number)", "NONSENSE"]
        }
        harness.ask(client, requests)
        let replies = harness.answers(client)
        #expect(replies.count == 200)
        var ones: [UInt64] = []
        for (position, reply) in replies.enumerated() {
            switch position % 4 {
            case 0, 2: Reply(reply).sequence.map { ones.append($0) }
            case 1: #expect(reply.hasPrefix("PONG"))
            default: #expect(reply.hasPrefix("ERR "))
            }
        }
        #expect(ones == (1...50).flatMap { [UInt64($0), UInt64($0)] })
    }

    @Test func `concurrent publishes on all nodes create a new topic only once`() {
        let harness = NodeHarness()
        let clients = (0..<3).map { harness.connect(to: $0) }
        for client in clients { harness.ask(client, "PUB fresh hello", "SUB other", "PUB other x") }
        for client in clients {
            #expect(harness.answers(client).allSatisfy { $0.hasPrefix("OK ") })
        }
        #expect(harness.run { harness.isSettled("fresh") && harness.isSettled("other") })
        let messages = harness.messages("fresh", 0)
        #expect(messages.map(\.sequence) == [1, 2, 3])
        #expect((1..<3).allSatisfy { harness.messages("fresh", $0) == messages })
        #expect(harness.run { clients.allSatisfy { $0.messages.count >= 1 } })
    }

    @Test func `a subscriber on any node gets the first message of a new topic`() {
        let harness = NodeHarness(nodes: 5)
        let readers = (0..<5).map { harness.connect(to: $0) }
        for reader in readers { harness.ask(reader, "SUB fresh") }
        for reader in readers { #expect(harness.answers(reader).first?.hasPrefix("OK ") == true) }
        #expect(harness.publish(node: 0, "fresh", "hello") == 1)
        #expect(harness.run { readers.allSatisfy { $0.messages.count == 1 } })
    }

    @Test func `SUB from a sequence sees every message once, in order, also from disk`() {
        let harness = NodeHarness()
        let texts = (1...600).map { "\($0)-" + String(repeating: "x", count: 100) }
        let writer = harness.connect(to: 0)
        for batch in stride(from: 0, to: 300, by: 50) {
            harness.ask(writer, texts[batch..<batch + 50].map { "PUB cold \($0)" })
            #expect(harness.answers(writer).count == batch + 50)
        }
        let readers = (0..<3).map { harness.connect(to: $0) }
        for (nodeIndex, reader) in readers.enumerated() {
            harness.ask(reader, "SUB cold \(nodeIndex * 10 + 1)")
        }
        for batch in stride(from: 300, to: 600, by: 50) {
            harness.ask(writer, texts[batch..<batch + 50].map { "PUB cold \($0)" })
            #expect(harness.answers(writer).count == batch + 50)
        }
        for (nodeIndex, reader) in readers.enumerated() {
            let count = 600 - nodeIndex * 10
            #expect(harness.run { reader.messages.count >= count })
            let seen = reader.messages.map { $0.split(separator: " ") }
            #expect(seen.map { String($0[2]) } == ((nodeIndex * 10 + 1)...600).map { "\($0)" })
            #expect(seen.map { String($0[4]) } == Array(texts[(nodeIndex * 10)...]))
        }
        #expect((0..<3).allSatisfy { harness.isCold("cold", $0) })
    }

    @Test func `the same seed gives the same trace`() {
        func trace(_ seed: UInt64) -> UInt64 {
            let harness = NodeHarness(nodes: 3, seed: seed)
            for nodeIndex in 0..<3 { _ = harness.publish(node: nodeIndex, "news", "\(nodeIndex)") }
            harness.kill(0)
            harness.run(for: .seconds(2))
            harness.start(0)
            harness.run(for: .seconds(2))
            return harness.trace
        }
        #expect(trace(5) == trace(5))
        #expect(trace(5) != trace(6))
    }

    @Test func `an idle cluster takes few turns`() {
        let harness = NodeHarness()
        #expect(harness.publish(node: 0, "news", "x") == 1)
        harness.run(for: .seconds(5))
        let before = harness.turns
        harness.run(for: .seconds(10))
        #expect(harness.turns - before < 6_000)
    }
}
