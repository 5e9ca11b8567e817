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
    func deliver(_ message: NATSPublish, to target: [UInt8], in account: AccountName)

    /// Ends a run of deliveries. Call it before any more input from clients is handled.
    func endDeliveries()

    /// Publishes a message of this node, which a topic may capture.
    ///
    /// `hops` is the number of times that topics have republished it.
    func publish(_ message: NATSPublish, hops: UInt8, in account: AccountName)
    /// Returns the subjects that gained or lost a subscriber since the last call.
    ///
    /// The result is `nil` if any subject may be affected.
    func takeInterestChanges() -> [[UInt8]]?
    /// Tells the other nodes about new subscriptions now, instead of at the end of the turn.
    func flushInterest()
    /// Whether a server beyond a leaf node connection answers a subject below `$JS.`.
    func isServedElsewhere(_ subject: UnsafeRawBufferPointer, in account: AccountName) -> Bool
}
