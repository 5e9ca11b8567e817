package import WiberBase

/// The feature level on one node, for checkers.
package struct LevelView {
    /// A node's record in the meta log.
    package struct Node {
        package internal(set) var id: NodeID
        /// The highest level that the node has announced; `nil` if it has announced none.
        package internal(set) var announcedMax: FeatureLevel?
        /// Whether the node's data directory is registered.
        package internal(set) var hasJoined: Bool
        package internal(set) var isLeaving: Bool
    }

    /// The level in the applied part of the meta log.
    package internal(set) var applied: FeatureLevel
    /// The level in the superblock, including a change that is not yet written.
    package internal(set) var onDisk: FeatureLevel
    package internal(set) var nodes: [Node]

    /// The level of the formats that the node writes.
    package var inForce: FeatureLevel { max(applied, onDisk) }
}
