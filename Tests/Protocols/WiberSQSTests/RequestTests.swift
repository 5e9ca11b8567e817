import Testing
import WiberAppProtocol
import WiberBase

@testable import WiberSQS

@Suite("The two encodings of SQS")
struct RequestTests {
    private static func head(_ lines: String, path: String = "/") throws -> RequestHead {
        let text = Array("POST \(path) HTTP/1.1\r\nHost: h:1\r\n\(lines)\r\n".utf8)
        return try #require(text.withUnsafeBytes { try? RequestHead($0) })
    }

    private func json(_ operation: String, _ body: String) throws -> Request {
        let head = try Self.head("X-Amz-Target: AmazonSQS.\(operation)\r\n")
        return try Array(body.utf8).withUnsafeBytes { try Request(head, body: $0) }
    }

    private func form(_ body: String, path: String = "/") throws -> Request {
        let head = try Self.head("", path: path)
        return try Array(body.utf8).withUnsafeBytes { try Request(head, body: $0) }
    }

    private func fault(_ body: () throws -> some Any) -> Fault? {
        do { _ = try body() } catch { return (error as? Problem).map(Fault.init) }
        return nil
    }

    @Test func `both encodings yield the same parameters`() throws {
        let first = try json(
            "SendMessageBatch",
            """
            {"QueueUrl":"q","Later":[1],"Entries":[{"Id":"a","MessageBody":"x y\\u00e9",
            "DelaySeconds":3,"MessageAttributes":{"n":{"BinaryValue":"AP8=","DataType":"Binary"}},
            "MessageGroupId":null}]}
            """
        )
        let entry = "SendMessageBatchRequestEntry.1"
        let second = try form(
            "Action=SendMessageBatch&Version=2012-11-05&QueueUrl=q&\(entry).Id=a"
                + "&\(entry).MessageBody=x+y%C3%A9&\(entry).DelaySeconds=3"
                + "&\(entry).MessageAttribute.1.Name=n"
                + "&\(entry).MessageAttribute.1.Value.DataType=Binary"
                + "&\(entry).MessageAttribute.1.Value.BinaryValue=AP8%3D"
        )
        #expect(first.operation == second.operation && first.parameters == second.parameters)
    }

    @Test func `a form's list is in the order of its indexes, and one element needs none`() throws {
        let start = "Action=UntagQueue&"
        let keys = try form(start + "TagKey.10=b&TagKey.9=a").parameters.list("TagKeys")
        #expect(keys == [.text("a"), .text("b")])
        #expect(try form(start + "TagKey=a").parameters.list("TagKeys") == [.text("a")])
        #expect(try form(start + "TagKeys=").parameters.list("TagKeys").isEmpty)
    }

    @Test(arguments: [
        "TagKey.4294967296=a", "TagKey.0=a", "TagKey.-1=a", "TagKey.1=a&TagKey.1=b", "TagKey.1=%zz",
        "TagKey.1=a&QueueUrl=a&QueueUrl=b", "TagKey.1.Name=a",
        (1...200).map { "TagKey.\($0)=a" }.joined(separator: "&"),
        String(repeating: "&", count: 100_000),
    ])
    func `a hostile form is an invalid parameter`(text: String) {
        #expect(fault { try form("Action=UntagQueue&" + text) } == .invalidParameterValue)
    }

    @Test(arguments: [
        "[]", "{", "{}x", #"{"QueueUrl":1}"#, #"{"QueueUrl":"a","QueueUrl":"b"}"#,
        #"{"QueueUrl":"a","Queue\u0055rl":"b"}"#, #"{"QueueUrl":null,"QueueUrl":"b"}"#,
        #"{"Later":1,"Later":2}"#, #"{"DelaySeconds":1.5}"#,
        #"{"DelaySeconds":99999999999999999999}"#,
        #"{"MessageAttributes":{"a":{"BinaryValue":"*"}}}"#,
        #"{"A":"# + String(repeating: "[", count: 100_000),
    ])
    func `hostile JSON is an invalid parameter`(text: String) {
        #expect(fault { try json("SendMessage", text) } == .invalidParameterValue)
    }

    @Test(arguments: 0...34)
    func `a form's escapes are decoded at every offset`(offset: Int) throws {
        let plain = String(repeating: "x", count: offset)
        let start = "Action=SendMessage&MessageBody=\(plain)"
        let body = try form("\(start)%2B+%c3%A9\(plain)%25").parameters["MessageBody"]
        #expect(body == .text("\(plain)+ é\(plain)%"))
        for end in ["%", "%4", "%4g", "%+4"] {
            #expect(fault { try form(start + end) } == .invalidParameterValue)
        }
    }

    @Test func `the name of a member may have escapes`() throws {
        #expect(try json("DeleteQueue", #"{"Queue\u0055rl":"mail"}"#).queue().name == "mail")
    }

    @Test(arguments: Operation.allCases)
    func `an operation is found by its name, and is a batch if it has entries`(
        operation: Operation
    ) {
        #expect(operation.name.utf8.withUnsafeBytes(Operation.init) == operation)
        #expect(operation.isBatch == operation.input.contains { $0.name == "Entries" })
    }

    @Test func `a request needs a known operation and its required parameters`() {
        #expect(fault { try form("QueueName=a") } == .missingAction)
        #expect(fault { try form("Action=Publish") } == .invalidAction)
        #expect(fault { try json("CreateQueue", "") } == .missingParameter)
        #expect(fault { try json("DeleteQueue", "{}").queue() } == .missingParameter)
    }

    @Test(arguments: [
        "mail", "http://other:1/999/mail", "http://h/1/mail/", "arn:aws:sqs:eu-west-1:1:mail",
    ])
    func `only the name in an address counts`(address: String) throws {
        #expect(try json("DeleteQueue", #"{"QueueUrl":"\#(address)"}"#).queue().name == "mail")
        #expect(try form("Action=DeleteQueue", path: "/1/mail").queue().name == "mail")
    }

    @Test(arguments: [("a.fifo", "a~fifo"), ("KV_a", "~KV_a"), ("DELAYED_a", "~DELAYED_a")])
    func `a name and its topic lead to each other`(name: String, topic: String) {
        #expect(QueueName(name.utf8)?.topic == ByteString(topic))
        #expect(QueueName(topic: ByteString(topic))?.name == ByteString(name))
        #expect(QueueName(topic: "~a") == nil && QueueName(topic: "KV_a") == nil)
    }

    @Test(arguments: ["", ".fifo", "a.b", "*", ">", "~", "a%2Fb", "a\nb", "a~fifo"])
    func `a name cannot change the meaning of a subject`(name: String) {
        #expect(QueueName(name.utf8) == nil)
    }

    @Test func `XML escapes a carriage return, and replaces what it cannot have`() {
        let result: Record = ["Tags": .record(["a<": .bytes([13, 0x26, 0, 0xff])])]
        let body = Encoding.query.response(result, of: .listQueueTags, id: []).body
        let expected = "<Tag><Key>a&lt;</Key><Value>&#xD;&amp;\u{fffd}\u{fffd}</Value></Tag>"
        #expect(String(decoding: body, as: UTF8.self).contains(expected))
    }

    @Test(arguments: [ErrorCode.quota, .overloaded, .noLeader, .unknown, .copy, .diskFull])
    func `every temporary failure has the status 503`(code: ErrorCode) {
        #expect(Encoding.json.response(for: Problem(code, ""), id: []).status == 503)
    }
}
