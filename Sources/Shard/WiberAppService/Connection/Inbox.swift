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
