import WiberBase
package import WiberPeerProtocol

/// The codec of a connection to another server, which gets a message once for all its subscribers.
///
/// The router calls these methods in the middle of routing.
package protocol ServerCodec: ClientCodec {
    var routed: RoutedClient { get }
    /// The other server's cluster.
    var origin: LeafOrigin { get }
    /// Whether the other server has checked `Nats-Request-Info`, so that its messages may keep it.
    var isTrusted: Bool { get }
    /// The queue groups that the message being received is for; `nil` for all.
    var addressedQueues: Set<[UInt8]>? { get }
    var marks: RouteMarks { get }

    /// Whether no permission can let a message on `subject` in.
    func blocksIncoming(_ subject: UnsafeRawBufferPointer) -> Bool

    /// Whether the settings of the connection let a message on `subject` in.
    func permitsIncoming(_ subject: UnsafeRawBufferPointer) -> Bool

    /// Whether a message from `source` may go to the other server.
    func accepts(
        _ subject: UnsafeRawBufferPointer,
        queue: [UInt8]?,
        from source: LeafOrigin?
    ) -> Bool

    /// Counts a message that the permissions of the connection's user keep from the other server.
    func didWithhold()

    /// Announces a subject below `$JS.` to which the receiver of the next message may publish.
    func expectReplies(on subject: UnsafeRawBufferPointer)

    /// Whether an ack or flow control subject belongs to a consumer of this cluster.
    func expectsReplies(on subject: UnsafeRawBufferPointer) -> Bool
}

extension ServerCodec {
    package var server: (any ServerCodec)? { self }

    var client: NATSClient { routed.client }
}

/// The router's notes about the message that is on its way to another server.
package final class RouteMarks {
    var isMarked = false
    /// The queue groups in which a worker gets the message, each followed by a space.
    package internal(set) var queues: [UInt8] = []

    package init() {}
}

/// Follows the subscriptions of the whole cluster, in order to announce them to other servers.
package protocol InterestObserver: AnyObject {
    /// Records that a subscription has gained or lost subscribers, and must not call the router.
    ///
    /// `origin` is the other cluster that has them, if any. They are `isOfNode` if another node of
    /// this cluster has announced them.
    func record(_ interest: Interest, from origin: LeafOrigin?, isOfNode: Bool, change: Int)
}
