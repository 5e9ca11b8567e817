/// The position of a Raft group in a node's table of groups.
///
/// Slots never leave a node. They are reused, so work that outlives a turn of the event loop must
/// keep the ``GroupID`` instead.
public struct GroupSlot: TypedIndex {
    /// The position, starting at 0.
    public let offset: Int

    /// Creates the slot at a position.
    @inlinable public init(offset: Int) { self.offset = offset }

    /// The slot of the meta group.
    @inlinable public static var meta: GroupSlot { GroupSlot(offset: 0) }
}

/// The position of a node in another node's table of peers, which is its number minus one.
public struct PeerIndex: TypedIndex {
    /// The position, starting at 0.
    public let offset: Int

    /// Creates the index of a position.
    @inlinable public init(offset: Int) { self.offset = offset }

    /// Creates the index of a node, which may be beyond the table.
    @inlinable public init(of node: NodeID) { offset = Int(node.node.rawValue) - 1 }

    /// The node at this index.
    @inlinable public var node: NodeID { NodeID(UInt64(offset + 1)) }
}
