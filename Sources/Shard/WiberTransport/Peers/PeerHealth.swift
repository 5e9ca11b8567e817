/// The failure detector's verdict on another node.
public enum PeerHealth: String, Sendable {
    /// The node was heard from within the last 400 ms.
    case alive
    /// The node has been silent for longer, or its link has ended without a goodbye.
    case suspect
    /// The node has been silent for more than 5 s.
    case dead
}
