import Testing
import WiberBase
import WiberShardContext

@Suite("The way of a JetStream request")
struct RequestRoutingTests {
    @Test(arguments: 0..<3)
    func `a pull sees the publishes that its connection sent before it`(nodeIndex: Int) {
        let harness = NodeHarness.stream(nodes: 3, replicas: 1)
        harness.addConsumer()
        let worker = Worker(harness, on: nodeIndex)
        let pull = worker.request("$JS.API.CONSUMER.MSG.NEXT.S.C", #"{"batch":5,"no_wait":true}"#)
        worker.send("PUB s.a 1\r\nx\r\nPUB s.b 1\r\ny\r\n" + pull)
        #expect(harness.run { !worker.statuses.isEmpty })
        #expect(worker.sequences == [1, 2])
        #expect(worker.statuses == ["404 No Messages"])
    }

    @Test func `a pull for a missing stream or consumer has no responders`() {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        let worker = Worker(harness, on: 1)
        worker.pull("")
        worker.send(worker.request("$JS.API.CONSUMER.MSG.NEXT.other.C"))
        #expect(harness.run { worker.statuses.count == 2 })
        #expect(worker.statuses == ["503", "503"])
    }

    @Test(arguments: [false, true])
    func `a waiting pull is told when the leader dies`(hasReplica: Bool) throws {
        let harness = NodeHarness.stream(nodes: 4, replicas: 3)
        harness.addConsumer()
        let leader = try #require(harness.leader("S"))
        let replicas = harness.replicas("S")
        let entry = try #require(
            (0..<4).first { $0 != leader && replicas.contains($0) == hasReplica }
        )
        let worker = Worker(harness, on: entry)
        worker.pull("1")
        harness.run(for: .seconds(1))
        #expect(worker.statuses.isEmpty)
        harness.kill(leader)
        #expect(harness.run(within: .seconds(2)) { !worker.statuses.isEmpty })
        #expect(worker.statuses == ["409 Leadership Change"])
        worker.pull("1")
        worker.send("PUB s.a 1\r\nx\r\n")
        #expect(worker.waitForMessages(1))
    }

    @Test func `a waiting pull is told when its stream is deleted`() {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        harness.addConsumer()
        let workers = (0..<3).map { Worker(harness, on: $0) }
        for worker in workers { worker.pull("1") }
        harness.run(for: .seconds(1))
        _ = harness.streams("DELETE.S")
        #expect(harness.run { workers.allSatisfy { $0.statuses == ["409 Consumer Deleted"] } })
    }

    @Test func `a leader without a majority confirms no ack and reports no state`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        harness.addConsumer()
        harness.store(letters: "a")
        let leader = try #require(harness.leader("S"))
        let worker = Worker(harness, on: leader)
        worker.pull("1")
        #expect(worker.waitForMessages(1))
        harness.isolate(leader)
        worker.send(worker.request(worker.ackSubjects[0], "+ACK"))
        #expect(harness.consumerAPI("INFO.S.C", at: leader).number(of: "err_code") == 10_008)
        #expect(worker.confirmations == 0)
    }

    @Test func `a transfer keeps plain acks, and the next leader waits a full ack wait`() throws {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        harness.addConsumer(more: #""max_ack_pending":1"#)
        harness.store(letters: "abc")
        let leader = try #require(harness.leader("S"))
        let worker = Worker(harness, on: leader)
        worker.pull("2")
        #expect(worker.waitForMessages(1))
        worker.send("PUB \(worker.ackSubjects[0]) 0\r\n\r\n")
        #expect(worker.waitForMessages(2))
        let next = harness.machines[(leader + 1) % 3].name
        #expect(harness.administer(at: leader, .transfer(topic: "S", node: next)) == .done)
        worker.pull("5")
        #expect(!worker.waitForMessages(3, within: .seconds(20)))
        #expect(worker.waitForMessages(3, within: .seconds(20)))
        #expect(worker.sequences == [1, 2, 2])
    }

    @Test func `a topic stores the advisories that it captures`() {
        let harness = NodeHarness.stream(nodes: 3, replicas: 3)
        let dead = #"{"name":"D","subjects":["$JS.EVENT.ADVISORY.CONSUMER.MAX_DELIVERIES.>"]}"#
        _ = harness.streams("CREATE.D", dead)
        harness.addConsumer(more: #""max_deliver":1,"ack_wait":100000000"#)
        harness.store(letters: "ab")
        Worker(harness, on: 0).pull("2")
        harness.run(for: .seconds(1))
        #expect(harness.streams("INFO.D").number(of: "messages") == 2)
    }
}
