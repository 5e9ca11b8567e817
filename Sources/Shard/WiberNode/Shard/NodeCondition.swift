import WiberBase
import WiberCluster
import WiberMeta
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

/// Watches the state of the whole node on which the background work of any topic may depend.
///
/// Idle topics sleep only while that state is ordinary and stays the same
/// (docs/design/resources.md#sleeping-topics).
final class NodeCondition {
    /// A change of cluster time that makes the deadlines of topics wrong, in nanoseconds.
    private static let clockStepMin: UInt64 = 250_000_000

    private let lower: NodeDependencies
    private var metaApplied = LogIndex.zero
    private var links: [ConnectionID?] = []
    private var clockOffset: UInt64 = 0
    private var wasOrdinary = false

    init(_ lower: NodeDependencies) { self.lower = lower }

    /// Returns whether the state is ordinary, and has not changed since the last call.
    func checkIsSteady() -> Bool {
        let shard = lower.shard
        let offset = shard.clock.estimate.rawValue &- shard.now.nanoseconds
        let hasStepped = Int64(bitPattern: offset &- clockOffset).magnitude > Self.clockStepMin
        if hasStepped { clockOffset = offset }
        let (applied, open) = (
            lower.replicas.groups.meta.applied, lower.transport.peers.map(\.openLink)
        )
        let isSame = wasOrdinary && !hasStepped && applied == metaApplied && open == links
        (metaApplied, links, wasOrdinary) = (applied, open, isOrdinary)
        return isSame && wasOrdinary
    }

    private var isOrdinary: Bool {
        let (shard, peers, meta) = (lower.shard, lower.transport.peers, lower.cluster.meta.state)
        return !shard.isStopping && !shard.isLameDuck && shard.clock.isConfirmed
            && lower.cluster.topicSync.areTopicsKnown
            && meta.movingCount == 0 && meta.node(shard.selfID)?.isDrained != true
            && !lower.storage.disk.lacksSpace && !peers.isAnyShortOfSpace
            && peers.present.allSatisfy { $0.id == shard.selfID || $0.health == .alive }
    }
}
