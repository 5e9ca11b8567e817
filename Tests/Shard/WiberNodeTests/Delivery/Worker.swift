import Testing
import WiberBase
import WiberShardContext

/// A NATS client that consumes from the stream `S`.
struct Worker {
    let harness: NodeHarness
    let client: TestClient
    let inbox: String

    init(_ harness: NodeHarness, on nodeIndex: Int, name: String? = nil) {
        self.harness = harness
        client = harness.connect(to: nodeIndex)
        inbox = "in.\(client.name)"
        let named = name.map { #","name":"\#($0)""# } ?? ""
        send("CONNECT {\"headers\":true,\"verbose\":false\(named)}\r\nSUB \(inbox) 1\r\n")
    }

    /// The ack subjects of the messages that were delivered.
    var ackSubjects: [String] {
        client.deliveries.compactMap {
            $0.split(separator: " ").first { $0.hasPrefix("$JS.ACK") }.map(String.init)
        }
    }

    /// The stream sequences of the messages that were delivered.
    var sequences: [UInt64] { ackSubjects.compactMap { UInt64($0.split(separator: ".")[5]) } }

    /// The status lines that were received, without the version.
    var statuses: [String] {
        client.replies.filter { $0.hasPrefix("NATS/1.0 ") }.map { String($0.dropFirst(9)) }
    }

    /// The number of empty messages and outcomes, which confirm acknowledgements.
    var confirmations: Int {
        client.messages.count { $0 == "MSG \(inbox) 1 0" }
            + client.replies.count { $0.hasPrefix(#"{"outcome":"#) }
    }

    func send(_ text: String) { harness.send(client, Array(text.utf8)) }

    /// Returns a `PUB` whose reply goes to the inbox.
    func request(_ subject: String, _ payload: String = "") -> String {
        "PUB \(subject) \(inbox) \(payload.utf8.count)\r\n\(payload)\r\n"
    }

    func pull(_ payload: String, from consumer: String = "C") {
        send(request("$JS.API.CONSUMER.MSG.NEXT.S.\(consumer)", payload))
    }

    func waitForMessages(_ count: Int, within span: Instant.Span = .seconds(5)) -> Bool {
        // The harness asks after every step, and the first comparison is much cheaper.
        harness.run(within: span) { client.deliveries.count >= count && ackSubjects.count >= count }
    }
}

extension NodeHarness {
    /// Sends a request to a subject below `$JS.API.CONSUMER.`, and returns the response.
    @discardableResult
    func consumerAPI(_ subject: String, _ payload: String = "", at nodeIndex: Int = 0) -> String {
        let command = AdminCommand.jetStream(
            subject: "CONSUMER." + subject,
            payload: Array(payload.utf8)
        )
        guard case .message(let json) = administer(at: nodeIndex, command) else {
            return "no response"
        }
        return String(decoding: json, as: UTF8.self)
    }

    /// Creates a consumer of the stream `S`, by default a durable one with explicit acks.
    @discardableResult
    func addConsumer(_ name: String = "C", _ settings: String? = nil, more: String = "") -> String {
        let settings = settings ?? #""durable_name":"\#(name)","ack_policy":"explicit""#
        let config = #"{"name":"\#(name)",\#(settings)\#(more.isEmpty ? "" : ",")\#(more)}"#
        return consumerAPI("CREATE.S.\(name)", #"{"stream_name":"S","config":\#(config)}"#)
    }
}
