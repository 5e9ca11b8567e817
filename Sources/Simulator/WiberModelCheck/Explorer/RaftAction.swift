/// A transition of a ``RaftWorld``.
///
/// Nodes and in-flight messages are identified by their array indexes.
package enum RaftAction: Equatable, Sendable {
    /// A message is delivered.
    case deliver(envelope: Int)
    /// A message is delivered and stays in flight, so it may be delivered again.
    case duplicate(envelope: Int)
    /// A message is lost.
    case drop(envelope: Int)
    /// A node's oldest queued disk write completes, and the node is notified.
    case write(node: Int)
    /// A node's election timeout expires.
    ///
    /// With ``ExplorationBounds/isPreVoteAtOnce``, node `asking` answers the pre-vote immediately.
    case timeout(node: Int, asking: Int?)
    /// A leader finds that it has lost its quorum.
    case resign(node: Int)
    /// A leader resends to followers that have not answered.
    case retry(node: Int)
    /// A leader accepts a proposal.
    case propose(node: Int)
    /// A node crashes.
    ///
    /// Of its queued writes, the first `appends` appends and the first `hardStates` hard states
    /// reach the disk.
    case crash(node: Int, appends: Int, hardStates: Int)
    /// A node restarts from its disk.
    case restart(node: Int)
}
