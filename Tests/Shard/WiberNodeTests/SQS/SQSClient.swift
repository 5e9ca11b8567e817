import Testing
import WiberJSON
import WiberSQS

/// A client of SQS in the JSON encoding, on a cluster without users.
struct SQSClient {
    /// The body of a response, with its status.
    struct Reply {
        let status: Int
        let json: JSONObject

        /// The name of the error, or `OK`.
        var outcome: String {
            guard let type = json.text("__type") else { return "OK" }
            return Fault.allCases.first { $0.type == type }?.rawValue ?? type
        }
        var text: String { json.text("message") ?? "" }
        var messages: [JSONObject] { json.objects("Messages") }
        var bodies: [String] { messages.compactMap { $0.text("Body") } }
        /// The parameter for the first message's receipt.
        var receipt: String {
            #""ReceiptHandle":"\#(messages.first?.text("ReceiptHandle") ?? "")""#
        }
    }

    let worker: HTTPWorker
    private let harness: NodeHarness
    /// Further header lines, each with its line end.
    var lines = ""

    init(_ harness: NodeHarness, on node: Int? = nil) {
        self.harness = harness
        worker = HTTPWorker(harness, on: node)
    }

    /// Sends a request about a queue, whose `members` are JSON without the braces.
    func begin(_ operation: String, _ members: String = "", queue: String = "q") {
        let names = #""QueueUrl":"\#(queue)","QueueName":"\#(queue)""#
        let body = "{\(names)\(members.isEmpty ? "" : ",")\(members)}"
        let head =
            "POST / HTTP/1.1\r\nHost: localhost\r\nX-Amz-Target: AmazonSQS.\(operation)\r\n\(lines)"
        worker.client.rawInput = []
        harness.send(
            worker.client,
            Array("\(head)Content-Length: \(body.utf8.count)\r\n\r\n\(body)".utf8)
        )
    }

    func finish() -> Reply {
        let response = worker.finish()
        return Reply(
            status: response.status,
            json: JSONObject(Array(response.body.utf8)) ?? .init()
        )
    }

    @discardableResult
    func call(_ operation: String, _ members: String = "", queue: String = "q") -> Reply {
        begin(operation, members, queue: queue)
        return finish()
    }

    @discardableResult
    func send(_ body: String, _ more: String = "", queue: String = "q") -> Reply {
        call(
            "SendMessage",
            #""MessageBody":"\#(body)"\#(more.isEmpty ? "" : ",")\#(more)"#,
            queue: queue
        )
    }

    func receive(_ members: String = #""MaxNumberOfMessages":10"#, queue: String = "q") -> Reply {
        call("ReceiveMessage", members, queue: queue)
    }

    func attributes(queue: String = "q") -> JSONObject {
        call("GetQueueAttributes", #""AttributeNames":["All"]"#, queue: queue).json
            .object("Attributes") ?? JSONObject()
    }

    /// The numbers of visible, invisible and delayed messages.
    var counts: [String?] {
        let all = attributes()
        return ["", "NotVisible", "Delayed"].map { all.text("ApproximateNumberOfMessages\($0)") }
    }
}
