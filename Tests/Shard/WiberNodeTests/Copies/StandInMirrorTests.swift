import Testing
import WiberBase

@Suite("Mirrors that answer for their origin")
struct StandInMirrorTests {
    private static let direct = #""mirror":{"name":"S"},"mirror_direct":true"#

    /// The stream `S` with one value, and its mirror `M` on three nodes.
    private func harness(replicas: Int = 1, mirror: String) -> NodeHarness {
        let harness = NodeHarness.stream(nodes: 3, replicas: replicas, #""allow_direct":true"#)
        harness.stream("M", mirror + #","num_replicas":3"#)
        harness.put([("a", "1")])
        #expect(harness.reaches("M", 1))
        return harness
    }

    @Test func `the mirror answers only while the origin is down`() throws {
        let harness = harness(mirror: Self.direct)
        let origin = try #require(harness.leader("S"))
        let reader = DirectClient(harness, on: (origin + 1) % 3)
        func answerer() -> String? {
            #expect(reader.get(tail: ".s.a") == "s1=1")
            return reader.client.replies.last { $0.hasPrefix("Nats-Stream: ") }
        }
        #expect(answerer() == "Nats-Stream: S")
        harness.kill(origin)
        harness.run(for: .seconds(5))
        #expect(answerer() == "Nats-Stream: M")
        harness.start(origin)
        harness.run(for: .seconds(5))
        #expect(answerer() == "Nats-Stream: S")
    }

    @Test(arguments: [
        (Self.direct, true), (#""mirror":{"name":"S"},"allow_direct":true"#, false),
        (#""mirror":{"name":"S","filter_subject":"s.a"},"mirror_direct":true"#, false),
    ])
    func `only a complete mirror that asks for it answers for a deleted origin`(
        mirror: String,
        answers: Bool
    ) {
        let harness = harness(replicas: 3, mirror: mirror)
        _ = harness.streams("DELETE.S")
        harness.run(for: .seconds(1))
        let reader = DirectClient(harness, on: 0)
        reader.send(tail: ".s.a")
        harness.run(for: .seconds(1))
        #expect(reader.take().contains("s1=1") == answers)
    }
}
