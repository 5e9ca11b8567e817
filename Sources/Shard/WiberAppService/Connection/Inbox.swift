import WiberBase
import WiberFrontend
import WiberShardContext
import WiberSubject

/// The private reply subjects of one connection's pulls, which no user can read or write.
///
/// They are a subscription of the client, so a consumer sends nothing once the client has left.
final class Inbox {
    private static let sid = [UInt8(ascii: "0")]

    private let client: RoutedClient
    private let nodePrefix: [UInt8]
    /// The start of the subjects of the subscription; empty while there is none.
    private var prefix: [UInt8] = []
    /// The number at the end of the current pull's reply subject.
    private var number: UInt64 = 0
    /// That reply subject; empty while there is no subscription.
    private var current: [UInt8] = []

    init(_ client: RoutedClient, prefix: [UInt8]) { (self.client, nodePrefix) = (client, prefix) }

    /// Returns the reply subject for a new pull, after which earlier replies are ignored.
    func begin(_ shard: ShardContext) -> [UInt8] {
        if prefix.isEmpty {
            prefix = nodePrefix + "\(shard.token()).".utf8
            client.subscribe(sid: Self.sid, to: prefix + "*".utf8, queue: nil)
        }
        number += 1
        current.removeAll(keepingCapacity: true)
        current += prefix
        current.appendDecimal(number)
        return current
    }

    /// Returns whether a reply subject is that of the current pull.
    func isCurrent(_ subject: UnsafeRawBufferPointer) -> Bool {
        !current.isEmpty && current.withUnsafeBytes(subject.isEqual)
    }

    /// Withdraws a pull that the leader may still hold.
    func abandon() {
        client.unsubscribe(sid: Self.sid)
        prefix = []
        current = []
    }
}
