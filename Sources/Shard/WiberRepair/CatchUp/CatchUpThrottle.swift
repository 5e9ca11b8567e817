package import WiberBase
import WiberLog
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

/// Slows the publishers of a topic while a lagging follower does not gain on them
/// (docs/design/repair.md#lagging-replicas).
///
/// The leader watches only what the follower has confirmed. It makes no difference whether the
/// follower is a voter or a learner, or whether it fetches entries or is sent them.
package final class CatchUpThrottle: TopicComponent {
    private let shard: ShardContext
    private let log: LogScheduler
    private let peers: PeerTable
    private let groups: GroupTable

    /// The topics that this node leads, and that have a lagging follower.
    private var topics: [GroupSlot: Topic] = [:]
    private var counters = Counters()

    private struct Follower {
        let member: NodeID
        /// The last entry that it had confirmed at the last sweep.
        var match: LogIndex
        /// The time of the last review, and the leader's commit index then.
        var reviewed: (at: Instant, commit: LogIndex)
        var gain: CatchUpGain
    }

    private struct Topic {
        var followers: [Follower] = []
        /// The time of the last sweep, and the group's `proposedBytes` then.
        var swept: (at: Instant, bytes: UInt64)
        /// The lowest limit of any follower, in bytes per second; `nil` if none has a limit.
        var rate: Int?
        /// The bytes that the topic could still append at the last sweep, or its debt.
        var credit = 0

        func growth(to proposedBytes: UInt64) -> Int { Int(clamping: proposedBytes &- swept.bytes) }

        /// The bytes that the topic may append now, or zero if it has no limit.
        func credit(at now: Instant, _ proposedBytes: UInt64) -> Int {
            guard let rate else { return 0 }
            let milliseconds = Int(min(now.since(swept.at), .seconds(1)).nanoseconds / 1_000_000)
            return credit + rate * milliseconds / 1_000 - growth(to: proposedBytes)
        }
    }

    private struct Counters {
        var throttledNanoseconds: UInt64 = 0
        var abandoned: UInt64 = 0
    }

    init(_ lower: RepairDependencies) {
        shard = lower.shard
        log = lower.storage.log
        peers = lower.transport.peers
        groups = lower.replicas.groups
    }

    /// Whether a topic has used up its rate, so that publishes should wait for a later sweep.
    package func holdsPublishes(_ slot: GroupSlot) -> Bool {
        guard let topic = topics[slot] else { return false }
        return topic.credit(at: shard.now, groups[slot].proposedBytes) < 0
    }

    /// Whether pacing would keep a follower from gaining on the publishers.
    func needsFullSpeed(_ member: NodeID, _ slot: GroupSlot) -> Bool {
        topics[slot]?.followers.contains { $0.member == member && $0.gain.needsFullSpeed } ?? false
    }

    /// The number of topics whose publishers are slowed.
    var throttledCount: Int { topics.values.count { $0.rate != nil } }

    // MARK: Measuring

    /// Measures the lagging followers of a topic that this node leads, and updates its rate.
    package func sweep(_ slot: GroupSlot) {
        let group = groups[slot]
        guard group.isLeader, group.id != .meta else { return }
        // An idle topic has no publishes to hold back, and a returning follower does not wake it.
        guard topics[slot] != nil || peers.count > 1 && groups.isActive(slot), let raft = group.raft
        else { return }
        var topic = topics[slot] ?? Topic(swept: (shard.now, group.proposedBytes))
        let (growth, known) = (topic.growth(to: group.proposedBytes), topic.followers)
        var formerRate = known.lazy.compactMap(\.gain.limit?.formerRate).max()
        topic.followers = []
        for var follower in known {
            guard let progress = raft.progress(of: follower.member), progress.isReachable else {
                if follower.gain.limit != nil { didRelease(follower, slot, .gone) }
                continue
            }
            let bytes = log.groups.estimatedBytes(
                group.id,
                after: follower.match,
                through: progress.match
            )
            follower.match = progress.match
            follower.gain.record(progress: bytes, growth: growth)
            review(&follower, slot, commit: raft.commitIndex, formerRate: formerRate)
            formerRate = formerRate ?? follower.gain.limit?.formerRate
            if follower.gain.limit != nil || lags(follower.match, raft.commitIndex, slot) {
                topic.followers.append(follower)
            }
        }
        topic.followers += newFollowers(of: raft, slot, besides: topic.followers)
        settle(&topic, slot)
        topics[slot] = topic.followers.isEmpty ? nil : topic
        if !topic.followers.isEmpty { groups.requestSweep(of: slot) }
    }

    private func newFollowers(
        of raft: Raft,
        _ slot: GroupSlot,
        besides known: [Follower]
    )
        -> [Follower]
    {
        raft.configuration.members.compactMap { member in
            guard let progress = raft.progress(of: member), progress.isReachable,
                !known.contains(where: { $0.member == member }),
                lags(progress.match, raft.commitIndex, slot)
            else { return nil }
            return Follower(
                member: member,
                match: progress.match,
                reviewed: (shard.now, raft.commitIndex),
                gain: CatchUpGain(surplusMax: shard.limits.catchUpBytes)
            )
        }
    }

    private func lags(_ match: LogIndex, _ commit: LogIndex, _ slot: GroupSlot) -> Bool {
        log.groups.estimatedBytes(groups[slot].id, after: match, through: commit)
            >= shard.limits.catchUpBytes
    }

    /// Reviews a follower if that is due, and logs a change.
    private func review(
        _ follower: inout Follower,
        _ slot: GroupSlot,
        commit: LogIndex,
        formerRate: Int?
    ) {
        let span = shard.now.since(follower.reviewed.at)
        guard span >= CatchUpGain.reviewInterval else { return }
        let wasLimited = follower.gain.limit != nil
        // A follower that is released early would fall behind again before it reaches the entries
        // that the leader has in memory.
        let isCaughtUp =
            wasLimited
            ? !lags(follower.match, commit, slot) : follower.match >= follower.reviewed.commit
        follower.reviewed = (shard.now, commit)
        if let release = follower.gain.review(
            after: span,
            isCaughtUp: isCaughtUp,
            formerRate: formerRate
        ) {
            didRelease(follower, slot, release)
        } else if !wasLimited, let limit = follower.gain.limit {
            shard.trace(
                .warning,
                "publishers slowed for a lagging replica",
                [
                    ("topic", groups[slot].qualifiedName),
                    ("node", peers.name(of: follower.member)),
                    ("bytes_per_second", "\(limit.rate)"),
                ]
            )
        }
    }

    /// Charges the growth since the last sweep, and sets the rate until the next.
    private func settle(_ topic: inout Topic, _ slot: GroupSlot) {
        let proposedBytes = groups[slot].proposedBytes
        if let rate = topic.rate {
            // Publishers can neither save up for a long burst, nor owe more than a second.
            topic.credit = min(max(-rate, topic.credit(at: shard.now, proposedBytes)), rate / 4)
            counters.throttledNanoseconds &+= shard.now.since(topic.swept.at).nanoseconds
        } else {
            topic.credit = 0
        }
        topic.swept = (shard.now, proposedBytes)
        topic.rate = topic.followers.lazy.compactMap(\.gain.limit?.rate).min()
    }

    private func didRelease(_ follower: Follower, _ slot: GroupSlot, _ reason: CatchUpGain.Release)
    {
        if reason == .tooSlow { counters.abandoned += 1 }
        shard.trace(
            reason == .tooSlow ? .warning : .info,
            "publishers no longer slowed",
            [
                ("topic", groups[slot].qualifiedName),
                ("node", peers.name(of: follower.member)), ("reason", "\(reason.rawValue)"),
            ]
        )
    }

    // MARK: Lifecycle and metrics

    package func reset(_ slot: GroupSlot) { topics[slot] = nil }

    package func stopLeading(_ slot: GroupSlot) {
        for follower in topics.removeValue(forKey: slot)?.followers ?? []
        where follower.gain.limit != nil {
            didRelease(follower, slot, .gone)
        }
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_catch_up_throttled_topics",
                "Topics whose publishers this node slows, so that a replica can catch up.",
                throttledCount
            ),
            .counter(
                "wiber_catch_up_throttled_seconds_total",
                "Time for which publishers were slowed for a replica, summed over topics.",
                counters.throttledNanoseconds / 1_000_000_000
            ),
            .counter(
                "wiber_catch_up_throttles_abandoned_total",
                "Times that a replica did not gain even on slowed publishers.",
                counters.abandoned
            ),
        ]
    }
}
