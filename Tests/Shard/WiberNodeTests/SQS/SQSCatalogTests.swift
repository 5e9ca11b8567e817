import Testing
import WiberAuth
import WiberBase
import WiberCluster
import WiberJSON
import WiberMeta
import WiberShardContext

@testable import WiberNode

@Suite("Queues of SQS")
struct SQSCatalogTests {
    private let desk = JobDesk(nodes: 3) { $0.app = AppSettings() }
    private var harness: NodeHarness { desk.harness }

    @Test func `fifty workers can create one queue at once`() {
        let clients = (0..<50).map { SQSClient(harness, on: $0 % 3) }
        for (index, client) in clients.enumerated() {
            client.begin(
                "CreateQueue",
                index.isMultiple(of: 2) ? "" : #""Attributes":{"VisibilityTimeout":"30"}"#
            )
        }
        let urls = clients.map { $0.finish().json.text("QueueUrl") }
        #expect(Set(urls) == ["http://localhost/123456789012/q"])
    }

    @Test(arguments: [
        ("VisibilityTimeout", "0", "43200"), ("DelaySeconds", "901", "0"),
        ("MaximumMessageSize", "1024", "1048576"), ("MessageRetentionPeriod", "60", "1209600"),
        ("ReceiveMessageWaitTimeSeconds", "20", "0"),
    ])
    func `an attribute reads back on another node`(name: String, first: String, second: String) {
        let (sqs, other) = (SQSClient(harness, on: 0), SQSClient(harness, on: 1))
        func giving(_ value: String) -> String { #""Attributes":{"\#(name)":"\#(value)"}"# }
        #expect(sqs.call("CreateQueue", giving(first)).outcome == "OK")
        #expect(other.attributes().text(name) == first)
        #expect(other.call("CreateQueue").outcome == "OK")
        #expect(other.call("CreateQueue", giving(second)).outcome == "QueueNameExists")
        #expect(sqs.call("SetQueueAttributes", giving("-1")).outcome == "InvalidAttributeValue")
        #expect(sqs.call("SetQueueAttributes", giving(second)).outcome == "OK")
        #expect(other.attributes().text(name) == second)
    }

    @Test func `simultaneous changes of one queue all take effect`() {
        let clients = (0..<6).map { SQSClient(harness, on: $0 % 3) }
        clients[0].call("CreateQueue", #""tags":{"old":"","a.*\n":"é"}"#)
        clients[0].begin("SetQueueAttributes", #""Attributes":{"VisibilityTimeout":"7"}"#)
        clients[1].begin("SetQueueAttributes", #""Attributes":{"DelaySeconds":"8"}"#)
        clients[2].begin("UntagQueue", #""TagKeys":["old"]"#)
        for index in 3...5 { clients[index].begin("TagQueue", #""Tags":{"t\#(index)":"x"}"#) }
        #expect(clients.allSatisfy { $0.finish().outcome == "OK" })
        let tags = clients[0].call("ListQueueTags").json.object("Tags")
        #expect(tags?.names == ["a.*\n", "t3", "t4", "t5"])
        let all = clients[0].attributes()
        #expect(all.text("VisibilityTimeout") == "7" && all.text("DelaySeconds") == "8")
    }

    @Test func `a plain topic is no queue, and a bucket's name stays free`() {
        let sqs = SQSClient(harness)
        #expect(desk.text("STREAM.CREATE.plain", #"{"name":"plain"}"#).contains("did_create"))
        #expect(sqs.call("CreateQueue", queue: "plain").outcome == "QueueNameExists")
        for operation in ["GetQueueUrl", "PurgeQueue", "DeleteQueue", "ReceiveMessage"] {
            #expect(sqs.call(operation, queue: "plain").outcome == "QueueDoesNotExist")
        }
        #expect(sqs.call("CreateQueue", queue: "KV_a").outcome == "OK")
        #expect(sqs.send("a", queue: "KV_a").outcome == "OK")
        #expect(sqs.receive(queue: "KV_a").bodies == ["a"] && harness.leader("KV_a") == nil)
        let first = sqs.call("ListQueues", #""MaxResults":1"#).json
        let rest = sqs.call("ListQueues", #""NextToken":"\#(first.text("NextToken") ?? "")""#).json
        let urls = first.texts("QueueUrls") + rest.texts("QueueUrls")
        #expect(urls.map { $0.dropFirst(30) } == ["KV_a", "mail"] && rest["NextToken"] == nil)
    }

    @Test func `a page of another website changes nothing`() {
        var sqs = SQSClient(harness)
        sqs.lines = "Origin: https://evil.example\r\n"
        #expect(sqs.call("DeleteQueue", queue: "mail").outcome == "AccessDenied")
        let image = harness.http("GET /?Action=DeleteQueue&QueueUrl=mail")
        harness.run(for: .seconds(1))
        #expect(
            String(decoding: image.rawInput ?? [], as: UTF8.self).contains("UnsupportedOperation")
        )
        #expect(harness.leader("mail") != nil)
    }

    @Test func `a user sees and uses only the queues of its permissions`() {
        SQSClient(harness).call("CreateQueue")
        let rules = SubjectRules(allow: ["q.acme"].compactMap { SubjectRule($0) })
        let tenant = User(name: "acme", proof: .none, permissions: Permissions(publish: rules))
        for node in 0..<3 {
            harness.handle(
                node,
                .accessReloaded(AccessPolicy(users: [tenant], anonymousUser: "acme"))
            )
        }
        let sqs = SQSClient(harness)
        #expect(sqs.call("ListQueues").json.texts("QueueUrls").map { $0.dropFirst(30) } == ["q"])
        #expect(sqs.call("GetQueueUrl", queue: "mail").outcome == "QueueDoesNotExist")
        #expect(sqs.call("CreateQueue").outcome == "OK" && sqs.counts == [nil, nil, nil])
        #expect(sqs.attributes().text("VisibilityTimeout") == "30")
        #expect(sqs.send("a", #""MessageGroupId":"acme""#).outcome == "OK")
        let members = #""MessageBody":"a","Tags":{"a":"b"},"Attributes":{"DelaySeconds":"1"}"#
        let operations = [
            "SendMessage", "ReceiveMessage", "PurgeQueue", "DeleteQueue", "TagQueue", "CreateQueue",
            "SetQueueAttributes", "ListQueueTags", "GetQueueAttributes",
        ]
        for operation in operations {
            for queue in ["mail", "missing"] {
                #expect(sqs.call(operation, members, queue: queue).outcome == "AccessDenied")
            }
        }
    }

    @Test(arguments: ["ReceiveMessage", "GetQueueAttributes", "CreateQueue"])
    func `any later request finishes an interrupted creation`(operation: String) {
        let first = SQSClient(harness)
        first.begin("CreateQueue", #""Attributes":{"VisibilityTimeout":"600"}"#)
        #expect(harness.run { harness.machines[0].core?.cluster.meta.state.topicCount == 2 })
        harness.disconnect(first.worker.client)
        harness.run(for: .seconds(3))
        #expect(desk.text("CONSUMER.INFO.q.workers").contains("consumer not found"))
        let sqs = SQSClient(harness)
        #expect(sqs.call(operation, #""AttributeNames":["All"]"#).outcome == "OK")
        #expect(desk.text("CONSUMER.INFO.q.workers").number(of: "ack_wait") == 600_000_000_000)
    }
}
