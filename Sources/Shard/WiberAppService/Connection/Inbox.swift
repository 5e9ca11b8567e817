import WiberAppProtocol
import WiberBase
import WiberFrontend
import WiberShardContext

/// The private reply subjects of one connection, which no user can read or write.
///
/// They are a subscription of the client, so a consumer sends nothing once the client has left.
final class Inbox {
    private static let sid = [UInt8(ascii: "0")]

    private let client: RoutedClient
    private let nodePrefix: [UInt8]
    /// The start of the subjects of the subscription; empty while there is none.
    private var prefix: [UInt8] = []
    private var current: [UInt8] = []
    private var requestCount: UInt64 = 0

    init(_ client: RoutedClient, prefix: [UInt8]) { (self.client, nodePrefix) = (client, prefix) }

    /// Returns the reply subject for a new request, after which earlier replies are ignored.
    func nextSubject(_ shard: ShardContext) -> [UInt8] {
        if prefix.isEmpty {
            prefix = nodePrefix + "\(shard.token()).".utf8
            client.subscribe(sid: Self.sid, to: prefix + "*".utf8, queue: nil)
        }
        requestCount += 1
        current = prefix
        current.appendDecimal(requestCount)
        return current
    }

    func isCurrent(_ subject: UnsafeRawBufferPointer) -> Bool { subject.elementsEqual(current) }

    /// Withdraws a request that the leader may still hold.
    func abandon() {
        client.unsubscribe(sid: Self.sid)
        (prefix, current) = ([], [])
    }
}

/// A copy of a message from the JetStream API.
struct Reply {
    let subject: [UInt8]
    /// The subject for the acknowledgement; `nil` unless the message is a consumer's delivery.
    let ackSubject: [UInt8]?
    let headers: [UInt8]
    let payload: [UInt8]

    init(_ message: NATSPublish) {
        (subject, payload) = (Array(message.subject), Array(message.payload))
        ackSubject = message.reply.map { Array($0) }
        headers = message.headers.map { Array($0) } ?? []
    }

    /// The memory that the copy uses, in bytes.
    var byteCount: Int { subject.count + headers.count + payload.count + 256 }

    /// The code and the description of a status; `nil` for any other message.
    var status: (code: UInt64, text: String)? {
        guard ackSubject == nil, headers.withUnsafeBytes(NATSHeaders.hasStatus) else { return nil }
        let line = headers.dropFirst("NATS/1.0 ".utf8.count).prefix { $0 >= 0x20 }
        return (line.prefix(3).decimal ?? 0, String(decoding: line.dropFirst(4), as: UTF8.self))
    }
}
