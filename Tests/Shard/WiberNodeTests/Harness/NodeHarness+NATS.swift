import Testing
import WiberBase

@testable import WiberNode

/// NATS publishes with headers, and their acknowledgements.
extension NodeHarness {
    /// A NATS client that is subscribed to its acknowledgements.
    func natsClient(_ nodeIndex: Int) -> TestClient {
        let client = connect(to: nodeIndex)
        send(client, Array("CONNECT {\"headers\":true}\r\nSUB ack.\(client.name) 1\r\n".utf8))
        return client
    }

    /// Publishes with headers and returns the acknowledgement.
    func publish(_ client: TestClient, _ subject: String, _ headers: String...) -> String {
        let count = client.messages.count
        begin(client, subject, headers)
        _ = run { client.messages.count > count }
        return client.replies.last ?? ""
    }

    /// Publishes with headers, and does not wait for the acknowledgement.
    func begin(_ client: TestClient, _ subject: String, _ headers: [String]) {
        let block = "NATS/1.0\r\n" + headers.map { $0 + "\r\n" }.joined() + "\r\n"
        let size = block.utf8.count
        let head = "HPUB \(subject) ack.\(client.name) \(size) \(size + 1)\r\n"
        send(client, Array((head + block + "x\r\n").utf8))
    }

    /// The sequences that SUB delivers from a node, checked against HISTORY.
    func sequences(_ nodeIndex: Int, of topic: String = "news") -> [UInt64] {
        let before = history(nodeIndex, of: topic)
        let client = connect(to: nodeIndex)
        ask(client, "SUB \(topic) 1")
        run(for: .milliseconds(500))
        let delivered = client.messages.compactMap { UInt64($0.split(separator: " ")[2]) }
        disconnect(client)
        // Messages may expire between the two requests.
        #expect(delivered == before || history(nodeIndex, of: topic) != before)
        return delivered
    }

    private func history(_ nodeIndex: Int, of topic: String) -> [UInt64] {
        let reply = ask(node: nodeIndex, "HISTORY \(topic) 1 1000").joined()
        return reply.split(separator: "{\"sequence\":").dropFirst().compactMap {
            UInt64($0.prefix { $0.isNumber || $0 == "\"" }.filter(\.isNumber))
        }
    }
}
