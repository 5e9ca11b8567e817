import Testing
import WiberBase
import WiberClientProtocols

@testable import WiberNode

@Suite("Queued requests on one connection")
struct WaitingTests {
    @Test func `megabytes of requests behind a waiting HISTORY are answered`() {
        let harness = NodeHarness()
        #expect(harness.publish(node: 0, "news", "first") == 1)
        #expect(harness.run { harness.isSettled("news") })
        harness.isolate(0)
        let client = harness.connect(to: 0)
        let large = "PUB news " + String(repeating: "x", count: LineLimits.payloadLengthMax)
        harness.ask(
            client,
            ["PUB news lonely", "HISTORY news 1 1"] + Array(repeating: large, count: 6) + ["PING"]
        )
        #expect(harness.run { client.replies.count == 9 })
        #expect(client.replies.last?.hasPrefix("PONG") == true)
    }

    @Test func `a request after an overlong line is parsed correctly`() {
        let harness = NodeHarness(nodes: 1)
        #expect(harness.publish(node: 0, "news", "first") == 1)
        let client = harness.connect(to: 0)
        let most = LineLimits.lineLengthMax
        harness.send(
            client,
            Array("PUB news second\n".utf8) + Array(repeating: 0x78, count: most + 2)
        )
        harness.send(client, Array("PUB news no\nHISTORY news 1 9\n".utf8))
        #expect(harness.run { client.replies.count == 3 })
        let replies = client.replies
        #expect(replies.first?.hasPrefix("OK 2") == true)
        #expect(replies.dropFirst().first?.hasPrefix("ERR TOO_LONG") == true)
        #expect(replies.last?.contains("\"count\":2") == true)
    }
}
