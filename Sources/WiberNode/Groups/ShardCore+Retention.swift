import WiberBase
import WiberLog
import WiberRaft
import WiberTopic

/// Retention: the leader decides in the log, message by message; files follow once every replica
/// whose node is there has their entries (docs/invariants.md, "Log trimming").
extension ShardCore {
    /// Proposes an expiry that no publish has carried, and loads what the next one needs.
    func sweepRetention(_ slot: Int) {
        guard groups[slot].isLeader, groups[slot].id != .meta, shutdown == nil,
            !groups[slot].configuration.isRestoring
        else { return }
        let expired = expireMessages(slot)
        counters.messagesExpired += UInt64(expired)
        guard
            groups[slot].topic.mayTrim || groups[slot].topic.idCount > 0
                || groups[slot].topic.removalQueueCount > 0
                || groups[slot].topic.firstSequence > groups[slot].announcedFirst
        else { return }
        loadFront(slot)
        sweepArchive(slot)
        guard groups[slot].raft?.refusal == nil else { return }
        if groups[slot].topic.firstSequence > groups[slot].announcedFirst,
            time.now.since(groups[slot].lastAnnouncement) > .seconds(2)
        {
            return announceReplicated(slot)
        }
        guard groups[slot].topic.isBuilderEmpty, let raft = groups[slot].raft,
            groups[slot].applied == raft.lastIndex
        else { return }
        let entry = EntryID(index: raft.lastIndex.next, term: raft.currentTerm)
        let chunk = groups[slot].topic.trimChunk(
            group: groups[slot].id,
            entry: entry,
            wall: logTime(slot),
            expiry: expiryTime(slot)
        )
        if let chunk {
            counters.trims += 1
            propose(slot, chunk)
        }
    }

    /// Tells every replica, in the log, how far all of them hold it: below that files may go.
    ///
    /// Who is absent for long, or has had no room for long, does not count, and gets a snapshot later.
    private func announceReplicated(_ slot: Int) {
        groups[slot].lastAnnouncement = time.now
        // Under load something is always open, or on its way.
        seal(slot)
        guard let raft = groups[slot].raft else { return }
        var lowest = groups[slot].applied
        for node in groups[slot].members
        where node.node != selfID && !isAbsent(node, slot) && !isStuck(node) {
            lowest = min(lowest, raft.progress(of: node)?.match ?? .zero)
        }
        // Who is behind is asked again; what it lacks may be what the others could delete.
        if lowest == groups[slot].applied {
            groups[slot].announcedFirst = groups[slot].topic.firstSequence
        }
        guard lowest > groups[slot].replicatedTo else { return }
        var bytes: [UInt8] = []
        bytes.appendInteger(lowest.rawValue)
        propose(
            slot,
            groups[slot].topic.control(
                .trim,
                bytes,
                group: groups[slot].id,
                entry: EntryID(index: raft.lastIndex.next, term: raft.currentTerm),
                wall: logTime(slot)
            )
        )
    }

    /// Whether nothing was heard of a replica's node for long, since this node leads at least.
    private func isAbsent(_ node: NodeID, _ slot: Int) -> Bool {
        let elected = groups[slot].electedAt ?? time.now
        let heard = max(liveness[node] ?? elected, elected)
        return time.now.since(heard) > limits.replicaAbsence
    }

    /// Deletes files that were still needed when the leader announced how far all hold the topic: by ids
    /// that are forgotten now.
    func giveRoomBack(_ slot: Int) {
        if groups[slot].raft != nil, groups[slot].replicatedTo > .zero { trimFiles(slot) }
        compact(slot)
    }

    /// What files have gone is no part of the log any more: who needs it gets a snapshot.
    private func compact(_ slot: Int) {
        let id = groups[slot].id
        guard let first = askStore({ $0.firstIndex(id) }), let raft = groups[slot].raft,
            first.previous > raft.log.base.index
        else { return }
        step(slot, .compacted(through: first.previous))
    }

    /// Gives the topic the oldest messages' sizes and times, as its leader; goes on with each commit and
    /// each read, so that as much can leave as comes.
    func loadFront(_ slot: Int) {
        // Many small chunks, or some large ones.
        var budget = 16 << 20
        while budget > 0, groups[slot].frontReadToken == nil,
            let sequence = askTopic(slot, { $0.frontNeeds })
        {
            budget -= 4 << 10
            switch place(of: sequence, slot) {
            case .chunk(let chunk):
                budget -= chunk.bytes.count
                groups[slot].topic.feedFront(chunk)
            case .plan(let plan):
                groups[slot].frontReadToken = startRead(plan, for: .front(groups[slot].id))
            case .gap, .end: return
            }
        }
    }

    func feedFront(_ group: GroupID, _ chunks: [Chunk]) {
        guard let slot = slotOfGroup[group] else { return }
        groups[slot].frontReadToken = nil
        for chunk in chunks where chunk.header.count > 0 { groups[slot].topic.feedFront(chunk) }
        if groups[slot].isLeader, !chunks.isEmpty { loadFront(slot) }
    }

    /// Applies what the leader announced, and deletes the files that nobody needs any more.
    func applyTrim(_ slot: Int, _ chunk: Chunk) {
        guard chunk.header.removalCount == 0 else { return }
        let announced = chunk.bytes.withUnsafeBytes { bytes -> UInt64 in
            var reader = ByteReader(bytes, at: ChunkHeader.size)
            return (try? reader.integer(UInt64.self)) ?? 0
        }
        let through = LogIndex(min(announced, groups[slot].applied.rawValue))
        guard through > groups[slot].replicatedTo else { return }
        groups[slot].replicatedTo = through
        trimFiles(slot)
    }

    /// Deletes the files that nobody needs any more, as far as the leader has announced it.
    func trimFiles(_ slot: Int) {
        // Files that go are overwritten if they may have what is to be erased.
        takeErasures(slot)
        if let entry = groups[slot].erasures.map(\.erasure.entry).max() {
            _ = store.flushForErasure(groups[slot].id, through: entry)
        }
        let through = groups[slot].replicatedTo
        // Ids that are still remembered are read again at a restart: their entries stay.
        let oldest = Mutant.idsTrimmed.isOn ? nil : groups[slot].topic.oldestIDIndex
        let kept = oldest?.previous ?? through
        store.trim(
            groups[slot].id,
            below: min(groups[slot].topic.firstSequence, firstBackedUp(groups[slot].id)),
            index: min(through, kept)
        )
    }
}
