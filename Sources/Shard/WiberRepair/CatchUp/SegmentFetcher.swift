package import WiberBase
import WiberLog
package import WiberPeerProtocol
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTransport

/// Fetches closed segments from any replica, for a follower that is far behind
/// (docs/design/repair.md#fetching-segments).
///
/// Replicas serve only committed entries, and each entry contains the checksum of its predecessor.
/// The source therefore does not matter, and Raft receives the entries as if the leader had sent
/// them. The leader learns of the progress from the append responses, and sends the rest of the log
/// itself.
package final class SegmentFetcher {
    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let peers: PeerTable
    private let groups: GroupTable
    private let consensus: RaftDriver
    private let repairClient: RepairClient

    /// The fetches in progress.
    private var fetches: [GroupID: SegmentFetch] = [:]
    private var counters = Counters()

    private struct Counters {
        var started: UInt64 = 0
        var bytes: UInt64 = 0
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

    /// Whether any replica is fetching segments.
    package var isFetching: Bool { !fetches.isEmpty }

    /// Whether the replica of a group is fetching segments.
    func isFetching(_ group: GroupID) -> Bool { fetches[group] != nil }

    // MARK: Events

    /// Starts or extends a fetch, if the offer is from the current leader and continues the log.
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
                log.groups.term(offer.group, at: offer.previous.index) == offer.previous.term
            {
                // The leader has sent some entries itself.
                task.next = offer.previous.index.next
            }
            fetches[offer.group] = task
            return advance(offer.group)
        }
        guard offer.previous.index < offer.through,
            log.groups.term(offer.group, at: offer.previous.index) == offer.previous.term,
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
        counters.started += 1
        shard.trace(
            .info,
            "replica catch-up started",
            [
                ("topic", groups[slot].qualifiedName), ("after", "\(offer.previous)"),
                ("through", "\(offer.through)"), ("bytes", "\(offer.bytes)"),
            ]
        )
        advance(offer.group)
    }

    /// Appends the entries of a reply, and returns whether a fetch had asked for them.
    func receive(_ reply: RepairReply, _ chunks: [Chunk]) -> Bool {
        guard let task = fetches[reply.group], task.request?.number == reply.request else {
            return false
        }
        fetches[reply.group]?.request = nil
        guard let slot = groups.slotOfGroup[reply.group], isOfferValid(task, slot) else {
            end(reply.group)
            return true
        }
        guard let (request, last) = appendRequest(for: chunks, slot, task) else {
            requestFailed(reply.group)
            return true
        }
        let bytes = UInt64(reply.chunks.count)
        counters.bytes += bytes
        fetches[reply.group]?.next = last.next
        fetches[reply.group]?.failures = 0
        fetches[reply.group]?.fetchedBytes += bytes
        fetches[reply.group]?.bytesLeft -= min(task.bytesLeft, bytes)
        // The source reads the next entries while this node writes these.
        if last < task.through, !log.groups.isOverBudget { requestEntries(reply.group) }
        consensus.step(slot, .received(.append(request), from: task.leader), chunks: chunks)
        if log.groups.term(reply.group, at: last) != chunks.last?.header.term {
            end(reply.group)
        }
        advance(reply.group)
        return true
    }

    /// Retries the requests that have timed out, and continues paused fetches.
    func sweep() {
        for group in fetches.keys.sorted() { advance(group) }
    }

    // MARK: Fetching

    /// Requests the next entries unless a request is outstanding, or ends a finished fetch.
    private func advance(_ group: GroupID) {
        guard let task = fetches[group] else { return }
        guard let slot = groups.slotOfGroup[group], isOfferValid(task, slot),
            task.next <= task.through || expectsOffer(task)
        else {
            return end(group)
        }
        if let request = task.request {
            guard shard.now.since(request.at) > repairClient.replyTimeout else { return }
            return requestFailed(group)
        }
        guard task.next <= task.through, task.nextRequestAt <= shard.now, !log.groups.isOverBudget,
            disk.fullDisk == nil
        else { return }
        requestEntries(group)
    }

    private func requestEntries(_ group: GroupID) {
        guard let task = fetches[group] else { return }
        var sources = repairClient.sources(of: group)
        guard !sources.isEmpty else { return }
        // Ask the leader last, because it has other work.
        sources.sort { one, other in
            peers[other].id == task.leader.node && peers[one].id != task.leader.node
        }
        let source = sources[task.sourceCursor % sources.count]
        let request = shard.token()
        fetches[group]?.request = (request, shard.now, task.through)
        repairClient.send(
            .repairRequest(
                RepairRequest(
                    request: request,
                    group: group,
                    first: task.next,
                    last: task.through,
                    byteBudget: SegmentFetch.byteBudget(at: peers[source].shortestTrip)
                )
            ),
            to: source
        )
    }

    private func requestFailed(_ group: GroupID) {
        fetches[group]?.request = nil
        fetches[group]?.sourceCursor += 1
        fetches[group]?.failures += 1
        fetches[group]?.nextRequestAt = shard.now + shard.limits.repairPause
        if let task = fetches[group], task.failures > SegmentFetch.failuresMax { end(group) }
    }

    private func end(_ group: GroupID) {
        guard let task = fetches.removeValue(forKey: group) else { return }
        let milliseconds = shard.now.since(task.since).nanoseconds / 1_000_000
        shard.trace(
            .info,
            "replica catch-up ended",
            [
                (
                    "topic",
                    groups.slotOfGroup[group].map { groups[$0].configuration.name.text }
                        ?? "\(group)"
                ),
                ("last", "\(log.groups.lastIndex(group) ?? .zero)"),
                ("bytes", "\(task.fetchedBytes)"),
                ("ms", "\(milliseconds)"),
            ]
        )
    }

    /// Whether entries remain, and the leader's last offer is recent enough to expect another.
    private func expectsOffer(_ task: SegmentFetch) -> Bool {
        task.bytesLeft > 0 && shard.now.since(task.offeredAt) < SegmentFetch.offerWait
    }

    /// Whether the leader that made the offer still leads and is alive.
    ///
    /// Raft takes fetched entries as messages from the leader, so fetching must not hide its
    /// failure.
    private func isOfferValid(_ task: SegmentFetch, _ slot: GroupSlot) -> Bool {
        guard let raft = groups[slot].raft, raft.role == .follower,
            raft.currentTerm == task.term, raft.leader == task.leader, !raft.isLeaderGone,
            let lastHeard = peers.liveness[task.leader],
            let peerIndex = peers.index(of: task.leader)
        else { return false }
        return peers[peerIndex].openLink != nil && shard.now.since(lastHeard) < .milliseconds(400)
    }

    /// The append that the leader would have sent, or `nil` if the chunks do not continue the log.
    private func appendRequest(
        for chunks: [Chunk],
        _ slot: GroupSlot,
        _ task: SegmentFetch
    ) -> (request: AppendRequest, last: LogIndex)? {
        let group = groups[slot].id
        guard let term = log.groups.term(group, at: task.next.previous),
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

    // MARK: Metrics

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
                counters.started
            ),
            .counter(
                "wiber_catch_up_bytes_total",
                "Bytes that this node fetched during catch-up.",
                counters.bytes
            ),
        ]
    }
}
