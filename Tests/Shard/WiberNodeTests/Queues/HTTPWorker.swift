import Testing
import WiberAuth
import WiberBase

/// A worker on the application port, which keeps its connection open.
struct HTTPWorker {
    /// The text of a complete response.
    struct Response {
        let head: String
        let body: String

        var status: Int { Int(head.dropFirst(9).prefix(3)) ?? 0 }
        var receipt: String { self["Wiber-Receipt"] ?? "none" }

        /// The status, followed by the code if the response is a problem.
        var summary: String {
            guard let start = body.firstRange(of: #""code":""#)?.upperBound else {
                return "\(status)"
            }
            return "\(status) \(body[start...].prefix { $0 != "\"" })"
        }

        subscript(name: String) -> String? {
            head.firstRange(of: "\n\(name): ").map {
                String(head[$0.upperBound...].prefix { !$0.isNewline })
            }
        }
    }

    let client: TestClient
    private let harness: NodeHarness

    /// Connects to a node, by default the last one.
    init(_ harness: NodeHarness, on node: Int? = nil) {
        self.harness = harness
        client = harness.connect(to: node ?? harness.machines.count - 1, port: .application)
    }

    /// Sends a `POST` request to a path after `/v1/`.
    func begin(_ path: String, _ body: String = "") { begin("POST", path, body) }

    /// Sends any request, and waits for its response.
    func ask(
        _ method: String,
        _ path: String,
        _ body: String = "",
        fields: String = "Host: localhost"
    ) -> Response {
        begin(method, path, body, fields)
        return finish()
    }

    func finish() -> Response {
        #expect(harness.run { response != nil })
        return response ?? Response(head: "", body: "")
    }

    func post(_ path: String, _ body: String = "") -> Response {
        begin(path, body)
        return finish()
    }

    /// Asks the queue `mail` for one job.
    func next(_ query: String = "wait=2s") -> Response {
        post("topics/mail/consumers/workers/next?\(query)")
    }

    /// Answers a delivery, and returns the summary of the response.
    func answer(_ delivery: Response, _ action: String, _ body: String = "") -> String {
        post("receipts/\(delivery.receipt)/\(action)", body).summary
    }

    private func begin(
        _ method: String,
        _ path: String,
        _ body: String,
        _ fields: String = "Host: localhost"
    ) {
        client.rawInput = []
        let head =
            "\(method) /v1/\(path) HTTP/1.1\r\n\(fields)\r\nContent-Length: \(body.utf8.count)"
        harness.send(client, Array("\(head)\r\n\r\n\(body)".utf8))
    }

    private var response: Response? {
        guard let input = client.rawInput, let gap = input.firstRange(of: [13, 10, 13, 10]) else {
            return nil
        }
        let head = String(decoding: input[..<gap.lowerBound].filter { $0 != 13 }, as: UTF8.self)
        let length = Response(head: head, body: "")["Content-Length"].flatMap { Int($0) } ?? 0
        guard input.count >= gap.upperBound + length else { return nil }
        return Response(head: head, body: String(decoding: input[gap.upperBound...], as: UTF8.self))
    }
}
