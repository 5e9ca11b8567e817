package import WiberBase
import WiberBroker
import WiberCluster
package import WiberPeerProtocol
import WiberReplica
package import WiberShardContext

/// Runs the mirrors and sources of the topics that this node leads, and serves those of others.
///
/// Copying starts when the node takes over a topic's consumers, because the positions are part of
/// the same state (decision 40).
package final class CopyService: TopicComponent {
    private let context: DeliveryContext
    private let groups: GroupTable
    private let consumers: ConsumerService
    private let server: OriginServer
    private let client: OriginClient

    /// The copiers of each topic that has origins, by slot.
    private var copiers: [GroupSlot: [Copier]] = [:]

    /// Creates the service beside the consumers, whose scheduler and cache it shares.
    package init(_ consumers: ConsumerService) {
        context = consumers.context
        groups = context.lower.replicas.groups
        self.consumers = consumers
        server = OriginServer(consumers)
        client = OriginClient(context, server)
        context.lower.broker.republisher.publish = { [output = context.output] in
            output.outlet?.publish($0, hops: $2, in: $1)
        }
        context.lower.cluster.reports.describeOrigins = { [unowned self] slot in
            copiers[slot]?.map(\.status) ?? []
        }
    }

    // MARK: - Group events

    /// Starts copying into a topic, if this node has become ready to.
    package func endTurn(of slot: GroupSlot) {
        guard groups[slot].configuration.copiesMessages, copiers[slot] == nil else {
            return
        }
        didUpdate(slot)
    }

    /// Continues the background work of a topic.
    package func sweep(_ slot: GroupSlot) {
        endTurn(of: slot)
        server.copyConsumers.sweep(slot)
    }

    /// Starts and stops copiers, so that they match the topic's settings.
    package func didUpdate(_ slot: GroupSlot) {
        guard consumers[slot] != nil else { return }
        var old = Dictionary((copiers[slot] ?? []).map { ($0.status.key, $0) }) { first, _ in first
        }
        var keys: Set<UInt64> = []
        let origins = groups[slot].configuration.allOrigins
        let isMirror = groups[slot].configuration.isMirror
        let new = origins.filter { keys.insert($0.key).inserted }.map { origin in
            let isSame = old[origin.key].map { $0.origin == origin && $0.isMirror == isMirror }
            let kept = isSame == true ? old.removeValue(forKey: origin.key) : nil
            return kept ?? Copier(origin, slot, context, client)
        }
        for copier in old.values { copier.close() }
        copiers[slot] = new.isEmpty ? nil : new
        for copier in new { copier.sweep() }
    }

    package func didApply(_ chunk: Chunk, in slot: GroupSlot) {
        context.lower.broker.republisher.didApply(chunk, in: slot)
        server.didApply(chunk, in: slot)
    }

    package func didCommit(in slot: GroupSlot) {
        guard !copiers.isEmpty else { return }
        for copier in copiers[slot] ?? [] { copier.didCommit() }
    }

    package func reset(_ slot: GroupSlot) { stopLeading(slot) }

    /// Stops copying into and from a topic that this node no longer leads.
    package func stopLeading(_ slot: GroupSlot) {
        server.stopLeading(slot)
        guard !copiers.isEmpty else { return }
        for copier in copiers.removeValue(forKey: slot) ?? [] { copier.close() }
    }

    /// Repeats the requests that have failed.
    package func sweep() {
        client.sweep()
        for slot in copiers.keys.sorted() { for copier in copiers[slot] ?? [] { copier.sweep() } }
    }

    // MARK: - Peers

    package func receive(_ request: OriginRequest, from node: NodeID) {
        server.receive(request, from: node)
    }

    package func receive(_ reply: OriginReply) { client.receive(reply) }

    package func receive(_ answer: RemoteReply) { client.remotes.receive(answer) }

    package func linkEnded(_ node: NodeID) { client.linkEnded(node) }

    // MARK: - Metrics

    /// The current length and the limit of each bounded queue.
    package var queueLimits: [QueueLimit] { server.queueLimits + client.queueLimits }

    package var metrics: [Metric] {
        let statuses = copiers.values.joined().map(\.status)
        return [
            .counter(
                "wiber_copied_total",
                "Messages that this node has copied into mirrors and from sources.",
                client.copyCount
            ),
            .gauge(
                "wiber_copy_lag",
                "Messages that the mirrors and sources on this leader have yet to copy.",
                statuses.reduce(UInt64(0)) { $0 &+ $1.lag }
            ),
            .gauge(
                "wiber_copies_stopped",
                "Mirrors and sources on this leader that report an error.",
                statuses.count { $0.problem != nil }
            ),
        ] + client.remotes.metrics
    }
}
