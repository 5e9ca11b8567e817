package import WiberBase
import WiberBroker
package import WiberCluster
import WiberFrontend

extension ShardCore: ClusterDelegate {
    package func linkOpened(to peerIndex: PeerIndex) {
        frontend.router.sendInterest(to: peerIndex)
        frontend.quotas.sendCounts(to: peerIndex)
        cluster.reports.resendAll()
        frontend.announcer.nodesChanged()
    }

    package func reachableNodesChanged() { frontend.announcer.nodesChanged() }

    package func requestsReleased() { frontend.touchAll() }

    package func receivedTopicCommand(
        _ command: [UInt8],
        in slot: GroupSlot,
        from origin: CommandOrigin
    ) {
        broker.perform(topicCommand: command, slot, for: origin)
    }

    package func awaitCommit(of index: LogIndex, in slot: GroupSlot, for origin: CommandOrigin) {
        broker.commits.wait(for: index, slot, answering: origin)
    }
}
