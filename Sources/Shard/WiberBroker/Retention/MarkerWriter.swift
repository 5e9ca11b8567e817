import WiberBase
import WiberLog
import WiberReplica
import WiberShardContext
import WiberStorage
import WiberTopic

/// Writes a delete marker when the last message of a subject expires
/// (docs/design/segments.md#expiry-with-markers).
///
/// Only `max_age` and TTLs leave markers, as in nats-server. Purges, deletions and the other limits
/// do not. Markers are written on a full disk too, because expiry must be able to free space.
final class MarkerWriter {
    private typealias Place = (sequence: Sequence, time: Timestamp)

    private let shard: ShardContext
    private let log: LogScheduler
    private let diskReads: DiskReads
    private let groups: GroupTable
    private let topics: TopicWriter
    private let clocks: TopicClocks
    private let commits: CommitQueue
    private let admission: PublishAdmission

    /// The maximum number of messages that one step checks.
    private static let stepMax = 16_384
    /// The size of one disk read, in bytes.
    private static let readBytes = 256 << 10

    /// The time after a waiting message within which later ones load their subjects, in nanoseconds.
    private static let prefetchSpan: UInt64 = 1_000_000_000
    /// The maximum number of messages that load their subjects together.
    private static let prefetchMax = 512

    /// The groups for which a disk read is in progress.
    private var reading: Set<GroupID> = []
    /// The groups whose next expired message waits for the rows of its subject.
    private var loading: Set<GroupID> = []
    private(set) var writtenCount: UInt64 = 0

    init(_ lower: BrokerDependencies, _ commits: CommitQueue, _ admission: PublishAdmission) {
        shard = lower.shard
        log = lower.storage.log
        diskReads = lower.storage.diskReads
        groups = lower.replicas.groups
        topics = lower.topics
        clocks = lower.replicas.clocks
        self.commits = commits
        self.admission = admission
    }

    /// Checks expired messages, until one has to be read from disk or the topic must wait.
    ///
    /// `read` are the chunks of the last disk read.
    func advance(_ slot: GroupSlot, read: [Chunk] = []) {
        loading.remove(groups[slot].id)
        guard !reading.contains(groups[slot].id) else { return }
        var chunks = read
        var left = Self.stepMax
        while left > 0, let sequence = nextExpired(slot) {
            if let chunk = chunks.first(where: { $0.has(sequence) }) {
                let (count, waiting) = expire(from: sequence, in: chunk, slot)
                topics[slot].releaseSubjects(of: .ownMessage, count: count)
                if let waiting { return prefetch(after: waiting, in: chunks, slot) }
                left -= max(Int(chunk.header.count) / 64, count)
                continue
            }
            left -= 1
            switch groups.locate(of: sequence, slot, byteBudget: Self.readBytes) {
            case .chunk(let chunk) where chunk.has(sequence): chunks = [chunk]
            case .plan(let plan): return start(plan, for: sequence, slot)
            case .chunk, .gap: topics[slot].expire(sequence)
            case .end: return
            }
        }
    }

    /// Continues with a message whose subject may have been loaded in this turn.
    func endTurn(of slot: GroupSlot) {
        if !loading.isEmpty, loading.contains(groups[slot].id) { advance(slot) }
    }

    /// Starts to load the subjects of the messages that are likely to expire next.
    private func prefetch(after waiting: Place, in chunks: [Chunk], _ slot: GroupSlot) {
        loading.insert(groups[slot].id)
        let end = Timestamp(waiting.time.rawValue &+ Self.prefetchSpan)
        var left = Self.prefetchMax
        for chunk in chunks where chunk.header.nextSequence > waiting.sequence {
            chunk.forEachMessage(from: waiting.sequence) { message in
                guard left > 0, message.time <= end else { return false }
                guard groups.withTopic(slot, { $0.isLive(message.sequence) }) else { return true }
                left -= 1
                return admission.subjects.load(message.body.subject, .rows, for: .prefetch, slot)
            }
        }
    }

    /// Returns the next expired message, if this node could append its marker now.
    private func nextExpired(_ slot: GroupSlot) -> Sequence? {
        let group = groups[slot]
        guard group.acceptsProposals, !shard.isStopping, !group.configuration.isInert,
            !log.groups.mustWait(group.id),
            shard.clock.isReady(electedAt: group.electedAt),
            !shard.clock.refusesPublishes(as: shard.selfID),
            // Without memory for the index, messages expire without markers.
            groups.withTopic(slot, { $0.isIndexComplete || !$0.wantsIndex })
        else { return nil }
        let expiry = clocks.expiryTime(slot)
        return topics[slot].nextExpired(at: expiry)
    }

    private func start(_ plan: ReadPlan, for sequence: Sequence, _ slot: GroupSlot) {
        let id = groups[slot].id
        reading.insert(id)
        diskReads.read(plan, .trimmable) { [unowned self] chunks in
            reading.remove(id)
            guard let slot = groups.slotOfGroup[id], let chunks,
                chunks.contains(where: { $0.has(sequence) })
            else { return }  // The next sweep reads again.
            advance(slot, read: chunks)
        }
    }

    /// Expires `first` and the messages after it that are next in turn.
    ///
    /// - Returns: Their number, and the message that must wait for its subject, if any.
    private func expire(
        from first: Sequence,
        in chunk: Chunk,
        _ slot: GroupSlot
    ) -> (count: Int, waiting: Place?) {
        var waiting: Place?
        var (next, count) = (Optional(first), 0)
        chunk.forEachMessage(from: first) { message in
            guard let wanted = next, message.sequence == wanted else {
                return next.map { message.sequence < $0 && chunk.has($0) } ?? false
            }
            guard DeleteMarker.isMarker(message.body) || markIfLast(message, slot) else {
                waiting = (wanted, message.time)
                return false
            }
            topics[slot].expire(wanted)
            count += 1
            next = nextExpired(slot)
            return true
        }
        // A body is missing only if its message has been deleted.
        if count == 0, waiting == nil { topics[slot].expire(first) }
        return (max(1, count), waiting)
    }

    /// Writes a marker if a message is the last of its subject, or returns `false` to wait.
    private func markIfLast(_ message: Message, _ slot: GroupSlot) -> Bool {
        guard admission.subjects.load(message.body.subject, .rows, slot),
            let isLast = groups.withTopic(slot, { try? $0.isLastOfSubject(message) })
        else { return false }
        if isLast { write(for: message.body.subject, slot) }
        return true
    }

    /// Adds a marker to the open chunk.
    ///
    /// Its rollup header is for readers. The expired message leaves as it would without a marker.
    private func write(for subject: UnsafeRawBufferPointer?, _ slot: GroupSlot) {
        let setting = groups[slot].configuration.stream.deleteMarkerTimeToLive
        DeleteMarker.headers(setting).withUnsafeBytes { headers in
            var body = MessageBody(payload: UnsafeRawBufferPointer(start: nil, count: 0))
            (body.subject, body.headers) = (subject, headers)
            body.timeToLive = DeleteMarker.timeToLive(setting)
            var conditions = PublishConditions()
            conditions.isExempt = true
            let now = clocks.messageTime(slot)
            if !groups.withTopic(slot, { $0.fits(length: body.encodedLength, wall: now) }) {
                commits.finishChunk(slot)
            }
            guard case .accepted = admission.append(body, conditions, at: now, slot) else { return }
            groups.markDirty(slot)
            writtenCount += 1
        }
    }

    /// Abandons the read for a retired replica.
    func didRetire(_ slot: GroupSlot) {
        reading.remove(groups[slot].id)
        loading.remove(groups[slot].id)
    }
}

extension Chunk {
    fileprivate func has(_ sequence: Sequence) -> Bool {
        header.baseSequence <= sequence && sequence < header.nextSequence
    }
}
