package import WiberBase
package import WiberPeerProtocol
package import WiberShardContext

/// Receives the events of ``Transport``, and supplies the contents of handshakes and heartbeats.
///
/// All calls are synchronous. An `Int` is an index into the ``PeerTable``.
package protocol TransportDelegate: AnyObject {
    /// This node's progress in forming a cluster, for heartbeats.
    var formationStage: Heartbeat.Formation { get }
    /// The cluster's feature level, for heartbeats.
    var featureLevel: FeatureLevel { get }
    /// Whether this node has so many groups that their work can delay its heartbeats.
    var hasManyGroups: Bool { get }
    /// The handshake to send on a new connection to a peer.
    func hello(to peerIndex: PeerIndex) -> Hello

    /// A handshake has arrived on an incoming connection.
    func received(_ hello: Hello, on connection: ConnectionID)
    /// A peer has answered this node's handshake.
    func received(_ reply: HelloReply, on connection: ConnectionID)
    /// A frame has arrived from an identified peer.
    func received(_ frame: Frame, from node: NodeID)
    /// A Raft frame has arrived, whose bytes are valid only during the call.
    func received(raft body: UnsafeRawBufferPointer, of group: GroupID, from node: NodeID)

    /// The ``PeerTable`` now has `count` entries.
    func peerTableGrew(to count: Int)
    /// The outgoing link has been reset, and its unsent frames are lost.
    func outgoingLinkReset(_ peerIndex: PeerIndex)
    /// A large frame has left, so senders that waited for its flow or its memory can continue.
    func largeFrameSent(to peerIndex: PeerIndex)
    /// The outgoing connection has closed, so requests on it will not be answered.
    func outgoingLinkEnded(_ node: NodeID)
    /// The incoming connection has ended, so replies on it are lost.
    func incomingLinkEnded(_ node: NodeID)
    /// This node has closed both connections, because the membership has changed.
    func linksDropped(_ peerIndex: PeerIndex)
    /// A peer has closed an open link after announcing its shutdown.
    func peerLeft(_ node: NodeID)
    /// An open link has ended without notice.
    func peerLost(_ node: NodeID)
    /// The first dial after ``peerLost(_:)`` has failed (docs/design/elections.md#fast-failover).
    func peerRefusedConnection(_ node: NodeID)
    /// The failure detector has changed its verdict on a peer.
    func peerHealthChanged(to health: PeerHealth)
    /// A peer's formation stage or the state of its disk has changed.
    func peerEligibilityChanged()
    /// A heartbeat has stated the cluster's feature level.
    func peerAnnounced(_ level: FeatureLevel, by peerIndex: PeerIndex)
}
