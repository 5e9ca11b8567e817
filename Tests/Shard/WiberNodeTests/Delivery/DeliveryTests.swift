import Testing
import WiberBase
import WiberShardContext

@testable import WiberNode

@Suite("Consumers on a node")
struct DeliveryTests {
    @Test func `consumers at one position share the reads of old messages`() {
        let harness = NodeHarness.stream()
        harness.fill("s.a", rounds: 30)
        harness.store(letters: "b")
        #expect(harness.isCold("S", 0))
        harness.slowReads = .milliseconds(20)
        let workers = (0..<8).map { _ in Worker(harness, on: 0) }
        for index in workers.indices { harness.addConsumer("C\(index)") }
        for (index, worker) in workers.enumerated() { worker.pull("400", from: "C\(index)") }
        harness.run(for: .milliseconds(10))
        #expect(harness.machines[0].core?.metric("wiber_disk_reads_outstanding") == 1)
        for worker in workers {
            #expect(worker.waitForMessages(301))
            #expect(worker.sequences == Array(1...301))
        }
        #expect(
            harness.addConsumer("F", more: #""filter_subject":"s.b""#).number(of: "num_pending")
                == 1
        )
        harness.run(for: .seconds(3))
        #expect(harness.machines[0].core?.metric("wiber_consumer_cache_bytes") == 0)
    }

    @Test(arguments: [1, 2])
    func `a subscription on another node starts a push consumer at once`(distance: Int) throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        harness.addConsumer(more: #""deliver_subject":"out.1""#)
        harness.store(letters: "a")
        let worker = Worker(harness, on: (try #require(harness.leader("S")) + distance) % 3)
        harness.run(for: .seconds(2))
        worker.send("SUB out.1 2\r\n")
        #expect(worker.waitForMessages(1, within: .milliseconds(20)))
    }

    @Test func `runs of deliveries are counted, and follow changes of the subscribers`() {
        let harness = NodeHarness.stream()
        harness.fill("s.a", rounds: 60)
        harness.addConsumer()
        let (worker, watcher) = (Worker(harness, on: 0), Worker(harness, on: 0))
        let sent = harness.counter("nats_messages_sent", 0)
        worker.pull("400")
        #expect(worker.waitForMessages(400))
        #expect(harness.counter("nats_messages_sent", 0) == sent + 400)

        watcher.send("SUB \(worker.inbox) 7\r\nUNSUB 7 50\r\n")
        harness.run(for: .milliseconds(10))
        worker.pull("200")
        #expect(worker.waitForMessages(600))
        harness.run(for: .milliseconds(10))
        #expect(worker.sequences == Array(1...600))
        #expect(watcher.sequences == Array(401...450))
    }

    @Test func `a volatile consumer writes nothing, and a new leader announces a gap`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        harness.store(letters: "ab")
        let leader = try #require(harness.leader("S"))
        let worker = Worker(harness, on: (leader + 1) % 3)
        let applied = harness.applied("S", leader)
        harness.addConsumer(
            "V",
            #""deliver_subject":"\#(worker.inbox)","idle_heartbeat":5000000000"#
        )
        #expect(worker.waitForMessages(2))
        harness.run(for: .seconds(2))
        #expect(harness.applied("S", leader) == applied)
        harness.kill(leader)
        #expect(harness.run(within: .seconds(2)) { !worker.statuses.isEmpty })
        harness.run(for: .milliseconds(10))
        #expect(worker.client.replies.contains("Nats-Last-Consumer: \(1 << 32 + 2)"))
    }

    @Test func `an ephemeral consumer ends with its client, and frees its memory`() {
        let harness = NodeHarness.stream()
        let worker = Worker(harness, on: 0)
        harness.addConsumer("E", #""ack_policy":"explicit","deliver_subject":"\#(worker.inbox)""#)
        harness.run(for: .seconds(20))
        #expect(harness.machines[0].core?.metric("wiber_consumers") == 1)
        harness.disconnect(worker.client)
        harness.run(for: .seconds(6))
        #expect(harness.consumerAPI("INFO.S.E").number(of: "err_code") == 10_014)
        #expect(harness.machines[0].core?.budget("consumer_memory", "used") == 0)
    }

    @Test func `consumer_memory refuses new consumers`() {
        var options = NodeHarness.Options()
        (options.nodes, options.memory.consumers) = (1, 5_000)
        let harness = NodeHarness(options)
        #expect(harness.becomesReady(0))
        _ = harness.configure("CREATE", #""num_replicas":1"#)
        let codes = (0..<4).map { harness.addConsumer("C\($0)").number(of: "err_code") }
        #expect(codes == [nil, nil, nil, 10_023])
        #expect(
            harness.run { harness.machines[0].core?.budget("consumer_memory", "exhausted") == 1 }
        )
        harness.consumerAPI("DELETE.S.C0")
        #expect(harness.addConsumer("C3").number(of: "err_code") == nil)
    }

    @Test func `a purge is not starved by confirmed acks that keep entries in flight`() {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        harness.addConsumer()
        harness.fill("s.a", rounds: 60)
        let worker = Worker(harness, on: 0)
        worker.pull("600")
        #expect(worker.waitForMessages(600))
        harness.linkDelay = .milliseconds(5)
        for (index, subject) in worker.ackSubjects.enumerated() {
            harness.after(.milliseconds(2 * UInt64(index))) { _ in
                worker.send(worker.request(subject))
            }
        }
        harness.run(for: .milliseconds(50))
        #expect(harness.administer(at: 0, .purge(topic: "S", before: Sequence(2))) == .done)
        #expect(worker.confirmations < 400)
    }
}
