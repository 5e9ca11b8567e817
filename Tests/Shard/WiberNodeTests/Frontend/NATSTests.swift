import Testing
import WiberBase

@testable import WiberFrontend
@testable import WiberNode
@testable import WiberShardContext

@Suite("NATS clients")
struct NATSTests {
    private func harness(seed: UInt64 = 1, pendingBytes: Int = 64 << 20) -> NodeHarness {
        var options = NodeHarness.Options()
        options.seed = seed
        options.topics = [
            TopicConfiguration(name: "news", replicas: 3),
            TopicConfiguration(name: "alone", replicas: 1),
        ]
        options.limits.clients.pendingBytes = pendingBytes
        let harness = NodeHarness(options)
        #expect(harness.run { harness.isSettled("news") && harness.isSettled("alone") })
        return harness
    }

    /// The number of messages that a client has received.
    private func count(_ client: TestClient) -> Int { client.messages.count }

    @Test func `the acknowledgement of one topic waits for no other topic`() throws {
        let harness = harness()
        let dead = try #require(harness.replicas("alone").first)
        let client = harness.natsClient((dead + 1) % 3)
        #expect(harness.publish(client, "news").contains("\"seq\":1"))
        harness.kill(dead)
        #expect(harness.run { harness.leader("news") != nil })
        let before = harness.now
        harness.begin(client, "alone", [])
        #expect(harness.publish(client, "news").contains("\"stream\":\"news\""))
        #expect(harness.now.since(before) < .seconds(1))
        // The first publish is refused later, and the acknowledgements stay matched.
        #expect(harness.run { count(client) == 3 })
        #expect(client.replies.last?.contains("\"stream\":\"alone\"") == true)
        #expect(harness.publish(client, "news").contains("\"seq\":3"))
    }

    @Test(arguments: 1...8 as ClosedRange<UInt64>)
    func `a queue message for a departed worker goes to another node`(seed: UInt64) {
        let harness = harness(seed: seed)
        let workers = [1, 2].map { nodeIndex in
            let worker = harness.connect(to: nodeIndex)
            harness.send(worker, Array("CONNECT {}\r\nSUB work pool 1\r\n".utf8))
            return worker
        }
        harness.run(for: .seconds(1))
        let client = harness.connect(to: 0)
        harness.send(client, Array("CONNECT {}\r\n".utf8))
        var sent = 0
        for _ in 0..<10 {
            harness.send(workers[0], Array("UNSUB 1\r\n".utf8))
            for _ in 0..<8 {
                harness.send(client, Array("PUB work 1\r\nx\r\n".utf8))
                harness.run(for: harness.microseconds(1...400))
                sent += 1
            }
            harness.run(for: .milliseconds(50))
            harness.send(workers[0], Array("SUB work pool 1\r\n".utf8))
            harness.run(for: .milliseconds(50))
        }
        #expect(workers.map(count).reduce(0, +) == sent)
        #expect(count(workers[1]) > 0)
    }

    @Test func `a publisher is paused briefly for a slow subscriber`() throws {
        let harness = harness(pendingBytes: 100_000)
        let reader = harness.connect(to: 0)
        harness.send(reader, Array("CONNECT {}\r\nSUB load 1\r\n".utf8))
        let writer = harness.connect(to: 0)
        harness.send(writer, Array("CONNECT {}\r\n".utf8))
        harness.run(for: .milliseconds(100))
        let pauses = harness.counter("reading_pauses", 0)
        guard case .node(_, _, let connection)? = reader.link?.ends[1] else { return }
        harness.handle(0, .writable(connection, false))
        let text = String(repeating: "x", count: 1_000)
        for _ in 0..<80 { harness.send(writer, Array("PUB load 1000\r\n\(text)\r\n".utf8)) }
        harness.run(for: .seconds(1))
        #expect(harness.counter("reading_pauses", 0) > pauses)
        let ended = harness.logLines.last { $0.contains("reading ") }
        #expect(ended?.hasSuffix("true") == true, "\(ended ?? "")")
        harness.handle(0, .writable(connection, true))
        #expect(harness.run { count(reader) == 80 })
        #expect(!reader.isClosed && !writer.isClosed)
    }

    @Test func `the fan-out of a NATS burst is written in parts`() throws {
        let harness = harness()
        let names = (0..<50).map { "SUB crowd \($0)\r\n" }.joined()
        let readers = (0..<20).map { _ in
            let reader = harness.connect(to: 0)
            harness.send(reader, Array(("CONNECT {}\r\n" + names).utf8))
            return reader
        }
        let writers = [0, 1].map { nodeIndex in
            let writer = harness.connect(to: nodeIndex)
            harness.send(writer, Array("CONNECT {}\r\n".utf8))
            return writer
        }
        harness.run(for: .seconds(1))
        let text = String(repeating: "x", count: 1_000)
        let burst = String(repeating: "PUB crowd 1000\r\n\(text)\r\n", count: 30)
        for writer in writers { harness.send(writer, Array(burst.utf8)) }
        var most = 0
        #expect(
            harness.run {
                most = max(most, harness.machines[0].core?.frontend.router.hub.pendingBytes ?? 0)
                return readers.allSatisfy { count($0) == 2 * 30 * 50 }
            }
        )
        #expect(most > 8 << 20 && most < 12 << 20)
    }

    @Test func `a burst reaches each of many subscribers in order, and in few writes`() throws {
        let harness = harness()
        let readers = (0..<400).map { _ in
            let reader = harness.connect(to: 0)
            harness.send(reader, Array("CONNECT {}\r\nSUB crowd 1\r\n".utf8))
            return reader
        }
        let writer = harness.connect(to: 0)
        harness.send(writer, Array("CONNECT {}\r\n".utf8))
        harness.run(for: .seconds(1))
        let text = String(repeating: "x", count: 400)
        let burst = (0..<120).map { "PUB crowd reply.\($0) 400\r\n\(text)\r\n" }.joined()
        harness.send(writer, Array(burst.utf8))
        let clients = try #require(harness.machines[0].core).frontend.router.hub.clients
        let first = try #require(clients[readers[0].connection])
        var totals: Set<UInt64> = []
        #expect(
            harness.run {
                totals.insert(first.messagesOut)
                return readers.allSatisfy { count($0) == 120 }
            }
        )
        #expect(totals.count <= 8)
        let expected = (0..<120).map { "MSG crowd 1 reply.\($0) 400" }
        #expect(readers.allSatisfy { $0.messages == expected })
    }

    @Test func `each subscriber of a run gets its own ID, and headers only if it takes them`() {
        let harness = harness()
        let kinds: [(sid: String, hasHeaders: Bool)] = [
            ("1", true), ("1", true), ("1", false), ("22", false), ("1", true),
        ]
        let readers = kinds.map { kind in
            let reader = harness.connect(to: 0)
            let login = "CONNECT {\"headers\":\(kind.hasHeaders),\"verbose\":false}"
            harness.send(reader, Array("\(login)\r\nSUB crowd \(kind.sid)\r\n".utf8))
            return reader
        }
        let writer = harness.connect(to: 0)
        harness.send(writer, Array("CONNECT {\"headers\":true,\"verbose\":false}\r\n".utf8))
        harness.run(for: .milliseconds(100))
        for reader in readers { reader.rawInput = [] }
        let block = "NATS/1.0\r\nA: b\r\n\r\n"
        let burst = (0..<5).map { "HPUB crowd 18 19\r\n\(block)\($0)\r\n" }.joined()
        harness.send(writer, Array(burst.utf8))
        harness.run(for: .milliseconds(100))
        for (reader, kind) in zip(readers, kinds) {
            let head =
                kind.hasHeaders
                ? "HMSG crowd \(kind.sid) 18 19\r\n\(block)" : "MSG crowd \(kind.sid) 1\r\n"
            let expected = (0..<5).map { "\(head)\($0)\r\n" }.joined()
            #expect(reader.rawInput == Array(expected.utf8))
        }
    }

    @Test func `shared payloads end a turn only once they fill the writes`() throws {
        let harness = harness()
        let clients = (0...20).map { _ in harness.connect(to: 0) }
        for reader in clients.dropFirst() {
            harness.send(reader, Array("CONNECT {}\r\nSUB crowd 1\r\n".utf8))
        }
        harness.send(clients[0], Array("CONNECT {}\r\n".utf8))
        harness.run(for: .milliseconds(100))
        let core = try #require(harness.machines[0].core)
        let publish = Array("PUB crowd 32768\r\n\(String(repeating: "x", count: 32_768))\r\n".utf8)
        let isDue = (0..<9).map { _ in
            publish.withUnsafeBytes { core.receive(clients[0].connection, $0, at: harness.time(0)) }
            return core.hasMuchToSend
        }
        #expect(isDue.prefix(7).allSatisfy { !$0 })
        #expect(isDue[8])
    }

    @Test func `the fan-out of text protocol publishes is written in parts`() throws {
        let harness = harness()
        let reader = harness.connect(to: 0)
        let names = (0..<1_000).map { "SUB news \($0)\r\n" }.joined()
        harness.send(reader, Array(("CONNECT {}\r\n" + names).utf8))
        harness.run(for: .seconds(1))
        let line = "PUB news " + String(repeating: "x", count: 1_000)
        let writer = harness.connect(to: 0)
        harness.ask(writer, Array(repeating: line, count: 30))
        var most = 0
        #expect(
            harness.run {
                most = max(most, harness.machines[0].core?.frontend.router.hub.pendingBytes ?? 0)
                return count(reader) == 30 * 1_000
            }
        )
        #expect(most > 8 << 20 && most < 12 << 20)
        #expect(harness.answers(writer).count == 30)
    }

    @Test func `thousands of remote subscriptions are dropped and announced again`() {
        let harness = harness()
        func subscribe(_ nodeIndex: Int) -> TestClient {
            let client = harness.connect(to: nodeIndex)
            let names = (0..<6_000).map { "SUB many.\($0) \($0)\r\n" }.joined()
            harness.send(client, Array(("CONNECT {}\r\n" + names).utf8))
            return client
        }
        func listeners(_ nodeIndex: Int) -> Int {
            harness.machines[nodeIndex].core?.frontend.router.hub.subscriberCount ?? 0
        }
        let before = listeners(0)
        let client = subscribe(1)
        #expect(harness.run { listeners(0) == before + 6_000 })
        harness.kill(1)
        #expect(harness.run { listeners(0) == before && client.isClosed })
        harness.start(1)
        let other = subscribe(2)
        #expect(harness.run { listeners(0) == before + 6_000 && listeners(1) >= 6_000 })
        harness.disconnect(other)
        #expect(harness.run { listeners(0) == before && listeners(2) == before })
    }

    @Test func `a text publish without a topic is refused and not delivered`() {
        let harness = harness()
        let reader = harness.connect(to: 1)
        harness.send(reader, Array("CONNECT {}\r\nSUB > 1\r\n".utf8))
        harness.run(for: .seconds(1))
        let client = harness.connect(to: 0)
        harness.ask(client, "PUB lost.letters hello")
        harness.ask(client, "PUB news hello")
        #expect(harness.run { count(reader) > 0 })
        harness.run(for: .seconds(1))
        #expect(count(reader) == 1)
        #expect(client.replies.first?.hasPrefix("ERR NO_TOPIC") == true)
    }

    @Test func `unsupported headers are refused, and a trace is not stored`() {
        let harness = harness()
        let client = harness.natsClient(1)
        #expect(harness.publish(client, "news", "Nats-Batch-Id: a").contains("10174"))
        #expect(harness.publish(client, "news", "Nats-Incr: +1").contains("10168"))
        #expect(harness.publish(client, "news", "Nats-Schedule: @at 2027-01-01").contains("10188"))
        harness.begin(client, "news", ["Nats-Trace-Dest: there", "Nats-Trace-Only: true"])
        #expect(harness.publish(client, "news").contains("\"seq\":1"))
        #expect(count(client) == 4)
    }
}
