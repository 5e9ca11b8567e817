package import WiberBase
package import WiberConsumer

/// The way from a topic's leader to NATS clients, which the frontend provides.
///
/// Replies, messages and statuses all take this one path, so they arrive in the order in which they
/// were sent.
package protocol MessageOutlet: AnyObject {
    /// Returns how well a subject's subscribers can be reached, on any node.
    func reach(of subject: [UInt8], _ audience: Audience, in account: AccountName) -> Reach
    /// Returns whether `client_memory` and the peer links can take a large message of this size.
    func hasSpace(forLarge length: Int) -> Bool
    /// Sends a message to the subscribers of `target`. They see the message's own subject.
    func send(_ message: NATSPublish, to target: UnsafeRawBufferPointer, in account: AccountName)
    /// Sends a consumer's message, and may reuse the lookup of `target` until ``endDeliveries()``.
    ///
    /// A job with a `position` goes through the node of that channel.
    func deliver(
        _ message: NATSPublish,
        to target: [UInt8],
        at position: ChannelPosition?,
        in account: AccountName
    )

    /// Ends a run of deliveries. Call it before any more input from clients is handled.
    func endDeliveries()

    /// Publishes a message of this node, which a topic may capture.
    ///
    /// `hops` is the number of times that topics have republished it.
    func publish(_ message: NATSPublish, hops: UInt8, in account: AccountName)
    /// Returns whether a subscriber, a topic or an import may get a message of this node.
    func hasReceiver(for subject: [UInt8], in account: AccountName) -> Bool
    /// Returns the subjects that gained or lost a subscriber since the last call.
    ///
    /// The result is `nil` if any subject may be affected.
    func takeInterestChanges() -> [[UInt8]]?
    /// Tells the other nodes about new subscriptions now, instead of at the end of the turn.
    func flushInterest()
    /// Subscribes this node to a subject, and returns the number of the subscription.
    ///
    /// `receive` is called in the middle of routing, and so must call no other component. Without
    /// it, the subject is only announced.
    func subscribe(
        to subject: [UInt8],
        in account: AccountName,
        receive: ((NATSPublish) -> Void)?
    ) -> UInt64?
    func unsubscribe(_ subscription: UInt64)
    /// Subscribes a part of this node for good, and tells the other nodes at once.
    func listen(to subject: [UInt8], in account: AccountName, _ inbox: any NodeInbox)
    /// Sends a message to the JetStream of another cluster, and returns whether it has a receiver.
    ///
    /// With `ofOwnAPI`, this cluster's JetStream performs it instead.
    func request(_ message: NATSPublish, ofOwnAPI: Bool, in account: AccountName) -> Bool
    /// Whether any node of the cluster has a leaf node connection with subscribers.
    var hasLeaves: Bool { get }
    /// Whether a subject has a subscriber beyond a leaf node connection.
    func leadsToLeaf(_ subject: [UInt8], in account: AccountName) -> Bool
    /// Whether a server beyond a leaf node connection answers a subject below `$JS.`.
    func isServedElsewhere(_ subject: UnsafeRawBufferPointer, in account: AccountName) -> Bool
}

/// A part of this node that receives the replies to its requests.
package protocol NodeInbox: AnyObject {
    /// Takes a message in the middle of routing, and so must call no other component.
    func receive(_ message: NATSPublish, by target: UnsafeRawBufferPointer)

    /// Whether anything still waits for messages on a subject.
    func expects(_ subject: UnsafeRawBufferPointer) -> Bool
}
