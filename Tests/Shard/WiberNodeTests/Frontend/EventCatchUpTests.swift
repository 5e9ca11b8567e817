import Testing
import WiberBase
import WiberShardContext

@testable import WiberNode

@Suite("An event stream that is behind")
struct EventCatchUpTests {
    @Test func `it goes on as soon as its socket has space again`() {
        var options = NodeHarness.Options()
        (options.nodes, options.app) = (1, AppSettings())
        options.topics = [TopicConfiguration(name: "news", replicas: 1)]
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        let reader = harness.http("GET /v1/topics/news/events")
        harness.run(for: .milliseconds(100))
        func eventCount() -> Int { reader.rawInput?.count { $0 == UInt8(ascii: "~") } ?? 0 }
        for round in 0..<4 {
            harness.handle(0, .writable(reader.connection, false))
            _ = harness.ask(node: 0, "PUB news ~", "PUB news ~")
            harness.run(for: .milliseconds(105))
            #expect(eventCount() == 2 * round)
            harness.handle(0, .writable(reader.connection, true))
            #expect(harness.run(within: .milliseconds(5)) { eventCount() == 2 * round + 2 })
        }
    }
}
