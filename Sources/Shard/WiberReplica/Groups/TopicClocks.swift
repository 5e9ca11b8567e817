package import WiberBase
import WiberRaft
import WiberShardContext
package import WiberTime
package import WiberTopic
import WiberTransport

/// Derives the time of each topic from cluster time and from the topic's log.
///
/// It connects the node's clock to the peers and the groups (docs/design/time.md#log-time).
package final class TopicClocks {
    private let shard: ShardContext
    private let peers: PeerTable
    private let groups: GroupTable

    init(_ lower: ReplicaDependencies, _ groups: GroupTable) {
        shard = lower.shard
        peers = lower.transport.peers
        self.groups = groups
    }

    /// Recomputes cluster time, once per heartbeat interval.
    package func updateClock() {
        let voters = groups.meta.raft?.configuration.voters ?? []
        let changed = shard.clock.update(
            selfID: shard.selfID,
            voters: voters.isEmpty ? peers.present.map(\.id) : voters.map(\.node),
            newestStored: groups.lazy.map(\.topic.newestTime).max() ?? .zero
        ) { peers.index(of: $0) == nil }
        for node in changed {
            let name = node == shard.selfID ? shard.configuration.nodeName : peers.name(of: node)
            let status = shard.clock.status(of: node, named: name)
            let offset = status.reading.map { "\($0.clusterOffset / 1_000_000)" } ?? "unknown"
            shard.trace(
                status.state == .warn || status.state == .outlier ? .warning : .info,
                "clock state changed",
                [("node", name), ("state", status.state.rawValue), ("offset_ms", offset)]
            )
        }
    }

    /// The earliest timestamp for a topic's next message.
    package func messageTime(_ slot: GroupSlot) -> Timestamp {
        shard.clock.timestamp(for: updatedClock(slot))
    }

    /// The time for an entry without messages.
    ///
    /// In a topic, it advances only by elapsed time. A wrong clock therefore reaches a topic only
    /// through a publish to it, and never through an election or a restart.
    package func logTime(_ slot: GroupSlot) -> Timestamp {
        let now = agingTime(of: groups.withTopic(slot) { $0.newestTime }, slot)
        return slot == .meta ? now : min(now, updatedClock(slot).time(at: shard.now))
    }

    /// The time against which the oldest message ages.
    ///
    /// Later messages age at least as fast.
    package func expiryTime(_ slot: GroupSlot) -> Timestamp {
        if Mutant.expiryByWallClock.isOn { return shard.time.wall }
        return agingTime(of: groups.withTopic(slot) { $0.headTime } ?? .zero, slot)
    }

    /// The current time, for measuring the age of a message with the timestamp `stamp`.
    package func agingTime(of stamp: Timestamp, _ slot: GroupSlot) -> Timestamp {
        shard.clock.agingTime(of: stamp, in: updatedClock(slot))
    }

    /// Deletes the messages whose TTL has expired, and returns their number.
    package func expireMessages(_ slot: GroupSlot) -> Int {
        guard groups[slot].topic.deadlineCount > 0 else { return 0 }
        let topic = updatedClock(slot)
        let latest = agingTime(of: groups[slot].topic.newestTime, slot)
        return groups[slot].topic.expireMessages(at: latest) { [clock = shard.clock] stamp in
            clock.agingTime(of: stamp, in: topic)
        }
    }

    /// Returns the times by which messages expire during a read, if this node decides that.
    package func backlogExpiry(_ slot: GroupSlot) -> BacklogExpiry? {
        guard groups[slot].isLeader, !shard.isStopping,
            groups.withTopic(slot, { $0.wantsDeadlines })
        else { return nil }
        let topic = updatedClock(slot)
        let newest = groups.withTopic(slot) { $0.newestTime }
        return BacklogExpiry(at: agingTime(of: newest, slot)) { [clock = shard.clock] stamp in
            clock.agingTime(of: stamp, in: topic)
        }
    }

    /// Brings a topic's clock up to date with its log.
    @discardableResult
    package func updatedClock(_ slot: GroupSlot) -> TopicClock {
        let newest = groups.withTopic(slot) { $0.newestTime }
        let group = groups[slot]
        group.clock.follow(newest, at: shard.now)
        return group.clock
    }

    /// Merges the end of a topic's log into the node's logical clocks.
    func mergeLogEnd(_ slot: GroupSlot) {
        let end = groups.withTopic(slot) {
            LogicalTime(hlc: $0.tail.lastTime, lamport: $0.tail.nextLamport &- 1)
        }
        shard.clock.merge(end)
        updatedClock(slot)
    }

    /// The state of every node's clock, and the topics whose time is ahead of cluster time.
    package var timeStatus: TimeStatus {
        var status = shard.clock.status(
            own: shard.clock.status(of: shard.selfID, named: shard.configuration.nodeName),
            peers: peers.present.filter { $0.id != shard.selfID }.map { peer in
                shard.clock.status(of: peer.id, named: peer.address.name)
            }
        )
        for slot in groups.indices where slot != .meta && groups[slot].raft != nil {
            guard let lead = shard.clock.lead(of: updatedClock(slot)) else { continue }
            status.topicsAhead.append((groups[slot].configuration.name, lead))
        }
        return status
    }

    /// Records whether a topic's timestamps are ahead, and returns whether that has changed.
    package func setAlarm(_ isRaised: Bool, _ slot: GroupSlot) -> Bool {
        groups[slot].clock.setAlarm(isRaised)
    }

    var metrics: [Metric] { timeStatus.metrics + shard.clock.metrics }
}
