import WiberBase
import WiberJetStreamService
import WiberPeerProtocol
import WiberShardContext
import WiberTransport

/// The way of a job through the node that has forwarded its pull
/// (docs/design/jobs.md#answers-and-leases).
extension NATSRouter {
    /// Sends a job to the node of its channel, or returns `true` if this node must deliver it.
    func staysHere(
        _ job: NATSPublish,
        to target: [UInt8],
        at position: ChannelPosition,
        in account: AccountName
    ) -> Bool {
        guard !position.channel.leads(to: shard.selfID) else {
            return admit(job, at: position, in: account)
        }
        guard
            let peerIndex = peers.indices.last(where: { position.channel.leads(to: peers[$0].id) })
        else { return true }
        target.withUnsafeBytes { target in
            var routed = RoutedMessage(message: job, in: account, isPlain: false, queues: [])
            routed.target = target
            routed.position = position
            append(routed, to: peerIndex, from: nil, pausesSource: false)
        }
        return false
    }

    /// Delivers a job from another node, or releases it if its worker has left.
    func passOn(_ routed: RoutedMessage, at position: ChannelPosition) {
        guard admit(routed.message, at: position, in: routed.account) else { return }
        handOver(routed.message, by: routed.target, at: position, in: routed.account)
    }

    /// Delivers an admitted job, or releases it if its worker has left.
    func handOver(
        _ job: NATSPublish,
        by target: UnsafeRawBufferPointer?,
        at position: ChannelPosition,
        in account: AccountName
    ) {
        let routing = hub.spaces.existing(account).map {
            dispatch(job, by: target, from: .node(in: $0))
        }
        if routing?.hasReceiver == true { return }
        if Mutant.undeliveredJobKept.isOn { return }
        apis.jetStream?.channels.release(job, at: position, in: account)
    }

    private func admit(
        _ job: NATSPublish,
        at position: ChannelPosition,
        in account: AccountName
    )
        -> Bool
    {
        guard let channels = apis.jetStream?.channels, !channels.admit(position) else {
            return true
        }
        channels.release(job, at: position, in: account)
        return false
    }
}
