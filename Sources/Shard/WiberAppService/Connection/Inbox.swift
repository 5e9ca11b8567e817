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
    /// The numbers at the ends of the current requests' reply subjects.
    private var current: Range<UInt64> = 1..<1

    init(_ client: RoutedClient, prefix: [UInt8]) { (self.client, nodePrefix) = (client, prefix) }

    /// Makes reply subjects for `count` new requests, after which earlier replies are ignored.
    func begin(requests count: Int, _ shard: ShardContext) {
        if prefix.isEmpty {
            prefix = nodePrefix + "\(shard.token()).".utf8
            client.subscribe(sid: Self.sid, to: prefix + "*".utf8, queue: nil)
        }
        current = current.upperBound..<(current.upperBound + UInt64(count))
    }

    /// Returns the reply subject for one of the current requests.
    func subject(of index: Int) -> [UInt8] {
        var subject = prefix
        subject.appendDecimal(current.lowerBound + UInt64(index))
        return subject
    }

    /// Returns the current request that has a reply subject, if there is one.
    func index(of subject: UnsafeRawBufferPointer) -> Int? {
        guard !prefix.isEmpty, subject.starts(with: prefix),
            let number = Array(subject.dropFirst(prefix.count))[...].decimal,
            current.contains(number)
        else { return nil }
        return Int(number - current.lowerBound)
    }

    /// Withdraws a request that the leader may still hold.
    func abandon() {
        client.unsubscribe(sid: Self.sid)
        prefix = []
    }
}
