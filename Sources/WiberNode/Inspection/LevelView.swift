package import WiberBase

/// What a checker sees of the feature level on one node.
package struct LevelView {
    /// A node, as the meta log has it.
    package struct Node {
        package internal(set) var id: NodeID
        package internal(set) var told: FeatureLevel?
        package internal(set) var hasCome: Bool
        package internal(set) var isLeaving: Bool
    }

    /// The level of the meta log as far as it is applied.
    package internal(set) var applied: FeatureLevel
    /// What the superblock says, or will say with the next job.
    package internal(set) var onDisk: FeatureLevel
    package internal(set) var nodes: [Node]

    /// The level of what the node writes.
    package var inForce: FeatureLevel { max(applied, onDisk) }
}
