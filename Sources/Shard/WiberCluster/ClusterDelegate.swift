package import WiberBase

/// Receives the events of ``Cluster``.
///
/// All calls are synchronous.
package protocol ClusterDelegate: AnyObject {
    /// The handshake with the peer at this index has succeeded, and frames may be sent to it.
    func linkOpened(to peer: PeerIndex)
    /// The nodes, or the addresses that they advertise to clients, may have changed.
    func reachableNodesChanged()
    /// Client requests that were held since the start may proceed.
    func requestsReleased()
    /// An encoded `TopicCommand` has reached this node, which leads the topic.
    ///
    /// The delegate replies through ``CommandRouter/answer(_:_:at:text:)``.
    func receivedTopicCommand(_ command: [UInt8], in slot: GroupSlot, from origin: CommandOrigin)
    /// A command was appended at `index`.
    ///
    /// The delegate answers `origin` when the entry commits or this node loses the leadership.
    func awaitCommit(of index: LogIndex, in slot: GroupSlot, for origin: CommandOrigin)
}
