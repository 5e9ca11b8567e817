import WiberBase
import WiberClientProtocols
import WiberCluster
import WiberLog
import WiberPeerProtocol
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberSubject
import WiberTopic
import WiberTransport

/// Checks publishes on the leader, and adds them to the topic's open chunk.
///
/// The checks cover headers, conditions, duplicates and quotas. Replies that depend on the log wait
/// in the ``CommitQueue``.
final class PublishAdmission: TopicComponent {
    private let shard: ShardContext
    private let log: LogScheduler
    private let disk: DiskHealth
    private let diskReads: DiskReads
    private let clients: ClientTable
    private let groups: GroupTable
    private let topics: TopicWriter
    private let clocks: TopicClocks
    private let meta: MetaStore
    private let topicSync: TopicSync
    private let commits: CommitQueue
    private let idle: IdleExpiry
    unowned var interest: (any InterestOracle)?
    let mapper: SubjectMapper
    let republisher: Republisher

    /// The state of each group, indexed by slot.
    private var states = TypedArray<GroupSlot, State>()
    private var counters = Counters()

    private final class State {
        /// Whether the last message is being read from disk, to find its ID.
        var isReadingLastID = false
    }

    private struct Counters {
        var refusedQuota: UInt64 = 0
        var duplicates: UInt64 = 0
        var refusedPublishes: UInt64 = 0
    }

    /// The leader's decision about one publish.
    private enum Decision {
        /// The message was added to the open chunk.
        case accepted(Sequence)
        /// The message duplicates one in the entry at the given index.
        case duplicate(of: Sequence, at: LogIndex)
        /// A condition failed.
        ///
        /// The reply must wait until the log and the open chunk are committed.
        case conflict(BatchState.Outcome)
        /// The publish is refused, and the reply does not wait for a commit.
        case refusal(BatchState.Outcome)

        static func refused(_ kind: PublishOutcome, detail: String = "") -> Decision {
            .refusal(BatchState.Outcome(first: .zero, count: 1, kind: kind, detail: detail))
        }
    }

    init(_ lower: BrokerDependencies, _ commits: CommitQueue, _ idle: IdleExpiry) {
        shard = lower.shard
        topics = lower.topics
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
        mapper = SubjectMapper(groups)
        republisher = Republisher(lower)
    }

    // MARK: - Admitting publishes

    /// Returns whether this node may append messages to the topic now.
    func mayAdmit(_ slot: GroupSlot) -> Bool {
        let group = groups[slot]
        return !shard.isStopping && group.acceptsProposals && !topicSync.mayBeDeleted(slot)
            && !log.groups.mustWait(group.id) && disk.fullDisk == nil
            && !groups.needsExhaustedReplica(slot)
            && shard.clock.isReady(electedAt: group.electedAt) && isSafeFromIdleExpiry(slot)
            && (!group.configuration.isRestoring || meta.isCurrent)
    }

    /// Returns whether a publish needs the subject index, which is still loading.
    func awaitsIndex(_ slot: GroupSlot, _ body: MessageBody) -> Bool {
        // A publish fits a full topic if it replaces a message, and only the index knows that.
        let group = groups[slot]
        let needsIndex =
            group.configuration.retention.maxPerSubject != nil
            && (group.configuration.stream.discardsNewPerSubject
                || !group.configuration.quota.isUnlimited)
            || group.configuration.stream.copying.republish != nil
            || body.headers.map(PublishHeaders.needsIndex) ?? false
        guard needsIndex, topics[slot].awaitsIndex() else { return false }
        shard.requestSweep(by: shard.now + .milliseconds(5))
        return true
    }

    /// Returns whether a batch should wait for the subject index.
    ///
    /// The wait holds up all publishes to the topic, and must end before a forwarding node gives up.
    /// After it, only the publishes that need the index are refused.
    func awaitsIndex(_ slot: GroupSlot, _ batch: PublishBatch) -> Bool {
        guard !groups.withTopic(slot, { $0.isIndexComplete }),
            shard.now.since(batch.since).nanoseconds < shard.limits.answerWait.nanoseconds / 2
        else { return false }
        var isWaiting = false
        batch.visitBodies { encoded in
            guard !isWaiting, let encoded, let body = try? MessageBody.decode(encoded) else {
                return
            }
            isWaiting = awaitsIndex(slot, body)
        }
        return isWaiting
    }

    /// Admits one publish from a client of this node.
    ///
    /// The caller has checked ``mayAdmit(_:)``.
    func admit(_ slot: GroupSlot, _ body: MessageBody, from connection: ConnectionID) {
        let length = body.encodedLength
        switch decide(slot, body, length: length) {
        case .accepted(let sequence):
            commits.waitForOpenChunk(slot, sequence, from: connection, byteCount: length)
        case .duplicate(let first, let index):
            counters.duplicates += 1
            let ticket = clients.reservePublishReply(to: connection, byteCount: 0)
            var fence = index
            if Mutant.duplicateBeforeCommit.isOn { fence = .zero }
            commits.wait(slot, .duplicate(connection, ticket: ticket, of: first), fence)
        case .conflict(let outcome):
            let ticket = clients.reserveReply(for: connection)
            let answer = CommitWaiter.Answer.conflict(connection, ticket: ticket, outcome)
            commits.wait(slot, answer, commits.logEnd(slot))
        case .refusal(let outcome):
            counters.refusedPublishes += 1
            let ticket = clients.reserveReply(for: connection)
            clients.complete(connection, ticket, [commits.reply(outcome, 1, slot)])
        }
        groups.markDirty(slot)
    }

    /// Admits the first publishes of a run without headers, and returns their number.
    ///
    /// It stops at a refusal or a full chunk. The caller has checked ``mayAdmit(_:)``.
    func admit(_ slot: GroupSlot, _ run: [NATSPublish], from connection: ConnectionID) -> Int {
        let group = groups[slot]
        guard let head = run.first, group.configuration.admitsRuns,
            !awaitsIndex(slot, MessageBody(payload: head.payload)),
            !shard.clock.refusesPublishes(as: shard.selfID)
        else { return 0 }
        let now = clocks.messageTime(slot)
        let ownSubject = group.configuration.stream.storesSubjects ? nil : group.ownSubject
        let (timeToLive, conditions) = (group.configuration.timeToLiveDefault, PublishConditions())
        var (first, lastTime, count, byteCount) = (Sequence.zero, now, 0, 0)
        topics.update(slot) { topic in
            for message in run {
                var body = MessageBody(payload: message.payload)
                if ownSubject?.elementsEqual(message.subject) != true {
                    body.subject = message.subject
                }
                let length = body.encodedLength
                body.timeToLive = timeToLive
                guard topic.fits(length: length + MessageBody.growthMax, wall: now),
                    case .accepted(let sequence, let time) = topic.admit(
                        body,
                        digest: nil,
                        wall: now,
                        conditions: conditions
                    )
                else { return }
                if count == 0 { first = sequence }
                (lastTime, count, byteCount) = (time, count + 1, byteCount + length)
            }
        }
        guard count > 0 else { return 0 }
        shard.clock.merge(LogicalTime(hlc: lastTime, lamport: 0))
        clocks.updatedClock(slot)
        commits.waitForOpenChunk(slot, first, from: connection, count: count, byteCount: byteCount)
        groups.markDirty(slot)
        return count
    }

    /// Admits a batch, which is answered as a whole once its last message is committed.
    func admit(_ slot: GroupSlot, _ batch: PublishBatch) {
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
                if Mutant.duplicateBeforeCommit.isOn { break }
                fence = max(fence, stored)
            case .conflict(let outcome):
                state.record(outcome)
                fence = max(fence, commits.logEnd(slot))
            case .refusal(let outcome):
                counters.refusedPublishes += 1
                state.record(outcome)
            }
        }
        if fence == CommitWaiter.open, groups[slot].topic.isBuilderEmpty {
            fence = groups[slot].raft?.lastIndex ?? .zero
        }
        commits.wait(for: fence, slot, answering: state)
        groups.markDirty(slot)
    }

    /// Returns whether no pending deletion for idleness can affect new messages.
    private func isSafeFromIdleExpiry(_ slot: GroupSlot) -> Bool {
        if Mutant.claimIgnored.isOn { return true }
        return groups[slot].configuration.deleteAfterIdle == nil || idle.hasClaim(slot)
    }

    /// Applies the topic's transform to a publish of `length` encoded bytes, and decides on it.
    private func decide(_ slot: GroupSlot, _ publish: MessageBody, length: Int) -> Decision {
        guard let subject = mapper.subject(of: publish, slot) else {
            return decide(slot, mapped: publish, length: length)
        }
        guard subject.count <= SubjectTransform.lengthMax else { return .refused(.tooLarge) }
        return subject.withUnsafeBytes { subject in
            var body = publish
            body.subject = subject
            return decide(slot, mapped: body, length: body.encodedLength)
        }
    }

    /// Checks a publish of `length` encoded bytes, and adds it to the open chunk if it passes.
    private func decide(_ slot: GroupSlot, mapped publish: MessageBody, length: Int) -> Decision {
        let group = groups[slot]
        guard !group.configuration.isMirror else { return .refused(.mirror) }
        guard !group.configuration.isRestoring else { return .refused(.restoring) }
        guard !group.configuration.stream.isSealed else { return .refused(.sealed) }
        let sizeMax = group.configuration.stream.messageSizeMax
        guard
            sizeMax == 0 || UInt64(publish.payload.count + (publish.headers?.count ?? 0)) <= sizeMax
        else { return .refused(.overSizeLimit) }
        guard !shard.clock.refusesPublishes(as: shard.selfID) else {
            return .refused(.clockUntrusted)
        }
        var body = publish
        if group.configuration.stream.deleteMarkerTimeToLive > 0, let headers = body.headers,
            let raised = DeleteMarker.raisingTimeToLive(in: headers, group.configuration)
        {
            return raised.withUnsafeBytes { raised in
                body.headers = raised
                return store(body, length: body.encodedLength, slot)
            }
        }
        return store(body, length: length, slot)
    }

    /// Applies the headers of a publish, and adds it to the open chunk if its conditions hold.
    private func store(_ publish: MessageBody, length: Int, _ slot: GroupSlot) -> Decision {
        let group = groups[slot]
        var body = publish
        let conditions: PublishConditions
        do throws(PublishHeaders.Refusal) {
            let headers = try headers(of: body, slot)
            conditions = headers.conditions
            body.timeToLive = try headers.resolvedTimeToLive(
                isAllowed: group.configuration.allowsTimeToLive,
                default: group.configuration.timeToLiveDefault
            )
            try applyTimeHeaders(&body, slot)
        } catch {
            return .refused(error.outcome, detail: error.detail)
        }
        let now = clocks.messageTime(slot)
        let lengthMax = length + MessageBody.growthMax
        if !groups.withTopic(slot, { $0.fits(length: lengthMax, wall: now) }) {
            commits.finishChunk(slot)
        }
        if conditions.lastID != nil, !group.topic.knowsLastID { findLastID(slot) }
        switch append(body, conditions, at: now, slot) {
        case .accepted(let sequence, _): return .accepted(sequence)
        case .duplicate(let first, let index): return .duplicate(of: first, at: index)
        case .conflict(let last):
            return .conflict(BatchState.Outcome(first: last, count: 1, kind: .conflict))
        case .otherID(let last):
            let id = PublishHeaders.detail(group.topic.lastID.utf8)
            return .conflict(
                BatchState.Outcome(first: last, count: 1, kind: .idConflict, detail: id)
            )
        case .refused(let reason):
            if [.quotaOfBytes, .quotaOfMessages, .quotaOfSubject].contains(reason) {
                counters.refusedQuota += 1
            }
            return .refused(reason.outcome)
        }
    }

    /// Adds a message that fits to the open chunk, unless the topic's state rules it out.
    func append(
        _ body: MessageBody,
        _ conditions: PublishConditions,
        at time: Timestamp,
        _ slot: GroupSlot
    ) -> Admission {
        let group = groups[slot]
        let digest =
            conditions.isDeleteMarker
            ? nil : groups.withTopic(slot) { $0.digest(of: body, shard.digester) }
        let previous = republisher.previousSequence(of: body, slot)
        let admission = topics[slot].admit(body, digest: digest, wall: time, conditions: conditions)
        shard.work.charge(steps: groups.subjectBudget.takeSteps())
        guard case .accepted(let sequence, let timestamp) = admission else { return admission }
        shard.clock.merge(LogicalTime(hlc: timestamp, lamport: 0))
        clocks.updatedClock(slot)
        if group.configuration.stream.retentionPolicy == .interest,
            interest?.isWanted(sequence, subject: body.subject, slot) == false
        {
            topics[slot].remove(sequence, length: UInt32(clamping: body.encodedLength))
        }
        if let previous { republisher.didAdmit(sequence, previous: previous, slot) }
        return admission
    }

    /// Parses the `Nats-` headers of a publish, and checks them against the topic's configuration.
    private func headers(
        of body: MessageBody,
        _ slot: GroupSlot
    ) throws(PublishHeaders.Refusal) -> PublishHeaders {
        guard let headers = body.headers else { return PublishHeaders() }
        if let topic = NATSHeaders.value(of: "Nats-Expected-Stream", in: headers),
            !topic.elementsEqual(groups[slot].nameBytes)
        {
            throw PublishHeaders.Refusal(.wrongTopic)
        }
        return try PublishHeaders(headers, allowsRollup: groups[slot].configuration.allowsRollup)
    }

    /// Sets a message's event time, and advances the logical clocks past its publisher's values.
    private func applyTimeHeaders(
        _ body: inout MessageBody,
        _ slot: GroupSlot
    ) throws(PublishHeaders.Refusal) {
        guard body.wantsStamp, let headers = body.headers else { return }
        // This topic's own values are plausible even if they are in the future.
        var limit = shard.clock.clientLimit
        let topic = groups.withTopic(slot) {
            LogicalTime(hlc: $0.newestTime, lamport: $0.tail.nextLamport)
        }
        limit.merge(topic)
        let parsed = try TimeHeaders(headers, limit: limit)
        body.eventTime = parsed.eventTime
        shard.clock.merge(parsed.after)
    }

    // MARK: - The last message ID

    /// Loads the ID of the last message for `Nats-Expected-Last-Msg-Id`, unless it is known or
    /// loading.
    private func findLastID(_ slot: GroupSlot) {
        commits.finishChunk(slot)
        guard !groups[slot].topic.knowsLastID, !states[slot].isReadingLastID else { return }
        let id = groups[slot].id
        let last = groups[slot].topic.tail.nextSequence.previous
        switch log.groups.index(id, of: last) {
        case .memory(let index):
            noteLastID(log.groups.chunk(id, at: index).map { [$0] } ?? [], slot)
        case .segment(let plan): readLastID(plan, slot)
        case .belowStart where groups[slot].topic.isLive(last):
            switch groups.locate(of: last, slot) {
            case .chunk(let chunk): noteLastID([chunk], slot)
            case .plan(let plan): readLastID(plan, slot)
            case .gap, .end: break  // Its relocation is not applied yet.
            }
        case .belowStart, .beyondEnd: topics[slot].findLastID(in: nil)
        }
    }

    private func readLastID(_ plan: ReadPlan, _ slot: GroupSlot) {
        let id = groups[slot].id
        states[slot].isReadingLastID = true
        diskReads.read(plan) { [unowned self] chunks in finishLastIDRead(id, chunks ?? []) }
    }

    /// Handles the end of the disk read.
    ///
    /// `chunks` is empty if the read failed.
    private func finishLastIDRead(_ group: GroupID, _ chunks: [Chunk]) {
        guard let slot = groups.slotOfGroup[group] else { return }
        states[slot].isReadingLastID = false
        noteLastID(chunks, slot)
    }

    private func noteLastID(_ chunks: [Chunk], _ slot: GroupSlot) {
        let next = groups[slot].topic.tail.nextSequence
        guard let chunk = chunks.first(where: { $0.header.nextSequence == next }) else { return }
        // A restored topic may end with a gap, which is a chunk without messages.
        topics[slot].findLastID(in: chunk.header.count > 0 ? chunk : nil)
    }

    // MARK: - Lifecycle and metrics

    func stopLeading(_ slot: GroupSlot) { republisher.stopLeading(slot) }

    /// Clears the state of a slot that now holds another group, or none.
    func reset(_ slot: GroupSlot) {
        states.store(State(), at: slot)
        mapper.reset(slot)
        republisher.stopLeading(slot)
    }

    /// Abandons the search for the last ID of a retired replica.
    func didRetire(_ slot: GroupSlot) { states[slot].isReadingLastID = false }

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
                "wiber_republished_total",
                "Committed messages that this node has republished.",
                republisher.publishCount
            ),
            .counter(
                "wiber_refused_quota_total",
                "Publishes that this node rejected as leader because of a topic quota.",
                counters.refusedQuota
            ),
        ]
    }
}

extension TopicConfiguration {
    /// Whether the topic's state alone decides on a publish without headers.
    fileprivate var admitsRuns: Bool {
        !importsMessages && !stream.isSealed && stream.messageSizeMax == 0 && dedupKey != .content
            && stream.retentionPolicy != .interest && stream.copying.transform == nil
            && stream.copying.republish == nil
    }
}

extension AdmissionRefusal {
    fileprivate var outcome: PublishOutcome {
        switch self {
        case .dedupMemoryFull: .dedupFull
        case .subjectMemoryFull: .subjectsFull
        case .subjectsUnknown: .subjectsUnknown
        case .deadlineMemoryFull: .timesToLiveFull
        case .lastIDUnknown: .lastIDUnknown
        case .kept: .kept
        case .quotaOfMessages: .quotaOfMessages
        case .quotaOfBytes: .quotaOfBytes
        case .quotaOfSubject: .quotaOfSubject
        case .wildcardTooCostly: .subjectInvalid
        case .tooLarge, .fieldTooLong: .tooLarge
        }
    }
}
