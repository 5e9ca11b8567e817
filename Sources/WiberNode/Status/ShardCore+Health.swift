import WiberBase
import WiberLog
import WiberRaft
import WiberWire

/// The cluster's health and this node's traffic, for alerts and for the console.
extension ShardCore {
    /// The JSON of `/api/stats`.
    ///
    /// Traffic counts only this node's own clients, so that a sum over all nodes counts nothing
    /// twice. The topic figures cover the whole cluster.
    public func statsJSON() -> [UInt8] {
        let totals = topicTotals()
        var json = JSONWriter()
        json.object { json in
            json.field("node", configuration.nodeName)
            json.field("uptime_seconds", time.now.since(startedAt).nanoseconds / 1_000_000_000)
            writeOwnTraffic(into: &json)
            json.field("topics", totals.topics)
            json.field("messages", totals.messages)
            json.field("bytes", totals.bytes)
            json.field("under_replicated_topics", totals.underReplicated)
            json.field("leaderless_topics", totals.leaderless)
            json.object("lag_entries") { json in
                for (peer, lag) in zip(peers, totals.lagEntries) where lag > 0 || isUp(peer.id) {
                    if peer.isPresent, !peer.isGuess { json.field(peer.address.name, lag) }
                }
            }
            json.object("latency", counters.latencies.write)
        }
        return json.bytes
    }

    private func writeOwnTraffic(into json: inout JSONWriter) {
        let textDeliveries = counters.delivered - counters.relayedDeliveries
        json.field("published_messages", counters.natsMessagesIn &+ counters.textPublishes)
        json.field("delivered_messages", counters.natsMessagesOut &+ textDeliveries)
        json.field("received_bytes", counters.clientBytesReceived - counters.relayedBytesReceived)
        json.field("sent_bytes", counters.clientBytesSent - counters.relayedBytesSent)
        let clients = sessions.values.filter { !$0.isRelayed }
        json.field("connections", UInt64(clients.count))
        json.field("slow_consumers", UInt64(clients.count(where: isSlow)))
    }

    func healthMetrics() -> [Metric] {
        let totals = topicTotals()
        let peersUp = presentPeers.filter { $0.id != selfID }.map { peer in
            Metric(
                name: "wiber_peer_up",
                help: "1 if this node hears the other node's heartbeats, otherwise 0.",
                kind: .gauge,
                labels: [("node", peer.address.name)],
                value: peer.health == .alive ? 1 : 0
            )
        }
        let diverged = Metric(
            name: "wiber_replicas_diverged",
            help: "Replicas on this node with committed entries that their leader has lost.",
            kind: .gauge,
            labels: [],
            value: Double(store.divergences.count)
        )
        return peersUp + totals.metrics + [diverged] + groups.flatMap(lagMetrics)
    }

    private func lagMetrics(of group: Group) -> [Metric] {
        guard group.isLeader, group.id != .meta else { return [] }
        return group.members.filter { $0.node != selfID }.compactMap { member in
            let match = min(group.raft?.progress(of: member)?.match ?? .zero, group.applied)
            guard match > .zero || isUp(member) else { return nil }  // Its position is unknown.
            return Metric(
                name: "wiber_replica_lag_entries",
                help: "Committed log entries that a follower has not confirmed to the leader.",
                kind: .gauge,
                labels: [("topic", group.configuration.name), ("node", name(of: member))],
                value: Double(group.applied.rawValue - match.rawValue)
            )
        }
    }

    /// Takes O(topics) time, and allocates only for active topics that this node leads.
    private func topicTotals() -> TopicTotals {
        let down = presentPeers.filter { $0.id != selfID && $0.health != .alive }
        var totals = TopicTotals(
            nodeCount: peers.count,
            downNodes: down.map(\.id),
            defaultReplicas: defaultReplicas
        )
        for (slot, group) in groups.enumerated() where group.id != .meta && !group.isVacant {
            totals.add(group, replicas: replicaProgress(slot))
        }
        return totals
    }

    private func replicaProgress(_ slot: Int) -> [TopicReport.Replica]? {
        guard groups[slot].isLeader else { return groups[slot].report?.replicas }
        guard peers.count > 1 else { return [] }
        // A message from a replica or a change of a node's health wakes the topic, and an awake
        // topic is reported. So the last report of a resting topic is still true.
        if !isAwake(slot), let last = groups[slot].reported { return last.report.replicas }
        return currentReport(slot)?.replicas
    }
}
