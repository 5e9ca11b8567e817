import Testing
import WiberBase
import WiberShardContext

@testable import WiberNode

@Suite("Messages with many headers, as JSON")
struct ManyHeadersTests {
    private static let count = 40
    private static let headers = (100..<400).map { "\($0):" }
    /// The least work for the headers of one message.
    private static let cost = headers.count * 6 * WorkMeter.formattedByte
    private let harness: NodeHarness

    init() {
        var options = NodeHarness.Options()
        (options.nodes, options.app) = (1, AppSettings())
        options.topics = [TopicConfiguration(name: "news", replicas: 1)]
        options.limits.turnWork = Self.cost
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        let client = harness.natsClient(0)
        for _ in 0..<Self.count { harness.begin(client, "news", Self.headers) }
        let json = #"{"stream_name":"news","config":{"durable_name":"c","ack_policy":"explicit"}}"#
        let request = "PUB $JS.API.CONSUMER.CREATE.news.c reply \(json.count)\r\n\(json)\r\n"
        harness.send(client, Array(request.utf8))
        harness.run(for: .seconds(1))
        self.harness = harness
    }

    /// Runs until the client has all messages, and returns the work of each turn.
    private func work(for client: TestClient) -> [Int] {
        var (work, turns) = ([Int](), harness.turns)
        let isComplete = harness.run {
            if turns < harness.turns {
                work.append(harness.machines[0].core?.shard.work.lastTurn?.total ?? 0)
            }
            turns = harness.turns
            return client.rawInput?.count ?? 0 > Self.count * Self.headers.count
                * #""100":[""],"#.count
        }
        #expect(isComplete)
        return work
    }

    @Test func `a pull spreads its messages over many turns`() {
        let work = work(for: harness.http("POST /v1/topics/news/consumers/c/pull?max=40"))
        #expect(work.count { $0 >= Self.cost } >= Self.count / 8)
        #expect(work.max() ?? 0 < work.reduce(0, +) / 3)
    }

    @Test func `an event stream counts the headers as work`() {
        let work = work(for: harness.http("GET /v1/topics/news/events?from=first"))
        #expect(work.reduce(0, +) >= Self.count * Self.cost)
    }

    @Test(arguments: ["SUB news 1 JSON", "HISTORY news"])
    func `the text protocol yields inside a chunk, and skips no message`(request: String) {
        var options = NodeHarness.Options()
        (options.nodes, options.topics) = (1, [TopicConfiguration(name: "news", replicas: 1)])
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") })
        let block = "NATS/1.0\r\nA: \(String(repeating: "x", count: 39_983))\r\n\r\n"
        let publishes = String(repeating: "HPUB news 40000 40001\r\n\(block)~\r\n", count: 20)
        harness.send(harness.natsClient(0), Array(publishes.utf8))
        harness.run(for: .milliseconds(50))
        let client = harness.connect(to: 0)
        client.rawInput = []
        harness.ask(client, request)
        var most = 0
        _ = harness.run(within: .seconds(1)) {
            most = max(most, harness.machines[0].core?.shard.work.lastTurn?.total ?? 0)
            return false
        }
        #expect(client.rawInput?.count { $0 == UInt8(ascii: "~") } == 20)
        #expect(most < 20 * 40_000 * WorkMeter.formattedByte)
    }

    @Test func `a text subscription counts the headers as work`() {
        let client = harness.connect(to: 0)
        client.rawInput = []
        harness.ask(client, "SUB news 1 JSON")
        #expect(work(for: client).reduce(0, +) >= Self.count * Self.cost)
    }
}
