import Testing
import WiberBase
import WiberConsumer
import WiberJSON
import WiberJetStream
import WiberShardContext

@testable import WiberNode

@Suite("A batch of SQS is one run")
struct SQSBatchTests {
    /// A cluster with one queue, and a client that is not connected to its leader.
    private struct Site {
        let desk: JobDesk
        let queue: String
        let leader: Int
        let sqs: SQSClient

        var harness: NodeHarness { desk.harness }

        init(_ queue: String = "q.fifo", nodes: Int = 3, release: Release = .current) throws {
            desk = JobDesk(nodes: nodes) { ($0.app, $0.release) = (AppSettings(), release) }
            self.queue = queue
            let attributes = queue == "q" ? "" : #""Attributes":{"FifoQueue":"true"}"#
            #expect(
                SQSClient(desk.harness).call("CreateQueue", attributes, queue: queue).status == 200
            )
            leader = try #require(desk.harness.leader(queue == "q" ? "q" : "q~fifo"))
            sqs = SQSClient(desk.harness, on: (leader + 1) % nodes)
        }

        func begin(_ operation: String, _ members: [String]) {
            let entries = members.enumerated().map { #"{"Id":"e\#($0)",\#($1)}"# }
            sqs.begin(operation, #""Entries":[\#(entries.joined(separator: ","))]"#, queue: queue)
        }

        /// Sends messages whose group is their first letter, and whose ID is their first two.
        @discardableResult
        func send(_ bodies: [String]) -> JSONObject {
            let members: [String] = bodies.map { body in
                let id = queue == "q" ? "" : #","MessageDeduplicationId":"\#(body.prefix(2))""#
                return #""MessageBody":"\#(body)","MessageGroupId":"\#(body.prefix(1))"\#(id)"#
            }
            begin("SendMessageBatch", members)
            return sqs.finish().json
        }

        func receive() -> SQSClient.Reply { sqs.receive(queue: queue) }

        /// Receives messages, and returns the parameter with the handle of each.
        func handles() -> [String] {
            receive().messages.map { #""ReceiptHandle":"\#($0.text("ReceiptHandle") ?? "")""# }
        }

        func answer(_ operation: String, _ members: [String]) -> JSONObject {
            begin(operation, members)
            return sqs.finish().json
        }

        /// Returns the number of the leader's syncs during `work`.
        func syncs(_ work: () -> Void) -> UInt64 {
            func count() -> UInt64 {
                harness.machines[leader].core?.metric("wiber_log_flushes_total") ?? 0
            }
            harness.run(for: .seconds(2))
            let before: UInt64 = count()
            work()
            return count() - before
        }

        func setQuota(_ bytes: Int) throws {
            let edit = QueueSettingsRequest(editing: "q~fifo", ["quota_bytes": "\(bytes)"])
            let reply = desk.text(edit.subject, String(decoding: edit.payload, as: UTF8.self))
            try #require(!reply.contains("err_code"), "\(reply)")
        }
    }

    private static let ten: [String] = (0..<10).map { "a\($0)" }

    private func ids(_ list: String, in result: JSONObject) -> [String] {
        result.objects(list).compactMap { $0.text("Id") }
    }

    // MARK: Sends

    @Test(arguments: [1, 3])
    func `the messages of one group share a commit, and each gets its own ID`(nodes: Int) throws {
        let site = try Site(nodes: nodes)
        var sent: [JSONObject] = []
        #expect(site.syncs { sent = site.send(Self.ten).objects("Successful") } == 1)
        let reply = site.receive()
        #expect(reply.bodies == Self.ten)
        #expect(reply.messages.map { $0.text("MessageId") } == sent.map { $0.text("MessageId") })
        #expect(Set(sent.map { $0.text("SequenceNumber") }).count == 10)
    }

    @Test func `a node that has missed a higher size limit does not refuse a message`() throws {
        let site = try Site("q")
        let editor = SQSClient(site.harness, on: site.leader)
        func limit(_ size: Int) -> Int {
            editor.call("SetQueueAttributes", #""Attributes":{"MaximumMessageSize":"\#(size)"}"#)
                .status
        }
        let body = String(repeating: "x", count: 1_025)
        #expect(limit(1_024) == 200)
        site.harness.run(for: .seconds(1))
        #expect(site.sqs.send(body).status == 400)
        site.harness.isolate((site.leader + 1) % 3)
        #expect(limit(1_025) == 200)
        site.sqs.begin("SendMessage", #""MessageBody":"\#(body)""#)
        site.harness.run(for: .milliseconds(50))
        site.harness.heal()
        #expect(site.sqs.finish().status == 200)
    }

    @Test func `a duplicate within a group names its first message, and holds nothing back`() throws
    {
        let site = try Site()
        let first = site.send(["a1"]).objects("Successful").first?.text("MessageId")
        var ids: [String?] = []
        let count = site.syncs {
            ids = site.send(["a1", "b1", "a2", "a2", "b2", "a3"]).objects("Successful")
                .map { $0.text("MessageId") }
        }
        try #require(ids.count == 6)
        #expect(count == 1 && ids[0] == first && ids[2] == ids[3])
        #expect(site.receive().bodies == ["a1", "a2", "a3", "b1", "b2"])
    }

    @Test func `before the upgrade, each message of a group waits for the previous one`() throws {
        let site = try Site(release: .previous)
        #expect(site.syncs { site.send(["a1", "b1", "a2", "b2", "a3"]) } == 3)
        let handles = site.handles()
        #expect(ids("Successful", in: site.answer("DeleteMessageBatch", handles)).count == 5)
        #expect(site.sqs.attributes(queue: site.queue).text("ApproximateNumberOfMessages") == "0")
    }

    @Test(arguments: [1, 3])
    func `a refused message holds back only the rest of its group`(nodes: Int) throws {
        let site = try Site(nodes: nodes)
        try site.setQuota(4_096)
        let long = "a2" + String(repeating: "x", count: 8_000)
        let result = site.send(["a1", "b1", long, "b2", "a3", "b3", "a4"])
        #expect(ids("Failed", in: result) == ["e2", "e4", "e6"])
        #expect(result.objects("Failed").last?.text("Message")?.contains("earlier one") == true)
        #expect(site.receive().bodies == ["a1", "b1", "b2", "b3"])
    }

    @Test func `a group keeps its order if it is forwarded in two parts`() throws {
        let site = try Site()
        let bodies = Self.ten.map { $0 + String(repeating: "x", count: 100_000) }
        #expect(ids("Successful", in: site.send(bodies)).count == 10)
        #expect(site.receive().bodies.map { String($0.prefix(2)) } == Self.ten)
    }

    @Test func `a mapped group is sent in order beside the others`() throws {
        let site = try Site(nodes: 1)
        site.harness.handle(
            0,
            .mappingsReloaded(MessageGateTests.mapping("q~fifo.b", to: "q~fifo.c"))
        )
        #expect(ids("Failed", in: site.send(["a1", "b1", "a2", "b2", "a3", "b3"])).isEmpty)
        #expect(site.receive().bodies == ["a1", "a2", "a3", "b1", "b2", "b3"])
    }

    // MARK: Answers

    @Test(arguments: ["DeleteMessageBatch", "ChangeMessageVisibilityBatch"])
    func `the answers of a batch are one request and one commit`(operation: String) throws {
        let site = try Site("q")
        site.send(Self.ten)
        let members = site.handles().map { $0 + #","VisibilityTimeout":0"# }
        let watcher = Worker(site.harness, on: (site.leader + 1) % 3)
        watcher.send("SUB $JS.ACK.> 2\r\n")
        var result = JSONObject()
        #expect(site.syncs { result = site.answer(operation, members) } == 1)
        #expect(ids("Successful", in: result).count == 10 && watcher.client.messages.count == 1)
        #expect(site.sqs.counts == [operation == "DeleteMessageBatch" ? "0" : "10", "0", "0"])
    }

    @Test func `each answer of a run has its own outcome`() throws {
        let site = try Site("q")
        site.send(["a1", "a2", "a3"])
        let handles = site.handles()
        try #require(handles.count == 3)
        site.sqs.call("DeleteMessage", handles[1])
        let members = zip(handles, [0, 5, 60]).map { $0 + #","VisibilityTimeout":\#($1)"# }
        let result = site.answer("ChangeMessageVisibilityBatch", members)
        #expect(ids("Failed", in: result) == ["e1"] && site.receive().bodies == ["a1"])
    }

    @Test(arguments: [0, 2, 10] as [UInt64])
    func `a run of deletes succeeds through an election`(milliseconds: UInt64) throws {
        let site = try Site()
        site.send(Self.ten)
        site.begin("DeleteMessageBatch", site.handles())
        site.harness.run(for: .milliseconds(milliseconds))
        site.harness.isolate(site.leader)
        #expect(ids("Successful", in: site.sqs.finish().json).count == 10)
        #expect(site.sqs.attributes(queue: site.queue).text("ApproximateNumberOfMessages") == "0")
    }

    @Test func `a NATS client cannot send a run`() throws {
        let site = try Site("q", nodes: 1)
        site.send(["a1", "a2"])
        let receipts = site.receive().messages.compactMap { $0.text("ReceiptHandle") }
        let entries: [AnswerRun.Entry] = receipts.compactMap { receipt in
            Array(receipt.utf8.dropFirst("q.workers.".utf8.count))
                .withUnsafeBytes(AckSubject.parse).map { AnswerRun.Entry($0, lease: nil) }
        }
        try #require(entries.count == 2)
        let (worker, payload) = (Worker(site.harness, on: 0), AnswerRun(entries).payload)
        let line = "PUB $JS.ACK.\(receipts[0]) \(worker.inbox) \(payload.count)\r\n"
        site.harness.send(worker.client, Array(line.utf8) + payload + "\r\n".utf8)
        #expect(site.harness.run { worker.client.replies.last?.contains("is invalid") == true })
        #expect(site.sqs.counts == ["0", "2", "0"])
    }
}
