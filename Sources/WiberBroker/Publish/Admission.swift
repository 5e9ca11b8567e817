import WiberBase
import WiberCluster
import WiberLog
import WiberRaft
import WiberReplica
import WiberShard
import WiberStorage
import WiberTopic
import WiberTransport
import WiberWire

/// Checks publishes on the leader, and adds them to the topic's open chunk.
///
/// The id of a topic's last message, where the log has to be asked for it.
final class Admission {
    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let diskReads: DiskReads
    private let clients: ClientTable
    private let groups: GroupTable
    private let clocks: TopicClocks
    private let meta: MetaStore
    private let topicSync: TopicSync
    private let commits: CommitQueue
    private let idle: IdleExpiry

    /// The state of each group, by slot.
    private var states: ContiguousArray<State> = []

    private final class State {
        /// Whether the last message is being read, for its id.
        var isReadingLastID = false
    }
    private var counters = Counters()

    private struct Counters {
        var refusedQuota: UInt64 = 0
        var duplicates: UInt64 = 0
        var refusedPublishes: UInt64 = 0
    }

    init(_ lower: BrokerDependencies, _ commits: CommitQueue, _ idle: IdleExpiry) {
        shard = lower.shard
        log = lower.storage.log
        disk = lower.storage.disk
        diskReads = lower.storage.diskReads
        clients = lower.transport.clients
        groups = lower.replicas.groups
        clocks = lower.replicas.clocks
        meta = lower.cluster.meta
        topicSync = lower.cluster.topicSync
        self.commits = commits
        self.idle = idle
    }

    /// Looks for the id of the last message, unless it is known or being read.
    private func findLastID(_ slot: Int) {
        commits.seal(slot)
        guard !groups[slot].topic.knowsLastID, !states[slot].isReadingLastID else { return }
        let id = groups[slot].id
        switch log.store.index(id, of: groups[slot].topic.tail.nextSequence.previous) {
        case .memory(let index): noteLastID(log.store.chunk(id, at: index).map { [$0] } ?? [], slot)
        case .segment(let plan):
            states[slot].isReadingLastID = true
            diskReads.read(plan) { [unowned self] chunks in finishLastIDRead(id, chunks ?? []) }
        case .belowStart, .beyondEnd: groups[slot].topic.findLastID(in: nil)
        }
    }

    /// The chunk with the last message was read, or could not be.
    private func finishLastIDRead(_ group: GroupID, _ chunks: [Chunk]) {
        guard let slot = groups.slotOfGroup[group] else { return }
        states[slot].isReadingLastID = false
        noteLastID(chunks, slot)
    }

    private func noteLastID(_ chunks: [Chunk], _ slot: Int) {
        let next = groups[slot].topic.tail.nextSequence
        guard let chunk = chunks.first(where: { $0.header.nextSequence == next }) else { return }
        // At the end of what was restored there may be sequences that no message has.
        groups[slot].topic.findLastID(in: chunk.header.count > 0 ? chunk : nil)
    }

    /// What the leader decides about a publish.
    private enum Decision {
        /// It is in the open chunk.
        case accepted(Sequence)
        /// It was stored before, in that entry.
        case duplicate(of: Sequence, at: LogIndex)
        /// Not stored, if what the log and the open chunk say is committed.
        case conflict(with: Sequence, PublishOutcome)
        /// Not stored, whatever the log says.
        case refused(PublishOutcome)
    }

    /// Decides about a publish, as the leader.
    private func decide(_ slot: Int, _ publish: MessageBody, length: Int) -> Decision {
        guard !groups[slot].configuration.isRestoring else { return .refused(.restoring) }
        guard !shard.clock.refusesPublishes(as: shard.selfID) else {
            return .refused(.clockUntrusted)
        }
        var body = publish
        let conditions: PublishConditions
        do throws(PublishHeaders.Refusal) {
            let headers = try headers(of: body, slot)
            conditions = headers.conditions
            body.timeToLive = try headers.resolvedTimeToLive(in: groups[slot].configuration)
            try applyTimeHeaders(&body, slot)
        } catch {
            return .refused(error.outcome)
        }
        let digest = groups[slot].topic.digest(of: body, shard.digester)
        let now = clocks.messageTime(slot)
        if !groups[slot].topic.fits(length: length + MessageBody.growthMax, wall: now) {
            commits.seal(slot)
        }
        if conditions.lastID != nil, !groups[slot].topic.knowsLastID { findLastID(slot) }
        let admission = groups[slot].topic.admit(
            body,
            digest: digest,
            wall: now,
            conditions: conditions
        )
        switch admission {
        case .accepted(let sequence, let timestamp):
            shard.clock.merge(LogicalTime(hlc: timestamp, lamport: 0))
            clocks.topicClock(slot)
            return .accepted(sequence)
        case .duplicate(let first, let index): return .duplicate(of: first, at: index)
        case .conflict(let last): return .conflict(with: last, .conflict)
        case .otherID(let last): return .conflict(with: last, .idConflict)
        case .refused(let reason):
            if [.quotaOfBytes, .quotaOfMessages].contains(reason) { counters.refusedQuota += 1 }
            return .refused(reason.outcome)
        }
    }

    /// Sets a message's event time, and moves the logical clocks past what its publisher has seen.
    private func applyTimeHeaders(
        _ body: inout MessageBody,
        _ slot: Int
    ) throws(PublishHeaders.Refusal) {
        guard body.wantsStamp, let headers = body.headers else { return }
        // This topic's own values are plausible even if they are in the future.
        var limit = shard.clock.clientLimit
        let topic = groups.withTopic(slot) {
            LogicalTime(hlc: $0.newestTime, lamport: $0.tail.nextLamport)
        }
        limit.merge(topic)
        let found = try TimeHeaders(headers, limit: limit)
        body.eventTime = found.eventTime
        shard.clock.merge(found.after)
    }

    /// What a publish's headers ask for, as far as the topic allows it.
    private func headers(
        of body: MessageBody,
        _ slot: Int
    ) throws(PublishHeaders.Refusal) -> PublishHeaders {
        guard let headers = body.headers else { return PublishHeaders() }
        if let topic = NATSHeaders.value(of: "Nats-Expected-Stream", in: headers),
            !topic.elementsEqual(groups[slot].nameBytes)
        {
            throw PublishHeaders.Refusal(.wrongTopic)
        }
        let found = try PublishHeaders(headers)
        guard found.conditions.rollup == nil || groups[slot].configuration.allowsRollup else {
            throw PublishHeaders.Refusal(.rollupRefused)
        }
        return found
    }

    /// Whether this node may put messages into the group's log now.
    func mayAdmit(_ slot: Int) -> Bool {
        guard !shard.isStopping, let raft = groups[slot].raft, raft.role == .leader,
            !topicSync.mayBeGone(slot)
        else { return false }
        let id = groups[slot].id
        return raft.refusal == nil && !log.withStore { $0.mustWait(id) } && disk.fullDisk == nil
            && shard.clock.isReady(electedAt: groups[slot].electedAt)
            && (groups[slot].configuration.deleteAfterIdle == nil || idle.hasClaim(slot)
                || Mutant.claimIgnored.isOn)
            && (!groups[slot].configuration.isRestoring || meta.isCurrent)
    }

    func admit(_ slot: Int, _ body: MessageBody, from connection: ConnectionID) {
        let length = body.encodedLength
        switch decide(slot, body, length: length) {
        case .accepted(let sequence):
            commits.answer(slot, sequence, to: connection, byteCount: length)
        case .duplicate(let first, let index):
            counters.duplicates += 1
            let ticket = clients.reservePublishReply(to: connection, byteCount: 0)
            let fence = Mutant.duplicateBeforeCommit.isOn ? .zero : index
            commits.wait(slot, .duplicate(connection, slot: ticket, of: first), fence)
        case .conflict(let last, let kind):
            let ticket = clients.reserveReply(for: connection)
            let answer = CommitWaiter.Answer.conflict(connection, slot: ticket, with: last, kind)
            commits.wait(slot, answer, commits.logEnd(slot))
        case .refused(let kind):
            counters.refusedPublishes += 1
            let ticket = clients.reserveReply(for: connection)
            let outcome = BatchState.Outcome(first: .zero, count: 1, kind: kind)
            clients.complete(connection, ticket, [commits.reply(outcome, 1, slot)])
        }
        groups.markDirty(slot)
    }

    /// Admits a whole batch; one waiter answers it once its last message is committed.
    func admit(_ slot: Int, _ batch: PublishBatch) {
        var state = BatchState(target: batch.target)
        var fence = commits.lastFence(slot)
        batch.visitBodies { encoded in
            guard let encoded, let body = try? MessageBody.decode(encoded) else {
                return state.record(.zero, .tooLarge)
            }
            switch decide(slot, body, length: encoded.count) {
            case .accepted(let sequence):
                state.record(sequence, .stored, wantsStamp: body.wantsStamp)
                fence = CommitWaiter.open
            case .duplicate(let first, let stored):
                counters.duplicates += 1
                state.record(first, .duplicate, wantsStamp: body.wantsStamp)
                if !Mutant.duplicateBeforeCommit.isOn { fence = max(fence, stored) }
            case .conflict(let last, let kind):
                state.record(last, kind)
                fence = max(fence, commits.logEnd(slot))
            case .refused(let kind):
                counters.refusedPublishes += 1
                state.record(.zero, kind)
            }
        }
        if fence == CommitWaiter.open, groups[slot].topic.isBuilderEmpty {
            fence = groups[slot].raft?.lastIndex ?? .zero
        }
        commits.wait(for: fence, slot, answering: state)
        groups.markDirty(slot)
    }

    /// Forgets the state of a slot, which now holds another group or none.
    func reset(_ slot: Int) { states.store(State(), at: slot) }

    /// Abandons the search for the last ID of a retired replica.
    func didRetire(_ slot: Int) { states[slot].isReadingLastID = false }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_dedup_hits_total",
                "Publishes recognized as duplicates.",
                counters.duplicates
            ),
            .counter(
                "wiber_publishes_refused_total",
                "Publishes that this node rejected as leader for their content or conditions.",
                counters.refusedPublishes
            ),
            .counter(
                "wiber_refused_quota_total",
                "Publishes that this node rejected as leader because of a topic quota.",
                counters.refusedQuota
            ),
        ]
    }
}

extension AdmissionRefusal {
    var outcome: PublishOutcome {
        switch self {
        case .dedupMemoryFull: .dedupFull
        case .subjectMemoryFull: .subjectsFull
        case .subjectsUnknown: .subjectsUnknown
        case .deadlineMemoryFull: .timesToLiveFull
        case .lastIDUnknown: .lastIDUnknown
        case .kept: .kept
        case .quotaOfMessages: .quotaOfMessages
        case .quotaOfBytes: .quotaOfBytes
        case .tooLarge, .fieldTooLong: .tooLarge
        }
    }
}
