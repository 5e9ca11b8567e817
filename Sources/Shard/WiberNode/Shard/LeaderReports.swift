import WiberBase
import WiberBroker
import WiberCluster
import WiberJetStreamService
import WiberPeerProtocol
import WiberReplica
import WiberTransport

/// Takes the reports of leaders, from which a node without a replica learns of an election.
struct LeaderReports {
    let core: ShardCore

    /// Stores a report, and fails the batches that were forwarded to a former leader that is down.
    ///
    /// Such a batch would hold up all later ones until it expires.
    func receive(_ report: TopicReport, from node: NodeID) {
        let groups = core.replicas.groups
        let slot = groups.slotOfGroup[report.group]
        let former = slot.flatMap { groups[$0].leaderHint }
        core.cluster.reports.receive(report, from: node)
        if let slot { core.jetStream.requester.checkLeader(of: slot) }
        guard let slot, let former, groups[slot].leaderHint != former,
            !core.transport.peers.isUp(former)
        else { return }
        core.broker.publisher.failForwards(of: report.group, exceptTo: node)
    }
}
