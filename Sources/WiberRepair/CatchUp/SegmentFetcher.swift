package import WiberBase
import WiberLog
import WiberRaft
import WiberReplica
import WiberShard
import WiberStorage
import WiberTransport
package import WiberWire

/// Fetches closed segments for a follower that is far behind.
///
/// A follower that lacks closed segments fetches their entries from any replica.
///
/// Replicas give only what is committed, and each entry names the one before it by its checksum, so
/// it does not matter who it came from: what was fetched is taken in as if the leader had sent it. The
/// leader learns of it by the answers, and sends what is behind.
package final class SegmentFetcher {
    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let peers: PeerTable
    private let groups: GroupTable
    private let consensus: RaftDriver
    private let repairClient: RepairClient

    /// Topics of which closed segments are being fetched.
    private var fetches: [GroupID: SegmentFetch] = [:]
    private var counters = Counters()

    private struct Counters {
        var catchUps: UInt64 = 0
        var catchUpBytes: UInt64 = 0
    }

    init(_ lower: RepairDependencies, _ repairClient: RepairClient) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        peers = lower.transport.peers
        groups = lower.replicas.groups
        consensus = lower.replicas.consensus
        self.repairClient = repairClient
    }

    package func receive(_ offer: CatchUpOffer, from node: NodeID) {
        guard let slot = groups.slotOfGroup[offer.group], let raft = groups[slot].raft,
            let leader = raft.leader, leader.node == node, raft.role == .follower,
            raft.currentTerm == offer.term
        else { return }
        if var task = fetches[offer.group], task.term == offer.term, task.leader == leader {
            task.through = offer.through
            task.bytesLeft = offer.bytes
            task.offeredAt = shard.now
            if task.request == nil, offer.previous.index >= task.next,
                log.store.term(offer.group, at: offer.previous.index) == offer.previous.term
            {
                task.next = offer.previous.index.next  // The leader has sent some itself.
            }
            fetches[offer.group] = task
            return advanceFetch(offer.group)
        }
        guard offer.previous.index < offer.through,
            log.store.term(offer.group, at: offer.previous.index) == offer.previous.term,
            fetches.count < SegmentFetch.countMax
        else { return }
        fetches[offer.group] = SegmentFetch(
            leader: leader,
            term: offer.term,
            next: offer.previous.index.next,
            through: offer.through,
            bytesLeft: offer.bytes,
            since: shard.now,
            offeredAt: shard.now
        )
        counters.catchUps += 1
        shard.trace(
            .info,
            "replica catch-up started",
            [
                ("topic", groups[slot].configuration.name), ("after", "\(offer.previous)"),
                ("through", "\(offer.through)"), ("bytes", "\(offer.bytes)"),
            ]
        )
        advanceFetch(offer.group)
    }

    func sweep() {
        for group in fetches.keys.sorted() { advanceFetch(group) }
    }

    /// Asks for what comes next, unless it is on its way; ends the task when there is nothing to do.
    private func advanceFetch(_ group: GroupID) {
        guard let task = fetches[group] else { return }
        guard let slot = groups.slotOfGroup[group], isWanted(task, slot),
            task.next <= task.through || isToGoOn(task)
        else {
            return endFetch(group)
        }
        if let request = task.request {
            guard shard.now.since(request.at) > repairClient.repairAnswerWait else { return }
            return fetchFailed(group)
        }
        guard task.next <= task.through, task.nextAsk <= shard.now, !log.store.isOverBudget,
            disk.fullDisk == nil
        else { return }
        askForMore(group)
    }

    /// Whether the leader is about to offer more: it has said that there is more.
    private func isToGoOn(_ task: SegmentFetch) -> Bool {
        task.bytesLeft > 0 && shard.now.since(task.offeredAt) < SegmentFetch.offerWait
    }

    /// Whether the leader that made the offer still leads, and lives.
    ///
    /// What is fetched counts as its word, so it must not come from others when the leader is gone.
    private func isWanted(_ task: SegmentFetch, _ slot: Int) -> Bool {
        guard let raft = groups[slot].raft, raft.role == .follower,
            raft.currentTerm == task.term, raft.leader == task.leader, !raft.isLeaderGone,
            let heard = peers.liveness[task.leader], let place = peers.index(of: task.leader)
        else { return false }
        return peers[place].openLink != nil && shard.now.since(heard) < .milliseconds(400)
    }

    private func askForMore(_ group: GroupID) {
        guard let task = fetches[group] else { return }
        var holders = repairClient.holders(of: group)
        guard !holders.isEmpty else { return }
        // The leader has other work.
        holders.sort { one, other in
            peers[other].id == task.leader.node && peers[one].id != task.leader.node
        }
        let holder = holders[task.holder % holders.count]
        let request = shard.token()
        fetches[group]?.request = (request, shard.now, task.through)
        repairClient.send(
            .repairRequest(
                RepairRequest(
                    request: request,
                    group: group,
                    first: task.next,
                    last: task.through,
                    byteBudget: SegmentFetch.byteBudget(at: peers[holder].shortestTrip)
                )
            ),
            to: holder
        )
    }

    /// Takes an answer in; `false` if it is one for somebody else.
    func receive(_ reply: RepairReply, _ chunks: [Chunk]) -> Bool {
        guard let task = fetches[reply.group], task.request?.number == reply.request else {
            return false
        }
        fetches[reply.group]?.request = nil
        guard let slot = groups.slotOfGroup[reply.group], isWanted(task, slot) else {
            endFetch(reply.group)
            return true
        }
        guard let (request, last) = append(of: chunks, slot, task) else {
            fetchFailed(reply.group)
            return true
        }
        let bytes = UInt64(reply.chunks.count)
        counters.catchUpBytes += bytes
        fetches[reply.group]?.next = last.next
        fetches[reply.group]?.failures = 0
        fetches[reply.group]?.fetchedBytes += bytes
        fetches[reply.group]?.bytesLeft -= min(task.bytesLeft, bytes)
        // The next ones are read elsewhere while these are written here.
        if last < task.through, !log.store.isOverBudget { askForMore(reply.group) }
        consensus.step(slot, .received(.append(request), from: task.leader), chunks: chunks)
        if log.store.term(reply.group, at: last) != chunks.last?.header.term {
            endFetch(reply.group)
        }
        advanceFetch(reply.group)
        return true
    }

    /// What the leader would have sent; `nil` if the chunks do not follow this log.
    private func append(
        of chunks: [Chunk],
        _ slot: Int,
        _ task: SegmentFetch
    ) -> (request: AppendRequest, last: LogIndex)? {
        let group = groups[slot].id
        guard let term = log.store.term(group, at: task.next.previous),
            let last = chunks.last?.header.index, last <= task.request?.through ?? .zero
        else { return nil }
        var previous = EntryID(index: task.next.previous, term: term)
        var request = AppendRequest(term: task.term, previous: previous, commit: last)
        for chunk in chunks {
            guard chunk.header.group == group, chunk.id.index == previous.index.next,
                chunk.id.term >= previous.term, chunk.id.term <= task.term
            else { return nil }
            previous = chunk.id
            request.entries.append(AppendedEntry(term: chunk.id.term, kind: EntryKind(chunk)))
        }
        return consensus.continuesLog(slot, .append(request), chunks) ? (request, last) : nil
    }

    private func fetchFailed(_ group: GroupID) {
        fetches[group]?.request = nil
        fetches[group]?.holder += 1
        fetches[group]?.failures += 1
        fetches[group]?.nextAsk = shard.now + shard.limits.repairPause
        if let task = fetches[group], task.failures > SegmentFetch.failuresMax { endFetch(group) }
    }

    private func endFetch(_ group: GroupID) {
        guard let task = fetches.removeValue(forKey: group) else { return }
        let milliseconds = shard.now.since(task.since).nanoseconds / 1_000_000
        shard.trace(
            .info,
            "replica catch-up ended",
            [
                (
                    "topic",
                    groups.slotOfGroup[group].map { groups[$0].configuration.name } ?? "\(group)"
                ),
                ("last", "\(log.store.lastIndex(group) ?? .zero)"),
                ("bytes", "\(task.fetchedBytes)"),
                ("ms", "\(milliseconds)"),
            ]
        )
    }

    /// Whether any replica is fetching segments.
    package var isFetching: Bool { !fetches.isEmpty }

    /// Whether the replica of a group is fetching segments.
    func isFetching(_ group: GroupID) -> Bool { fetches[group] != nil }

    var queueLimits: [QueueLimit] {
        [QueueLimit("topics being fetched", fetches.count, limit: SegmentFetch.countMax)]
    }

    var metrics: [Metric] {
        [
            .gauge("wiber_catch_ups", "Topics that are catching up on this node.", fetches.count),
            .gauge(
                "wiber_catch_up_bytes_left",
                "Estimated bytes that this node still has to fetch to catch up.",
                fetches.values.reduce(0) { $0 &+ $1.bytesLeft }
            ),
            .counter(
                "wiber_catch_ups_total",
                "Catch-ups from closed segments that this node started.",
                counters.catchUps
            ),
            .counter(
                "wiber_catch_up_bytes_total",
                "Bytes that this node fetched during catch-up.",
                counters.catchUpBytes
            ),
        ]
    }
}
