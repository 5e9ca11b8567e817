import WiberBase
import WiberBroker
import WiberCluster
import WiberConsumer
import WiberDelivery
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTopic

/// The routine that copies one origin into a mirror or a topic with sources, as that topic's leader.
protocol OriginCopier: Routine {
    var target: CopyTarget { get }
    /// Whether a change of the imports has moved the origin into this cluster, or out of it.
    var isMisplaced: Bool { get }
    /// Whether the copier waits for ``originChanged()``, and so needs few sweeps.
    var isAsleep: Bool { get }

    /// Wakes the copier if it may have work.
    func sweep()
    /// Continues the work that waits for the topic's log.
    func didCommit()
    /// Ends the copier; if the origin `isRemoved` from the topic, it need not keep messages for it.
    func close(isRemoved: Bool)
    /// Makes a copier that can sleep ask its origin at least once more.
    func originChanged()
}

extension OriginCopier {
    var isAsleep: Bool { false }

    func originChanged() {}
}

/// Stores the messages of one origin in a copy, and logs the position with them
/// (docs/design/copies.md#logged-positions).
///
/// The position moves only past messages that are in the log or the open chunk.
final class CopyTarget {
    private let context: CopyContext
    private let shard: ShardContext
    private let groups: GroupTable
    private let writer: CopyWriter
    let isDelayQueue: Bool
    /// Whether the origin is in another cluster, and so has another clock.
    private let isExternal: Bool
    let slot: GroupSlot
    let isMirror: Bool
    let origin: TopicConfiguration.Origin
    let rules: OriginRules

    /// The number of skipped sequences after which a position is logged without any message.
    private static let unloggedMax: UInt64 = 1 << 16

    /// The position after the messages so far; its sequence is zero until the start is known.
    var position: CopyPosition
    var status: OriginStatus
    /// Whether a mirror waits with a message from the future, instead of giving it the present time.
    var keepsTimestamps = true
    /// Whether the last message has another timestamp than at the origin, which the log lacks.
    private var isRetimed = false

    init(
        _ origin: TopicConfiguration.Origin,
        isExternal: Bool,
        _ slot: GroupSlot,
        _ context: CopyContext
    ) {
        (self.context, self.slot, self.origin, self.isExternal) = (
            context, slot, origin, isExternal
        )
        shard = context.shard
        groups = context.lower.replicas.groups
        writer = context.lower.broker.copies
        isMirror = groups[slot].configuration.isMirror
        isDelayQueue = origin == groups[slot].configuration.delayOrigin
        rules = OriginRules(origin, isSource: !isMirror && !isDelayQueue)
        status = OriginStatus(key: origin.key)
        position =
            context.lower.broker.consumerLog.appendedPositions(slot)[origin.key] ?? CopyPosition()
        let end = groups.withTopic(slot) { ($0.admittedNextSequence, $0.newestTime) }
        if isMirror, end.0 > Sequence(1), !isExternal || end.0 > position.next {
            position.next = max(position.next, end.0)
            position.lastTime = isExternal ? end.1 : max(position.lastTime, end.1)
        }
        if position.next > .zero { status.sequence = position.next.previous }
    }

    var account: AccountName { groups[slot].account }

    /// The account's limit on the size of a topic like the copy, in bytes; `nil` if it has none.
    var storageLimit: UInt64? { context.lower.cluster.quotas.sizeLimit(slot) }

    /// Whether the copy is a mirror that has used sequences, which no other stream can use again.
    var hasMirrored: Bool {
        isMirror && groups.withTopic(slot) { $0.admittedNextSequence } > Sequence(1)
    }

    /// Shows a problem in the topic's status, or that there is none.
    func report(_ problem: OriginStatus.Problem?) {
        guard problem != status.problem else { return }
        status.problem = problem
        groups.markActive(slot)  // The next report of the topic has the news.
        guard let problem, problem != .unavailable else { return }
        warn("copying has stopped", reason: problem.text)
    }

    func warn(_ text: StaticString, reason: String) {
        let metadata: [(String, any UTF8Text)] = [
            ("topic", groups[slot].qualifiedName), ("origin", origin.fullName), ("reason", reason),
        ]
        shard.trace(.warning, text, metadata)
    }

    /// Finishes the open chunk, and returns the entry whose commit covers all stored messages.
    func fence() -> LogIndex {
        context.lower.broker.commits.finishChunk(slot)
        groups.markDirty(slot)
        return groups[slot].lastEntry.index
    }

    func isCommitted(_ index: LogIndex) -> Bool { groups[slot].applied >= index }

    // MARK: Storing

    /// Stores the messages from `offset` on until the open chunk is full, and moves `offset`.
    func store(_ reply: OriginReply, from offset: inout Int) -> CopyWriter.Outcome {
        let start = offset
        var (outcome, rest) = (writer.obstacle(slot) ?? .done, UInt64(0))
        reply.messages.withUnsafeBytes { bytes in
            var reader = ByteReader(bytes, at: start)
            if case .done = outcome { outcome = storeChunk(&reader, of: reply) }
            offset = bytes.count - reader.remaining
            while (try? OriginReply.message(&reader)) != nil { rest += 1 }
        }
        invariant(offset >= start, "the offset in a reply goes back from \(start) to \(offset)")
        context.scheduler.charge(bytes: offset - start + 16 * Int(rest))
        (status.lag, status.sequence) = (reply.remaining &+ rest, position.next.previous)
        return outcome
    }

    /// Stores messages until the open chunk is full, and logs the position if that is needed.
    private func storeChunk(_ reader: inout ByteReader, of reply: OriginReply) -> CopyWriter.Outcome
    {
        let logged = context.lower.broker.consumerLog.appendedPositions(slot)[status.key]
        if isMirror, logged?.origin != position.origin {
            // A mirror's position follows from its messages, but the origin's identity does not.
            logPosition()
            return .chunkFull
        }
        var (outcome, count) = (CopyWriter.Outcome.done, UInt64(0))
        while reader.remaining > 0, case .done = outcome {
            var after = reader
            guard let message = try? OriginReply.message(&after), message.sequence >= position.next,
                message.sequence < reply.next
            else {
                outcome = .refused(.unavailable)
                break
            }
            guard count == 0 || context.scheduler.hasBudget else {
                outcome = .chunkFull
                break
            }
            context.scheduler.charge(bytes: rules.cost(of: message))
            // A gap ends the chunk.
            if isRetimed, message.sequence > position.next { logPosition() }
            outcome = store(message)
            guard case .done = outcome else { break }
            isRetimed = isMirror && isExternal && newestTime != message.time
            (reader, count) = (after, count + 1)
            (position.next, position.lastTime) = (message.sequence.next, message.time)
        }
        if case .later = outcome, writer.beginWaitForSubject(slot) { prefetch(reader) }
        // A promoted standby must not reuse the sequences of messages that the origin has deleted.
        if case .done = outcome, isMirror, isExternal {
            if isRetimed { logPosition() }
            outcome = writer.skip(to: reply.next, slot)
            groups.markDirty(slot)
        }
        if case .done = outcome {
            (position.next, position.lastTime) = (
                reply.next, max(position.lastTime, reply.lastTime)
            )
        }
        context.copiedCount += count
        if isRetimed || isLogDue(after: logged, hasCopied: count > 0) { logPosition() }
        if case .chunkFull = outcome { context.lower.broker.commits.finishChunk(slot) }
        if count > 0 { groups.markDirty(slot) }
        return outcome
    }

    /// Starts to load the subjects of the next messages, so that they do not wait one by one.
    private func prefetch(_ start: ByteReader) {
        var reader = start
        for _ in 0..<ChunkHeader.countMax {
            guard context.scheduler.hasBudget, let message = try? OriginReply.message(&reader)
            else {
                return
            }
            context.scheduler.charge(bytes: rules.cost(of: message))
            rules.withCopy(of: message, origin: position.origin) { copy in
                writer.prefetch(copy.body, slot)
            }
        }
    }

    private var newestTime: Timestamp { groups.withTopic(slot) { $0.newestTime } }

    private func logPosition() {
        writer.log(position, for: status.key, slot)
        isRetimed = false
    }

    private func isLogDue(after logged: CopyPosition?, hasCopied: Bool) -> Bool {
        if Mutant.positionNotLogged.isOn, logged != nil { return false }
        if !isMirror, hasCopied || logged?.origin != position.origin { return true }
        let end = isMirror ? groups.withTopic(slot) { $0.admittedNextSequence } : .zero
        let isRewound = position.next < logged?.next ?? .zero
        let known = max(logged?.next ?? .zero, end)
        let isFar = position.next.rawValue >= known.rawValue + Self.unloggedMax
        return (isFar || isExternal && isRewound) && writer.obstacle(slot) == nil
    }

    private func store(_ original: Message) -> CopyWriter.Outcome {
        var message = original
        // A stored timestamp advances the clock of the whole cluster.
        if isMirror, isExternal, message.time > shard.clock.clientLimit.hlc {
            guard !keepsTimestamps else { return .refused(.future) }
            message.time = shard.clock.estimate
        }
        let size = message.body.payload.count + (message.body.headers?.count ?? 0)
        return rules.withCopy(of: message, origin: position.origin) { copy in
            context.lower.broker.validator.validate(copy: copy, slot) { valid in
                guard !isDelayQueue else { return writer.release(valid, slot) }
                return isMirror
                    ? writer.mirror(valid, size: size, slot)
                    : writer.append(valid, size: size, slot)
            }
        }
    }
}
