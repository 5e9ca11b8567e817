import Testing
import WiberAuth
import WiberBase
import WiberJSON
import WiberShardContext

@testable import WiberNode

@Suite("What clients expect of SQS beyond its service model")
struct SQSCompatibilityTests {
    private static let fifo = #""Attributes":{"FifoQueue":"true"}"#

    private let harness: NodeHarness
    private let sqs: SQSClient

    init() { self.init { _ in } }

    private init(_ change: (inout NodeHarness.Options) -> Void) {
        harness = NodeHarness.mqtt(nodes: 3) {
            $0.app = AppSettings()
            change(&$0)
        }
        sqs = SQSClient(harness)
        #expect(sqs.call("CreateQueue").status == 200)
    }

    @Test(arguments: [
        ("ReceiveMessage", #""WaitTimeSeconds":60"#, "InvalidParameterValueException"),
        ("SendMessage", "", "MissingRequiredParameterException"),
        ("CancelMessageMoveTask", #""TaskHandle":"nonsense""#, "InvalidParameterValueException"),
        ("Publish", "", "UnknownOperationException"),
    ])
    func `an error outside the model has the type of AWS`(
        operation: String,
        members: String,
        type: String
    ) {
        let reply = sqs.call(operation, members)
        #expect(reply.json.text("__type") == "com.amazon.coral.service#\(type)")
    }

    @Test(arguments: [("SetQueueAttributes", "true"), ("CreateQueue", "false")])
    func `a standard queue does not know FifoQueue`(operation: String, value: String) {
        let reply = sqs.call(operation, #""Attributes":{"FifoQueue":"\#(value)"}"#)
        #expect(reply.outcome == "InvalidAttributeName")
    }

    @Test func `errors have the phrases that programs search for`() {
        #expect(sqs.receive(queue: "r").text.contains("The specified queue does not exist"))
        sqs.call("SetQueueAttributes", #""Attributes":{"MaximumMessageSize":"1024"}"#)
        let large = sqs.send(String(repeating: "x", count: 1_025))
        #expect(large.text.contains("Message must be shorter than 1024 bytes"))
        sqs.call("CreateQueue", Self.fifo, queue: "q.fifo")
        sqs.send("a", #""MessageGroupId":"a","MessageDeduplicationId":"1""#, queue: "q.fifo")
        let receipt = sqs.receive(#""VisibilityTimeout":1"#, queue: "q.fifo").receipt
        harness.run(for: .seconds(2))
        for operation in ["DeleteMessage", "ChangeMessageVisibility"] {
            let reply = sqs.call(operation, receipt + #","VisibilityTimeout":5"#, queue: "q.fifo")
            #expect(reply.text.contains("The receipt handle has expired"))
        }
    }

    @Test(arguments: [0, 600])
    func `an old handle has no effect, and is accepted while its message exists`(seconds: Int) {
        sqs.send("a")
        let old = sqs.receive(#""VisibilityTimeout":0"#).receipt
        _ = sqs.receive(#""VisibilityTimeout":5"#)
        let change = old + #","VisibilityTimeout":\#(seconds)"#
        #expect(sqs.call("ChangeMessageVisibility", change).status == 200)
        #expect(sqs.counts == ["0", "1", "0"])
        harness.run(for: .seconds(6))
        #expect(sqs.counts == ["1", "0", "0"])
        #expect(sqs.call("DeleteMessage", old).status == 200)
        #expect(sqs.call("ChangeMessageVisibility", change).text.contains("Message does not exist"))
        sqs.call("DeleteQueue")
        sqs.call("CreateQueue")
        sqs.send("with the same sequence")
        #expect(sqs.call("ChangeMessageVisibility", change).status == 400)
    }

    @Test func `a request's trace is that of its messages, and does not hide a repetition`() {
        var traced = sqs
        for span in 1...2 {
            traced.lines = "X-Amzn-Trace-Id: Root=1;Parent=\(span)\r\namz-sdk-invocation-id: 1\r\n"
            #expect(traced.send("a").json["MD5OfMessageSystemAttributes"] == nil)
        }
        let own = #"{"AWSTraceHeader":{"DataType":"String","StringValue":"Root=2"}}"#
        traced.call(
            "SendMessageBatch",
            #""Entries":[{"Id":"b","MessageBody":"b"},"#
                + #"{"Id":"c","MessageBody":"c","MessageSystemAttributes":\#(own)}]"#
        )
        traced.lines = "X-Amzn-Trace-Id: \(String(repeating: "x", count: 513))\r\n"
        traced.send("d")
        let reply = sqs.receive(#""MaxNumberOfMessages":10,"AttributeNames":["AWSTraceHeader"]"#)
        let traces = reply.messages.map { $0.object("Attributes")?.text("AWSTraceHeader") }
        #expect(traces == ["Root=1;Parent=1", "Root=1;Parent=2", "Root=2", nil])
    }

    @Test func `an attribute can fill a message, which keeps it in a dead-letter queue`() {
        func attribute(_ value: String) -> String {
            #""MessageAttributes":{"a":{"DataType":"String","StringValue":"\#(value)"}}"#
        }
        sqs.call("CreateQueue", queue: "dead")
        let policy = #"{\"deadLetterTargetArn\":\"arn:aws:sqs:r:1:dead\",\"maxReceiveCount\":1}"#
        sqs.call("SetQueueAttributes", #""Attributes":{"RedrivePolicy":"\#(policy)"}"#)
        let value = String(repeating: "%", count: (1 << 20) - "xaString".utf8.count)
        #expect(sqs.send("x", attribute(value + "%")).status == 400)
        #expect(sqs.send("x", attribute(value)).status == 200)
        #expect(sqs.receive(#""VisibilityTimeout":0"#).bodies == ["x"])
        #expect(sqs.receive(#""WaitTimeSeconds":1"#).bodies.isEmpty)
        let moved = sqs.receive(
            #""WaitTimeSeconds":5,"MessageAttributeNames":["a"]"#,
            queue: "dead"
        )
        let returned = moved.messages.first?.object("MessageAttributes")?.object("a")
        let isSame = returned?.text("StringValue") == value
        #expect(moved.bodies == ["x"] && isSame)
    }

    @Test(arguments: [false, true])
    func `a waiting poll takes nothing from a new queue of its name`(isCutOff: Bool) throws {
        let leader = try #require(harness.leader("q"))
        let node = (leader + 1) % 3
        let (waiting, other) = (SQSClient(harness, on: node), SQSClient(harness, on: leader))
        waiting.begin("ReceiveMessage", #""WaitTimeSeconds":20"#)
        harness.run(for: .seconds(1))
        if isCutOff { harness.isolate(node) }
        #expect(other.call("DeleteQueue").status == 200 && other.call("CreateQueue").status == 200)
        #expect(other.send("new").status == 200)
        harness.heal()
        #expect(waiting.finish().outcome == "QueueDoesNotExist")
        #expect(other.receive().bodies == ["new"])
    }

    @Test func `a node that learns late of a new queue serves a later poll from it`() throws {
        let leader = try #require(harness.leader("q"))
        let node = (leader + 1) % 3
        let (late, other) = (SQSClient(harness, on: node), SQSClient(harness, on: leader))
        harness.isolate(node)
        #expect(other.call("DeleteQueue").status == 200 && other.call("CreateQueue").status == 200)
        #expect(other.send("new").status == 200)
        late.begin("ReceiveMessage", #""WaitTimeSeconds":20"#)
        harness.run(for: .milliseconds(100))
        harness.heal()
        #expect(late.finish().bodies == ["new"])
    }

    @Test func `a queue reports encryption only while the operator declares it`() {
        let site = Self { $0.app?.isVolumeEncrypted = true }
        let name = "SqsManagedSseEnabled"
        let wish = #""Attributes":{"\#(name)":"true"}"#
        #expect(site.sqs.attributes().text(name) == "false")
        #expect(site.sqs.call("SetQueueAttributes", wish).status == 200)
        #expect(site.sqs.attributes().text(name) == "true")
        site.harness.options.app?.isVolumeEncrypted = false
        site.harness.kill(0)
        site.harness.start(0)
        #expect(site.harness.becomesReady(0))
        let restarted = SQSClient(site.harness, on: 0)
        #expect(restarted.attributes().text(name) == "false")
        #expect(restarted.call("CreateQueue", wish, queue: "r").outcome == "InvalidAttributeValue")
    }

    @Test func `an account's max_ack_pending lowers the limit of a new queue`() {
        harness.reloadTenants { $0["B"]?.jetStream?.all.ackPending = 2 }
        var tenant = SQSClient(harness)
        // B:pw
        tenant.lines = "Authorization: Basic Qjpwdw==\r\n"
        for _ in 0..<2 { #expect(tenant.call("CreateQueue").status == 200) }
        for body in ["a", "b", "c"] { tenant.send(body) }
        #expect(tenant.receive().bodies == ["a", "b"])
    }
}
