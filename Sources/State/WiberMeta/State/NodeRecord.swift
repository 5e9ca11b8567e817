public import WiberBase

/// A node's entry in the cluster's metadata.
public struct NodeRecord: Equatable, Sendable {
    /// The node's number.
    public var id: NodeID
    /// The node's ID in the configuration file.
    public var name: String
    /// The host at which other nodes connect to this node.
    public var host: String
    /// The client port.
    public var port: UInt16
    /// The port for peer links.
    public var rpcPort: UInt16
    /// The HTTP port.
    public var httpPort: UInt16
    /// The ID of the node's data directory, or zero until it is bound.
    public var storeID: UniqueID
    /// Whether the node must give up its leaders and replicas.
    public var isDrained = false
    /// Whether the node is being removed; a leaving node stays drained.
    public var isLeaving = false
    /// The feature levels that the node supports, or `nil` until it has announced them.
    public var levels: LevelRange?
    /// The node's release, or `nil` until it has announced a valid name.
    public var software: String?
    /// The index of the meta entry that added the node; zero for the cluster's initial nodes.
    public var since = LogIndex.zero
    /// The node's tags, for placement.
    public var tags: [String] = []

    /// Creates the record of an initial node that is not drained and has no tags.
    public init(
        id: NodeID,
        name: String,
        host: String,
        port: UInt16,
        rpcPort: UInt16,
        httpPort: UInt16,
        storeID: UniqueID
    ) {
        self.id = id
        self.name = name
        self.host = host
        self.port = port
        self.rpcPort = rpcPort
        self.httpPort = httpPort
        self.storeID = storeID
    }
}
