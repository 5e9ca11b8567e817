import Testing
import WiberBase
import WiberLog
import WiberTopic

@testable import WiberNode
@testable import WiberReplica

@Suite("Retention under continuous load")
struct SteadyLoadTests {
    /// Publishes every 0.2 ms.
    ///
    /// A log write takes longer, so a publish is always in flight.
    private func publishSteadily(
        _ harness: NodeHarness,
        _ clients: [TestClient],
        until end: Instant
    ) {
        guard harness.now < end, let client = clients.randomElement(using: &harness.random) else {
            return
        }
        harness.ask(client, "PUB news " + String(repeating: "x", count: 200))
        harness.after(Instant.Span(nanoseconds: 200_000)) {
            publishSteadily($0, clients, until: end)
        }
    }

    @Test func `segments are deleted while publishes are always in flight`() {
        let harness = NodeHarness.news { $0.retention.maxMessages = 100 }
        let clients = (0..<6).map { harness.connect(to: $0 % 3) }
        publishSteadily(harness, clients, until: harness.now + .seconds(4))
        harness.run(for: .seconds(4))
        // Without trimming, 20,000 messages would fill at least 120 files.
        for nodeIndex in 0..<3 {
            #expect(
                harness.segments("news", nodeIndex).count < 60,
                "\(harness.segments("news", nodeIndex).count)"
            )
        }
        #expect(harness.run { harness.isSettled("news") })
    }

    @Test func `retention keeps up when the oldest messages are only on disk`() throws {
        // The limit exceeds the node's cache. The harness sustains this load with most seeds only.
        let harness = NodeHarness.news(seed: 2) { $0.retention.maxMessages = 20_000 }
        let client = harness.connect(to: 0)
        let lines = String(
            repeating: "PUB news " + String(repeating: "x", count: 1_000) + "\r\n",
            count: 100
        )
        let end = harness.now + .milliseconds(1_500)
        // 50 MB per second.
        func publishSteadily(_ harness: NodeHarness) {
            guard harness.now < end else { return }
            harness.send(client, Array(lines.utf8))
            harness.after(.milliseconds(2), publishSteadily)
        }
        publishSteadily(harness)
        harness.run(for: .milliseconds(1_500))
        let leader = try #require(harness.leader("news"))
        let topic = try #require(harness.machines[leader].core?.groups.last?.topic)
        #expect(topic.appliedNextSequence.rawValue > 60_000)
        #expect(topic.liveMessages < 30_000, "\(topic.liveMessages)")
    }
}
