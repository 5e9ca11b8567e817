import Testing
import WiberBase
import WiberConsumer
import WiberJetStream

@testable import WiberNode
@testable import WiberShardContext

@Suite("Waiting retries on whole nodes")
struct WaitingRetryTests {
    private static let policy = #","metadata":{"wiber.retry":"1h..2h"}"#

    @Test func `retries and their errors survive checkpoints and a loss of power`() throws {
        let fixture = StoredConsumers()
        let harness = fixture.harness
        fixture.create("work", Self.policy)
        harness.fill("news", rounds: 2)
        for subject in fixture.pull(8) {
            _ = fixture.request(subject, #"-NAK {"reason":"down"}"#, replies: 1)
        }
        let leader = try #require(harness.leader("news"))
        let wanted = harness.counter("consumer_checkpoints", leader) + 2
        for _ in 0..<200 where harness.counter("consumer_checkpoints", leader) < wanted {
            harness.fill("news", rounds: 5)
        }
        try #require(harness.counter("consumer_checkpoints", leader) >= wanted)
        fixture.restart()
        let progress = try #require(fixture.state(on: 0)?["work"]).progress
        #expect(progress.retryingCount == 8)
        #expect(progress.lastError(of: Sequence(18))?.text == "down")
        #expect(fixture.call("CONSUMER.INFO.news.work").contains(#""wiber_retrying":8"#))
        #expect(fixture.call("CONSUMER.MSG.RETRY.news.work.12").contains(#""success":true"#))
        #expect(fixture.pullSequences(2) == [12, 19])
    }

    @Test(arguments: [#""ack_policy":"all""#, #""ack_policy":"explicit","backoff":[1000000000]"#])
    func `a policy that cannot work is refused`(settings: String) {
        let json = #"{"stream_name":"S","config":{"durable_name":"C",\#(settings)\#(Self.policy)}}"#
        #expect(NodeHarness.stream().consumerAPI("CREATE.S.C", json).contains("Retry delays"))
    }

    @Test func `a backup has the retries`() throws {
        let fixture = StoredConsumers()
        fixture.create("work", Self.policy)
        fixture.harness.fill("news", rounds: 1)
        for subject in fixture.pull(2) { _ = fixture.request(subject, "-NAK", replies: 1) }
        fixture.harness.run(for: .seconds(1))
        let blocks = fixture.harness.backUp("news", at: 0)
        try fixture.harness.restore(blocks, as: "copy", at: 0)
        fixture.harness.run(for: .seconds(1))
        #expect(fixture.state(of: "copy", on: 0)?["work"]?.progress.retryingCount == 2)
    }
}
