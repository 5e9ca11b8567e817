public import WiberBase

/// A node's description of itself, which hosts exchange over routes
/// (docs/design/membership.md#routes).
public struct DiscoveredNode: Equatable, Sendable {
    /// The node's name and addresses.
    public var address: NodeAddress
    /// The fingerprint of the node's store ID.
    public var store: UniqueID
    /// The fingerprint of the node's cluster ID, or zero if it has none yet.
    public var cluster = UniqueID.zero
    /// Whether the node has neither joined a cluster nor begun to found one.
    public var isEmpty = true
    /// Whether the node's data directory is deleted at exit.
    public var hasTemporaryStore = false

    /// Describes an empty node.
    public init(address: NodeAddress, store: UniqueID) {
        self.address = address
        self.store = store
    }
}
