/// The options that change how a node with an empty disk forms a cluster.
public struct BootstrapOptions: Equatable, Sendable {
    /// Whether the node only joins an existing cluster, and never helps to form one.
    public var onlyJoins = false
    /// Whether the node may form a new cluster while some of the configured nodes are missing.
    public var isForced = false

    /// Creates the defaults.
    public init() {}
}
