import WiberAppProtocol
import WiberAuth
import WiberBase
import WiberSQS
import WiberShardContext

/// Sends signed SQS requests to a whole node, whose queue `q` has a running and a waiting job.
///
/// The byte 0xff ends each ``SQSInput``. The word `RECEIPT` stands for the running job's handle.
///
/// 1. Nothing traps, and no turn exceeds its limit.
///
/// 2. Each request gets one well-formed response.
///
/// 3. The node is healthy, so no response blames it.
final class SQSNodeProbe {
    private static let requestsMax = 8
    private static let setup = [
        "CreateQueue\n" + #"{"QueueName":"q"}"#,
        "/1/q\nAction=SendMessage&MessageBody=a",
        "/1/q\nAction=SendMessage&MessageBody=b",
        "/1/q\nAction=ReceiveMessage",
    ]

    private let node: FuzzedNode
    private var connection = ConnectionID(rawValue: 0)
    private var output: [UInt8] = []

    static func check(_ bytes: UnsafeRawBufferPointer) {
        var user = User(name: "user", proof: .password(Secret("pw")))
        user.accessKey =
            .configured(
                id: ByteString(SQSInput.signer.keyID),
                secret: Secret(SQSInput.signer.secret)
            )
        guard let node = try? FuzzedNode(access: AccessPolicy(users: [user]), app: AppSettings())
        else { return invariant(false, "an empty disk opens") }
        let probe = SQSNodeProbe(node)
        let message = setup.map { probe.send(Array($0.utf8)) }.last ?? []
        guard let tag = message.firstRange(of: "<ReceiptHandle>".utf8) else {
            return invariant(false, "a new queue delivers its message")
        }
        let receipt = message[tag.upperBound...].prefix { $0 != UInt8(ascii: "<") }
        for piece in bytes.split(separator: 0xff).prefix(requestsMax) {
            var request = Array(piece)
            if let word = request.firstRange(of: "RECEIPT".utf8) { request[word] = receipt }
            _ = probe.send(request)
        }
    }

    private init(_ node: FuzzedNode) {
        self.node = node
        node.output = { [unowned self] in output += $1 }
        node.run(turns: 12)
    }

    /// Sends a request on a new connection, and returns the body of its response.
    private func send(_ bytes: [UInt8]) -> [UInt8] {
        let input = SQSInput(bytes)
        let request = input.signed
        // The target `http` has the requests with a malformed head, and those for other routes.
        guard let head = try? request.withUnsafeBytes({ try RequestHead($0) }),
            !head.path.starts(with: "/v1/".utf8)
        else { return [] }
        connection = ConnectionID(rawValue: connection.rawValue + 2)
        output = []
        node.open(connection, port: .application)
        node.send(request, on: connection)
        // A long poll takes up to 20 seconds.
        for round in 0..<200 where output.isEmpty {
            node.run(turns: 2, pause: .milliseconds(round < 50 ? 10 : 100))
        }
        guard let end = output.firstRange(of: "\r\n\r\n".utf8) else {
            invariant(false, "each request gets a response")
            return []
        }
        let body = Array(output[end.upperBound...])
        invariant(!output.starts(with: "HTTP/1.1 5".utf8), "a healthy node serves each request")
        SQSInput.checkResponse(body, isJSON: input.isJSON)
        node.close(connection)
        return body
    }
}
