import Testing
import WiberBase
import WiberLog
import WiberReplica

@testable import WiberNode
@testable import WiberShardContext

@Suite("Large messages and the memory budgets")
struct LargeMemoryTests {
    private let payload = LargePayload(mebibytes: 3)

    private func node() -> NodeHarness {
        NodeHarness.large(nodes: 1) { $0.limits.clients.memoryBytes = 16 << 20 }
    }

    @Test func `publishers take turns, and none is disconnected`() {
        let harness = node()
        let clients = (0..<8).map { _ in harness.natsClient(0) }
        var unsent = clients.map { payload.publish(to: "s.a ack.\($0.name)")[...] }
        for _ in 0..<400 where unsent.contains(where: { !$0.isEmpty }) {
            for (index, client) in clients.enumerated()
            where !unsent[index].isEmpty && !harness.isPaused(client) {
                harness.send(client, Array(unsent[index].prefix(256 << 10)))
                unsent[index] = unsent[index].dropFirst(256 << 10)
            }
            harness.run(for: .milliseconds(5))
        }
        #expect(harness.run { clients.allSatisfy { $0.messages.count == 1 } })
        #expect(harness.counter("clients_shed", 0) == 0)
        #expect(harness.largePayloads("S", 0).count == 8)
    }

    @Test func `large publishes wait for each other longer than for a leader`() {
        let harness = NodeHarness.large(nodes: 1)
        harness.slowWrites = 200...200
        let clients = (0..<12).map { _ in harness.natsClient(0) }
        let start = harness.now
        for client in clients {
            harness.send(client, payload.publish(to: "s.a ack.\(client.name)"))
        }
        #expect(harness.run { clients.allSatisfy { $0.messages.count == 1 } })
        #expect(harness.now.since(start) > harness.options.limits.leaderWait)
        #expect(clients.allSatisfy { $0.replies.last?.contains("error") == false })
    }

    @Test func `a publisher that never finishes loses its turn`() {
        let harness = node()
        let clients = (0..<3).map { _ in harness.natsClient(0) }
        for client in clients {
            harness.send(client, Array(payload.publish(to: "s.a").prefix(1_000)))
            harness.run(for: .milliseconds(10))
        }
        #expect(clients.map(harness.isPaused) == [false, false, true])
        #expect(harness.publish(node: 0, "s.small", "x") == 1)
        #expect(harness.run(within: .seconds(70)) { clients[0].isClosed })
        #expect(!harness.isPaused(clients[2]) && !clients[2].isClosed)
    }

    @Test func `large deliveries wait for memory, and small ones do not`() {
        let harness = node()
        harness.store(payload, at: 0)
        harness.store(letters: "b")
        harness.addConsumer("large")
        harness.addConsumer("small", more: #""filter_subject":"s.b""#)
        let (reader, large, small) = (
            harness.natsClient(0), Worker(harness, on: 0), Worker(harness, on: 0)
        )
        harness.handle(0, .backlog(reader.connection, WriteBacklog(own: 10 << 20)))
        large.pull("1", from: "large")
        small.pull("1", from: "small")
        #expect(small.waitForMessages(1) && !large.waitForMessages(1, within: .seconds(1)))
        harness.handle(0, .backlog(reader.connection, WriteBacklog(own: 0)))
        #expect(large.waitForMessages(1))
    }

    @Test func `pipelined gets of a large message wait for a client that reads slowly`() {
        let harness = NodeHarness.large(nodes: 1) { $0.limits.clients.pendingBytes = 3 << 20 }
        harness.store(payload, at: 0)
        let worker = Worker(harness, on: 0)
        let get = worker.request("$JS.API.STREAM.MSG.GET.S", #"{"seq":1}"#)
        harness.run(for: .milliseconds(10))
        harness.handle(0, .writable(worker.client.connection, false))
        worker.sendAtOnce(Array(repeating: get, count: 6))
        harness.run(for: .milliseconds(500))
        #expect(!worker.client.isClosed)
        harness.handle(0, .writable(worker.client.connection, true))
        #expect(worker.responses(6).count { $0.utf8.count > payload.bytes.count } == 6)
    }

    @Test func `a get of a large message is refused after waiting for memory`() {
        let harness = node()
        harness.store(payload, at: 0)
        let (reader, worker) = (harness.natsClient(0), Worker(harness, on: 0))
        harness.handle(0, .backlog(reader.connection, WriteBacklog(own: 10 << 20)))
        worker.send(worker.request("$JS.API.STREAM.MSG.GET.S", #"{"seq":1}"#))
        harness.run(for: .seconds(11))
        #expect(worker.responses(1).first?.number(of: "code") == 429)
        #expect(harness.machines[0].core?.budget("client_memory", "exhausted") == 1)
    }

    @Test func `mirrors wait for a link that is full of large messages`() throws {
        let harness = NodeHarness.large {
            $0.limits.largeFrameBytes = 2 << 20
            $0.limits.partWindowBytes = 512 << 10
        }
        let names = (0..<6).map { "M\($0)" }
        for name in names { harness.stream(name, #""mirror":{"name":"S"},"num_replicas":1"#) }
        harness.run(for: .seconds(1))
        harness.linkDelay = .milliseconds(10)
        let start = harness.now
        harness.store(payload, at: 0)
        for name in names { #expect(harness.reaches(name, 1)) }
        // A dropped reply is requested again after ten seconds.
        #expect(harness.now.since(start) < .seconds(5))
    }

    @Test func `one large message does not count towards max_pending`() {
        let harness = NodeHarness.large(nodes: 1) { $0.limits.clients.pendingBytes = 3 << 20 }
        let (subscriber, publisher) = (harness.natsClient(0), harness.natsClient(0))
        harness.send(subscriber, Array("SUB c 2\r\n".utf8))
        harness.run(for: .milliseconds(10))
        harness.handle(0, .writable(subscriber.connection, false))
        for isSlow in [false, true] {
            harness.send(publisher, payload.publish(to: "c"))
            harness.run(for: .milliseconds(100))
            #expect(subscriber.isClosed == isSlow)
        }
    }

    @Test func `a large message that cannot commit does not use the log budget of other topics`()
        throws
    {
        let harness = NodeHarness.large { $0.log.flushThreshold = 1 << 20 }
        let leader = try harness.roles().leader
        let core = try #require(harness.machines[leader].core)
        harness.stream("T", #""subjects":["t"],"num_replicas":3"#)
        #expect(harness.publish(node: 0, "t", String(repeating: "x", count: 600 << 10)) == 1)
        harness.isolate(leader)
        harness.send(harness.natsClient(leader), LargePayload().publish(to: "s.a"))
        #expect(harness.run { core.store.logs.isOverBudget })
        let ids = ["S", "T"].compactMap { core.slotOfName[Array($0.utf8)] }.map {
            core.groups[$0].id
        }
        #expect(ids.map(core.store.logs.mustWait) == [true, false])
        #expect(ids.map(core.store.logs.isOverrun) == [true, false])
    }
}
