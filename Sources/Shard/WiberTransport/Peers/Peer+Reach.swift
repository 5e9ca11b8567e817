package import WiberBase

extension Peer {
    /// How well core messages reach a node, from worst to best
    /// (docs/design/elections.md#routing-around-failures).
    package enum Reach: Comparable {
        /// There is no connection.
        ///
        /// Messages are dropped.
        case none
        /// The node is silent and its connection is full.
        ///
        /// Messages are dropped.
        case frozen
        /// The node is silent.
        ///
        /// Messages wait in the connection's buffer.
        case silent
        /// The node sends heartbeats, but its connection is full.
        ///
        /// Publishers wait.
        case congested
        /// Messages are sent at once.
        case good

        /// The states in which a node's workers can get a message, best first.
        package static let preferred: [Reach] = [.good, .congested, .silent, .frozen]
    }

    /// The current quality of the route to this node.
    package var reach: Reach {
        guard openLink != nil else { return .none }
        if health == .alive { return isWritable ? .good : .congested }
        return isWritable ? .silent : .frozen
    }

    /// Whether a publish that is forwarded to this node can expect a reply.
    ///
    /// The reply comes on the connection that the other node opened.
    package var canReply: Bool { reach >= .congested && incoming != nil }

    /// Whether a sender that can wait may queue a frame with contents of this size now.
    package func accepts(_ length: Int) -> Bool { isWritable && large.hasSpace(for: length) }

    /// Whether the next frame of a flow would wait behind a large one.
    package func holds(_ flow: @autoclosure () -> FrameFlow) -> Bool {
        !large.isEmpty && large.holds(flow())
    }

    /// Whether a large snapshot or repair reply for a group is on its way to the node.
    package func isRepairing(_ group: GroupID) -> Bool { large.repairs(group) }

    /// Whether large frames wait for the node, and it is taking their parts.
    package var isTransferring: Bool { !large.isEmpty && large.isMoving }

    /// The memory that large frames for the node hold, in bytes.
    package var largeFrameBytes: Int { large.byteCount }
}
