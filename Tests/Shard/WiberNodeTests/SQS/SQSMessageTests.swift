import Testing
import WiberAuth
import WiberBase
import WiberJSON
import WiberJetStream
import WiberShardContext

@testable import WiberNode

@Suite("Messages of SQS")
struct SQSMessageTests {
    private let desk = JobDesk(nodes: 3) { $0.app = AppSettings() }
    private var harness: NodeHarness { desk.harness }
    /// The queue's leader, which `sqs` is not connected to.
    private let leader: Int
    private let sqs: SQSClient

    init() throws {
        #expect(SQSClient(desk.harness).call("CreateQueue").outcome == "OK")
        leader = try #require(desk.harness.leader("q"))
        sqs = SQSClient(desk.harness, on: (leader + 1) % 3)
    }

    private func batch(_ members: [String]) -> String {
        let entries = members.enumerated().map { #"{"Id":"e\#($0)",\#($1)}"# }
        return #""Entries":[\#(entries.joined(separator: ","))]"#
    }

    @Test func `a message is invisible for its timeout, and gone after its delete`() {
        let id = sqs.send("a").json.text("MessageId")
        let first = sqs.receive(#""VisibilityTimeout":2,"AttributeNames":["All"]"#)
        #expect(first.bodies == ["a"] && first.messages.first?.text("MessageId") == id)
        #expect(sqs.counts == ["0", "1", "0"] && sqs.receive().json.names.isEmpty)
        harness.run(for: .seconds(3))
        #expect(sqs.counts == ["1", "0", "0"])
        let second = sqs.receive(#""AttributeNames":["All"]"#)
        let facts = [first, second].map { $0.messages.first?.object("Attributes") }
        #expect(facts.map { $0?.text("ApproximateReceiveCount") } == ["1", "2"])
        for name in ["SentTimestamp", "ApproximateFirstReceiveTimestamp"] {
            #expect(facts[0]?.text(name) != nil && facts[0]?.text(name) == facts[1]?.text(name))
        }
        let change = sqs.call("ChangeMessageVisibility", first.receipt + #","VisibilityTimeout":5"#)
        #expect(change.outcome == "OK")
        for reply in [second, second, first] {
            #expect(sqs.call("DeleteMessage", reply.receipt).outcome == "OK")
        }
        #expect(sqs.counts == ["0", "0", "0"])
    }

    @Test func `a visibility of zero makes a message due at once`() {
        sqs.send("a")
        #expect(sqs.receive(#""VisibilityTimeout":0"#).bodies == ["a"])
        let second = sqs.receive()
        #expect(second.bodies == ["a"])
        let change = sqs.call(
            "ChangeMessageVisibility",
            second.receipt + #","VisibilityTimeout":0"#
        )
        #expect(change.outcome == "OK" && sqs.receive().bodies == ["a"])
    }

    @Test func `an invalid entry fails alone, and the others keep their order`() {
        let bodies = ["a", #"\u0000"#, "b", #"\ud800"#, "c"].map { #""MessageBody":"\#($0)""# }
        let sent = sqs.call("SendMessageBatch", batch(bodies)).json
        #expect(sent.objects("Failed").map { $0.text("Id") } == ["e1", "e3"])
        let reply = sqs.receive()
        #expect(reply.bodies == ["a", "b", "c"])
        let ids = sent.objects("Successful").map { $0.text("MessageId") }
        #expect(reply.messages.map { $0.text("MessageId") } == ids)
        let handles =
            reply.messages.map { $0.text("ReceiptHandle") ?? "" } + ["mail.workers.1.1.1.1.0"]
        let deleted = sqs.call(
            "DeleteMessageBatch",
            batch(handles.map { #""ReceiptHandle":"\#($0)""# })
        )
        #expect(
            deleted.json.objects("Failed").map { $0.text("Code") } == ["ReceiptHandleIsInvalid"]
        )
        #expect(sqs.counts == ["0", "0", "0"])
    }

    @Test(arguments: ["amz-sdk-invocation-id", "aws-sdk-invocation-id"])
    func `a request that an SDK repeats through another node has one effect`(header: String) {
        var clients = [sqs, SQSClient(harness, on: leader)]
        for index in 0...1 { clients[index].lines = "\(header): 1\r\n" }
        let same = batch([#""MessageBody":"a""#, #""MessageBody":"a""#])
        let sent = clients.map { $0.call("SendMessageBatch", same).json.bytes }
        #expect(sent[0] == sent[1] && sqs.counts == ["2", "0", "0"])
        let received = clients.map { $0.receive("").messages.first?.text("MessageId") }
        #expect(received[0] == received[1] && sqs.counts == ["1", "1", "0"])
    }

    @Test func `a message's own delay replaces that of its queue`() {
        sqs.call("SetQueueAttributes", #""Attributes":{"DelaySeconds":"5"}"#)
        sqs.send("late")
        sqs.send("now", #""DelaySeconds":0"#)
        sqs.send("tomorrow", #""DelaySeconds":86400"#)
        #expect(sqs.counts == ["1", "0", "2"] && sqs.receive().bodies == ["now"])
        #expect(sqs.receive(#""WaitTimeSeconds":10"#).bodies == ["late"])
    }

    @Test(arguments: [
        "SendMessage", "ReceiveMessage", "DeleteMessage", "ChangeMessageVisibility",
        "GetQueueAttributes", "SetQueueAttributes", "PurgeQueue", "CreateQueue", "DeleteQueue",
    ])
    func `the loss of the leader is invisible`(operation: String) {
        sqs.send("first")
        let receipt = sqs.receive().receipt
        sqs.send("second")
        let members =
            receipt + #","MessageBody":"third","VisibilityTimeout":60,"AttributeNames":["All"],"#
            + #""Attributes":{"VisibilityTimeout":"30"}"#
        sqs.begin(operation, members)
        harness.isolate(leader)
        let reply = sqs.finish()
        #expect(reply.outcome == "OK")
        if operation == "ReceiveMessage" { #expect(reply.bodies == ["second"]) }
        if operation == "SendMessage" { #expect(sqs.counts == ["2", "1", "0"]) }
    }

    @Test(arguments: ["SendMessage", "ReceiveMessage", "DeleteMessage", "ListQueues"])
    func `a node without a majority answers 503 after eight seconds`(operation: String) {
        sqs.send("a")
        let members = sqs.receive().receipt + #","MessageBody":"b""#
        harness.isolate((leader + 1) % 3)
        let start = harness.time(0).now
        #expect(sqs.call(operation, members).status == 503)
        #expect((8...12).contains(harness.time(0).now.since(start).nanoseconds / 1_000_000_000))
    }

    @Test func `a message of one mebibyte passes, with all its bytes escaped`() {
        let body = String(repeating: #"\u0041"#, count: 1 << 20)
        #expect(sqs.send(body).outcome == "OK")
        #expect(sqs.send(body + "A").outcome == "InvalidParameterValue")
        #expect(sqs.receive().bodies.map(\.utf8.count) == [1 << 20])
    }

    @Test func `NATS and SQS share the jobs of another queue`() {
        desk.add("a")
        let reply = sqs.receive(
            #""AttributeNames":["All"],"MessageAttributeNames":["All"]"#,
            queue: "mail"
        )
        let message = reply.messages.first
        #expect(message?.object("Attributes")?.text("MessageGroupId") == "acme")
        #expect(message?.object("MessageAttributes")?.names == ["Wiber-Job-Id"])
        #expect(sqs.call("DeleteMessage", reply.receipt, queue: "mail").outcome == "OK")
        #expect(desk.state("a") == .done)
        let id = sqs.send("b", #""MessageGroupId":"acme""#, queue: "mail").json.text("MessageId")
        #expect(desk.state(id ?? "") == .waiting)
    }

    @Test func `a deleted queue ends a long poll, and its handles do not fit the next queue`() {
        sqs.send("old")
        let old = sqs.receive().receipt
        sqs.begin("ReceiveMessage", #""WaitTimeSeconds":20"#)
        let other = SQSClient(harness, on: leader)
        #expect(other.call("DeleteQueue").outcome == "OK")
        #expect(sqs.finish().outcome == "QueueDoesNotExist")
        #expect(sqs.call("DeleteMessage", old).outcome == "QueueDoesNotExist")
        other.call("CreateQueue")
        sqs.send("new")
        #expect(sqs.receive().bodies == ["new"] && sqs.call("DeleteMessage", old).outcome == "OK")
        #expect(sqs.counts == ["0", "1", "0"])
    }

    @Test func `a purge removes the messages in every state`() {
        sqs.send("running")
        _ = sqs.receive()
        sqs.send("waiting")
        sqs.send("delayed", #""DelaySeconds":5"#)
        #expect(sqs.call("PurgeQueue").outcome == "OK" && sqs.counts == ["0", "0", "0"])
    }

    @Test func `a send reaches only its queue, so that no hub stores it again`() {
        let subscriber = harness.natsClient(leader)
        harness.send(subscriber, Array("SUB q.> 1\r\n".utf8))
        harness.run(for: .seconds(1))
        #expect(sqs.send("a").outcome == "OK" && sqs.counts == ["1", "0", "0"])
        #expect(subscriber.messages.isEmpty)
    }

    @Test func `a send that a cut-off leader has logged is not called unstored`() {
        let own = SQSClient(harness, on: leader)
        harness.isolate(leader)
        #expect(own.send("a").json.text("message")?.contains("may or may not") == true)
    }
}
