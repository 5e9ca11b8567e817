import Testing
import WiberBase
import WiberShardContext

@testable import WiberFrontend
@testable import WiberNode

@Suite("Output that waits for the I/O threads")
struct OutputInTransitTests {
    private static let limit = 400_000
    private static let payload = String(repeating: "x", count: 10_000)
    private let harness: NodeHarness

    init() {
        var options = NodeHarness.Options()
        (options.nodes, options.app) = (1, AppSettings())
        options.topics = [TopicConfiguration(name: "news", replicas: 1)]
        options.limits.clients.memoryBytes = Self.limit
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        self.harness = harness
    }

    private var used: Int { harness.machines[0].core?.frontend.sessions.clientMemory.used ?? -1 }

    private func client(_ text: String) -> TestClient {
        if text.hasPrefix("GET") { return harness.http(text) }
        let client = harness.connect(to: 0)
        client.rawInput = []
        harness.send(client, Array((text + "\r\n").utf8))
        return client
    }

    private func publishWhileThreadsAreBehind() {
        harness.run(for: .seconds(1))
        harness.handle(0, .outputInTransit(bytes: Self.limit))
        _ = client("CONNECT {}\r\nPUB news 10000\r\n" + Self.payload)
        harness.run(for: .milliseconds(100))
    }

    private func expectToWaitForThreads(_ readers: [TestClient]) {
        func servedCount() -> Int { readers.count { $0.rawInput?.count ?? 0 > 10_000 } }
        let turns = harness.turns
        harness.run(for: .milliseconds(100))
        #expect(servedCount() == 0)
        #expect(harness.turns - turns < 500)
        harness.handle(0, .outputInTransit(bytes: 0))
        #expect(harness.run(within: .seconds(1)) { servedCount() == readers.count })
        #expect(!readers.contains { $0.isClosed })
    }

    @Test func `it counts in the budget, and disconnects no client`() {
        let idle = client("CONNECT {}\r\nSUB other 1")
        harness.run(for: .milliseconds(100))
        let before = used
        harness.handle(0, .outputInTransit(bytes: 30_000))
        #expect(used == before + 30_000)
        harness.handle(0, .outputInTransit(bytes: 10 * Self.limit))
        harness.run(for: .milliseconds(100))
        #expect(!idle.isClosed)
    }

    @Test(arguments: ["GET /v1/topics/news/events", "SUB news"])
    func `readers of a topic wait without using memory`(request: String) {
        let readers = (0..<50).map { _ in client(request) }
        publishWhileThreadsAreBehind()
        expectToWaitForThreads(readers)
    }

    @Test func `messages for subscribers stay in the shard, where they count`() {
        let readers = (0..<10).map { _ in client("CONNECT {}\r\nSUB news 1") }
        publishWhileThreadsAreBehind()
        #expect(used > 100_000)
        expectToWaitForThreads(readers)
    }

    @Test func `long replies wait, and short ones do not`() {
        publishWhileThreadsAreBehind()
        #expect(harness.ask(node: 0, "PING") == ["PONG"])
        let pings = String(repeating: "PING\r\n", count: 2_000)
        expectToWaitForThreads([client("HISTORY news"), client(pings + "PING")])
    }
}
