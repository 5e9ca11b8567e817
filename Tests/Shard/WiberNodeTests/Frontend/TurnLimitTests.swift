import Testing
import WiberAuth
import WiberBase
import WiberShardContext
import WiberTransport

@testable import WiberFrontend
@testable import WiberNode

/// Each test multiplies two sizes that a client chooses.
///
/// The budget of a turn is small, so that small products exceed it.
@Suite("The limit on the work in one turn")
struct TurnLimitTests {
    private static let budget = 32 << 10
    private static let connect = #"CONNECT {"verbose":false,"headers":true}"# + "\r\n"

    private func cluster(nodes: Int = 1, memory: Int = 256 << 20) -> NodeHarness {
        var options = NodeHarness.Options()
        options.nodes = nodes
        options.limits.turnWork = Self.budget
        options.limits.clients.memoryBytes = memory
        let harness = NodeHarness(options)
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        return harness
    }

    private func client(_ harness: NodeHarness, at node: Int = 0, _ text: String = "") -> TestClient
    {
        let client = harness.connect(to: node)
        harness.send(client, Array((Self.connect + text + "PING\r\n").utf8))
        #expect(harness.run { client.replies.contains("PONG") })
        harness.run(for: .milliseconds(50))
        return client
    }

    private func lines(_ count: Int, _ line: (Int) -> String) -> String {
        (0..<count).map { line($0) + "\r\n" }.joined()
    }

    /// Runs until `condition` holds, and returns the most bytes that a node wrote in one turn.
    private func largestTurn(
        _ harness: NodeHarness,
        of node: Int = 0,
        until condition: () -> Bool
    ) -> Int {
        harness.machines[node].largestTurnOutput = 0
        let holds = harness.run(until: condition)
        #expect(holds)
        return harness.machines[node].largestTurnOutput
    }

    @Test(arguments: [0, 1])
    func `messages times subscriptions take many turns, also on another node`(node: Int) {
        let harness = cluster(nodes: 3)
        let subscriber = client(harness, at: node, lines(100) { "SUB wide \($0)" })
        harness.send(client(harness), Array(lines(200) { "PUB wide 3\r\n\(100 + $0)" }.utf8))
        let largest = largestTurn(harness, of: node) { subscriber.messages.count == 20_000 }
        #expect(largest < 2 * Self.budget)
        let payloads = subscriber.replies.compactMap { Int($0) }
        #expect(payloads == payloads.sorted())
    }

    @Test func `subscriptions that get nothing still count as work`() {
        let harness = cluster()
        let quiet = #"CONNECT {"verbose":false,"echo":false}"# + "\r\n"
        let sender = client(harness, quiet + lines(500) { "SUB wide \($0)" })
        let turns = harness.turns
        harness.send(sender, Array((lines(200) { _ in "PUB wide 0\r\n" } + "PING\r\n").utf8))
        #expect(harness.run { sender.replies.count { $0 == "PONG" } == 2 })
        #expect(harness.turns - turns >= 100)
    }

    @Test func `patterns that match nothing still count as work`() {
        let harness = cluster()
        // Every combination of `a` and `*` is a path that a match must follow to its end.
        let patterns = lines(512) { number in
            "SUB \((0..<9).map { number >> $0 & 1 == 0 ? "a." : "*." }.joined())end \(number)"
        }
        let sender = client(harness, patterns)
        let turns = harness.turns
        let publishes = lines(100) { "PUB a.a.a.a.a.a.a.a.a.\($0) 0\r\n" }
        harness.send(sender, Array((publishes + "PING\r\n").utf8))
        #expect(harness.run { sender.replies.count { $0 == "PONG" } == 2 })
        #expect(harness.turns - turns >= 50)
    }

    @Test func `acknowledgements times subscriptions take many turns, and keep their order`() {
        let harness = cluster()
        #expect(harness.configure("CREATE", #""num_replicas":1"#).contains("did_create"))
        let greedy = client(harness, lines(100) { "SUB wide \($0)" })
        harness.send(greedy, Array(lines(300) { _ in "PUB s.a wide 0\r\n" }.utf8))
        #expect(largestTurn(harness) { greedy.messages.count == 30_000 } < 4 * Self.budget)
        let sequences = greedy.replies.compactMap { $0.number(of: "seq") }
        #expect(sequences == sequences.sorted())
    }

    @Test func `a node that falls behind pauses the publishers on another, and loses nothing`() {
        let harness = cluster(nodes: 3)
        let subscriber = client(harness, at: 1, lines(200) { "SUB wide \($0)" } + "SUB big 200\r\n")
        let big = "PUB big 100000\r\n" + String(repeating: "x", count: 100_000)
        let publisher = client(harness)
        harness.send(
            publisher,
            Array((lines(300) { _ in "PUB wide 0\r\n" } + lines(12) { _ in big }).utf8)
        )
        var isPaused: Bool {
            harness.machines[0].core?.frontend.router.reach(ofPeer: 1) == .congested
        }
        #expect(harness.run { isPaused })
        #expect(harness.run { subscriber.messages.count == 60_012 && !isPaused })
    }

    @Test func `large headers are shared by the subscribers, like a large payload`() {
        let harness = cluster(memory: 400_000)
        let subscribers = (0..<20).map { _ in client(harness, "SUB wide 1\r\n") }
        for subscriber in subscribers { harness.handle(0, .writable(subscriber.connection, false)) }
        let block = "NATS/1.0\r\nA: \(String(repeating: "x", count: 50_000))\r\n\r\n"
        let size = block.utf8.count
        _ = client(harness, "HPUB wide \(size) \(size + 1)\r\n\(block)x\r\n")
        for subscriber in subscribers { harness.handle(0, .writable(subscriber.connection, true)) }
        harness.run(for: .milliseconds(50))
        #expect(subscribers.allSatisfy { $0.deliveries == ["HMSG wide 1 \(size) \(size + 1)"] })
        #expect(subscribers.allSatisfy { $0.replies.suffix(2) == ["", "x"] })
    }

    @Test func `a long subject and reply subject are shared by many subscriptions`() {
        let harness = cluster(memory: 500_000)
        let subscriber = client(harness, lines(200) { "SUB > \($0)" })
        let (subject, reply) = (
            String(repeating: "s", count: 2_000), String(repeating: "r", count: 2_000)
        )
        harness.send(client(harness), Array("PUB \(subject) \(reply) 1\r\nx\r\n".utf8))
        #expect(harness.run { subscriber.messages.count == 200 })
        let ends = subscriber.deliveries.map { $0.split(separator: " ") }.map { [$0[1], $0[3]] }
        #expect(ends.allSatisfy { $0 == [subject[...], reply[...]] })
    }

    @Test func `one message for many clients is written over several turns`() {
        let harness = cluster()
        let subscribers = (0..<40).map { _ in client(harness, "SUB wide 1\r\n") }
        let payload = String(repeating: "x", count: 20_000)
        harness.send(client(harness), Array("PUB wide 20000\r\n\(payload)\r\n".utf8))
        let largest = largestTurn(harness) { subscribers.allSatisfy { $0.messages.count == 1 } }
        #expect(largest < 6 * Self.budget)
    }

    @Test func `the copies of one message stay within client_memory`() {
        let harness = cluster(memory: 500_000)
        let greedy = (0..<4).map { _ in client(harness, lines(200) { "SUB > \($0)" }) }
        let modest = client(harness, "SUB > 1\r\n")
        // Each part is too short to be shared.
        let part = String(repeating: "x", count: 250)
        harness.send(client(harness), Array("PUB \(part) \(part) 250\r\n\(part)\r\n".utf8))
        #expect(largestTurn(harness) { modest.messages.count == 1 } < 500_000)
        harness.run(for: .milliseconds(50))
        #expect(
            greedy.contains { $0.replies.last == "-ERR 'Client Memory Exceeded: unread output'" }
        )
        #expect(!modest.isClosed)
    }

    @Test func `a disconnect does not visit all subscriptions in one turn`() throws {
        let harness = cluster()
        let core = try #require(harness.machines[0].core)
        let (staying, sender) = (client(harness, "SUB jobs workers 1\r\n"), client(harness))
        let count = core.metric("wiber_nats_subscriptions")
        harness.disconnect(client(harness, lines(4_000) { "SUB jobs workers \($0)" }))
        #expect(harness.work(for: .seconds(1)).longestTurn < 3 * Self.budget)
        #expect(core.metric("wiber_nats_subscriptions") == count)
        harness.send(sender, Array("PUB jobs 0\r\n\r\n".utf8))
        #expect(harness.run { staying.messages.count == 1 })
    }

    @Test func `a repeated CONNECT ends its subscriptions at once, and frees them later`() {
        let harness = cluster()
        let sender = client(harness, lines(5_000) { "SUB old \($0)" })
        let again = Self.connect + "SUB new 7\r\nPUB old 0\r\n\r\nPUB new 0\r\n\r\n"
        harness.send(sender, Array(again.utf8))
        harness.run(for: .milliseconds(100))
        harness.send(sender, Array("UNSUB 7\r\nPUB new 0\r\n\r\n".utf8))
        harness.run(for: .milliseconds(100))
        #expect(sender.messages == ["MSG new 7 0"])
        #expect(harness.machines[0].core?.frontend.router.hub.subscriberCount == 0)
    }

    @Test(arguments: ["CONSUMER.LIST.S", "CONSUMER.INFO.S.c0", "STREAM.INFO.S", "STREAM.LIST"])
    func `pipelined requests take turns with those of another client`(request: String) {
        let harness = cluster()
        #expect(harness.configure("CREATE", #""num_replicas":1"#).contains("did_create"))
        let creates = lines(4) { number in
            let json = #"{"stream_name":"S","config":{"durable_name":"c\#(number)"}}"#
            return "PUB $JS.API.CONSUMER.CREATE.S.c\(number) \(json.utf8.count)\r\n\(json)"
        }
        let greedy = client(harness, creates + "SUB greedy.* 1\r\n")
        let other = client(harness, "SUB other.* 1\r\n")
        harness.send(
            greedy,
            Array(lines(1_000) { "PUB $JS.API.\(request) greedy.\($0) 0\r\n" }.utf8)
        )
        let first = largestTurn(harness) { !greedy.messages.isEmpty }
        harness.send(other, Array("PUB $JS.API.\(request) other.1 0\r\n\r\n".utf8))
        let second = largestTurn(harness) { !other.messages.isEmpty }
        #expect(greedy.messages.count < 1_000)
        let rest = largestTurn(harness) { greedy.messages.count == 1_000 }
        #expect(max(first, second, rest) < Self.budget)
        #expect(!greedy.replies.contains { $0.contains(#""error""#) })
    }

    @Test func `pipelined text requests take many turns`() {
        let harness = cluster()
        for number in 0..<5 { #expect(harness.publish(node: 0, "t\(number)", "x") != nil) }
        let reader = harness.connect(to: 0)
        harness.ask(reader, Array(repeating: "TOPICS", count: 200))
        #expect(largestTurn(harness) { reader.waiting == 0 } < Self.budget)
    }

    @Test func `a large response reaches many queue groups on another node`() throws {
        let harness = NodeHarness(nodes: 3)
        #expect(harness.machines.indices.allSatisfy(harness.becomesReady))
        let name = String(repeating: "q", count: 4_000)
        let reader = client(harness, at: 1, lines(270) { "SUB big \($0)\(name) \($0)" })
        harness.handle(1, .writable(reader.connection, false))
        let router = try #require(harness.machines[0].core?.frontend.router)
        for size in [3_300_000, 5_000_000] {
            [UInt8](repeating: 120, count: size).withUnsafeBytes { payload in
                Array("big".utf8).withUnsafeBytes {
                    _ = router.routeOwn(
                        NATSPublish(subject: $0, payload: payload),
                        in: router.hub.spaces.global
                    )
                }
            }
            harness.run(for: .milliseconds(200))
        }
        #expect(harness.machines[1].core?.frontend.sessions.counters.natsMessagesOut ?? 0 > 0)
        #expect(harness.publish(node: 0, "news", "x") != nil)
    }
}
