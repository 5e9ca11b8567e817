import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberJSON
import WiberJetStream
import WiberPeerProtocol
import WiberShardContext
import WiberTransport

/// The steps of one traced message on this node, in the JSON of nats-server (ADR-41).
///
/// A trace borrows its message, and ends within the call that routes it.
final class MessageTrace {
    /// The other end of a connection on which the message arrives or leaves.
    struct Party {
        /// The connection types, with the numbers of nats-server.
        enum Kind: UInt64 {
            case client
            case node
        }

        let kind: Kind
        let connection: UInt64
        let name: String

        init(_ client: NATSClient) {
            (kind, connection, name) = (.client, client.connection.rawValue, client.options.name)
        }

        init(_ peer: Peer) {
            (kind, connection, name) = (.node, peer.openLink?.rawValue ?? 0, peer.address.name)
        }

        fileprivate func write(into json: inout JSONWriter) {
            json.field("kind", kind.rawValue)
            json.field("cid", connection)
            if !name.isEmpty { json.field("name", name) }
        }
    }

    /// The size of the steps from which further subscribers are only counted, in bytes.
    private static let stepBytesMax = 256 << 10

    /// The message as it arrived.
    let message: NATSPublish
    /// The message's place in the trace; empty on the publisher's node.
    let hop: String
    /// Whether the message must be neither delivered nor stored.
    let isTraceOnly: Bool
    /// The number of nodes to which this one has sent the message.
    private(set) var hopCount: UInt64 = 0

    private let time: String
    private let source: Party
    private var refusal: String?
    /// The steps after the arrival, each as a JSON object.
    private var steps: [[UInt8]] = []
    private var stepBytes = 0
    private var unlistedCount = 0

    init(_ message: NATSPublish, from source: Party, hop: String, at time: Timestamp) {
        self.message = message
        self.source = source
        self.hop = hop
        self.time = time.apiText
        isTraceOnly = PublishOptions(message.headers).isTraceOnly
    }

    /// Records that the client may not use the subject or the reply subject of its publish.
    func note(_ refusal: Refusal) {
        func text(_ relation: String, _ subject: [UInt8]) -> String {
            "Permissions Violation for Publish \(relation) \"\(String(decoding: subject, as: UTF8.self))\""
        }
        switch refusal {
        case .subject(let subject): self.refusal = text("to", subject)
        case .reply(let reply): self.refusal = text("with Reply of", reply)
        case .discarded, .untraceable, .traceDestination: break
        }
    }

    func addMapping(to subject: UnsafeRawBufferPointer) {
        add("sm") { $0.field("to", ByteString(bytes: subject)) }
    }

    /// Records the topic that captures the message, and the subject under which it stores it.
    func addCapture(by topic: ByteString, as subject: [UInt8]) {
        add("js") { json in
            json.field("stream", topic)
            json.field("subject", ByteString(bytes: subject))
        }
    }

    /// Records a subscription of a local client, and returns whether it accepts the message.
    func addDelivery(
        of subject: UnsafeRawBufferPointer,
        to subscription: NATSSubscription?,
        from sender: NATSClient?
    ) -> Bool {
        guard let subscription, case .client(let client, _) = subscription.target else {
            return false
        }
        let interest = subscription.interest
        let obstacle: String? =
            if client.isClosing {
                "client is closed"
            } else if !client.accepts(from: sender) {
                "of no echo"
            } else if client.session.permit?.denies(subject, queue: interest.queue)
                == true
            {
                "subscription denies this subject"
            } else {
                nil
            }
        guard stepBytes < Self.stepBytesMax else {
            unlistedCount += 1
            return obstacle == nil
        }
        add("eg") { json in
            Party(client).write(into: &json)
            json.field("sub", ByteString(bytes: interest.subject))
            if let queue = interest.queue { json.field("queue", ByteString(bytes: queue)) }
            if let obstacle { json.field("error", "Not delivered because \(obstacle)") }
        }
        return obstacle == nil
    }

    /// Records that the message goes to another node, and returns its place in the trace there.
    func addHop(to peer: Peer) -> [UInt8] {
        hopCount += 1
        let path = hop.isEmpty ? "\(hopCount)" : "\(hop).\(hopCount)"
        let next = Array(path.utf8.prefix(RoutedMessage.hopBytesMax))
        add("eg") { json in
            Party(peer).write(into: &json)
            json.field("hop", ByteString(bytes: next))
        }
        return next
    }

    /// Returns all steps as JSON objects, starting with the arrival.
    func allSteps(in account: AccountName) -> [[UInt8]] {
        let arrival = step("in") { json in
            source.write(into: &json)
            json.field("acc", account.description)
            json.field("subj", ByteString(bytes: message.subject))
            if let refusal { json.field("error", refusal) }
        }
        guard unlistedCount > 0 else { return [arrival] + steps }
        let rest = step("eg") { json in
            json.field("kind", Party.Kind.client.rawValue)
            json.field("cid", UInt64(0))
            json.field("error", "\(unlistedCount) more subscriptions match, and are not listed")
        }
        return [arrival] + steps + [rest]
    }

    private func add(_ type: String, _ fields: (inout JSONWriter) -> Void) {
        let bytes = step(type, fields)
        stepBytes += bytes.count
        steps.append(bytes)
    }

    private func step(_ type: String, _ fields: (inout JSONWriter) -> Void) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("type", type)
            json.field("ts", time)
            fields(&json)
        }
        return json.bytes
    }
}
