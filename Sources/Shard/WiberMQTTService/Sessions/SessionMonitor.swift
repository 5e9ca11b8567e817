import WiberBase
import WiberJetStream
import WiberMQTT
import WiberReplica
import WiberShardContext
import WiberTopic

/// Follows the sessions of one account, and acts on those that no connection looks after.
///
/// It publishes the wills of a failed node's clients, publishes delayed wills, removes expired
/// sessions, and repairs the consumers of the others after a recovery. It also closes a local connection whose session another node has taken. Every node with
/// an MQTT port does this, and their leases keep them from doing anything twice.
///
/// A node that holds sessions writes heartbeats to the same topic. It counts as failed once this
/// node has read several heartbeats of its own, and none of that node. An outage of the topic
/// therefore makes no node look failed.
final class SessionMonitor {
    private struct Watched {
        let sequence: UInt64
        let holder: SessionRecord.Holder?
        /// In Unix milliseconds.
        let dueTime: UInt64
        /// The history of a session that has consumers and no connection.
        let history: SessionRecord.History?
    }

    private static let heartbeatPrefix = MQTTTopic.sessions.prefix + "node.".utf8
    private static let heartbeatInterval = Instant.Span.milliseconds(1_900)
    private static let missedHeartbeatsMax: UInt64 = 4
    private static let cleanupsMax = 64

    private unowned let space: MQTTSpace
    private let context: MQTTContext
    /// The topic that is being followed, and the first sequence that has not been read.
    private var position: (topic: GroupID, next: UInt64) = (.zero, 1)
    private var isReading = false
    private var caughtUpAt: Instant
    /// The sessions, by their subject.
    private var sessions: [[UInt8]: Watched] = [:]
    /// The number of its own heartbeats that this node has read.
    private var heartbeatCount: UInt64 = 0
    /// The value of ``heartbeatCount`` when each node last wrote anything.
    private var lastHeard: [UInt64: UInt64] = [:]
    private var nextHeartbeat = Instant.zero
    private var watchesOtherNodes = false
    private var due: [[UInt8]] = []
    private var cleanupCount = 0

    init(_ space: MQTTSpace) {
        self.space = space
        context = space.context
        caughtUpAt = context.shard.now
    }

    var sessionCount: Int { sessions.count }
    var offlineCount: Int { sessions.values.count { $0.holder == nil } }

    /// Whether another node may take a session that this one holds.
    private var mayBeDisplaced: Bool {
        !space.leases.isEmpty && context.shard.configuration.hasPeers
    }

    func sweep() {
        var slot = space.store.slot(of: .sessions)
        if let text = space.store.inertText(of: .sessions) {
            // Wills and expiries wait until the topic is active, and is read again from its start.
            for lease in space.leases.held { lease.lose(MQTTError(.serverUnavailable, text)) }
            slot = nil
        }
        let topic = slot.map { context.groups[$0].id } ?? .zero
        if topic != position.topic, !isReading {
            if position.topic != .zero {
                let error = MQTTError(.serverUnavailable, "The topic for sessions was deleted.")
                for lease in space.leases.held { lease.lose(error) }
            }
            (position, sessions, due) = ((topic, 1), [:], [])
        }
        guard let slot else { return }
        sendHeartbeatIfDue()
        guard !isReading else { return }
        // A request would keep an idle topic, and with it the node, from becoming quiescent.
        let isCurrent =
            !mayBeDisplaced && !context.groups[slot].proxiesReads
            && context.groups.withTopic(slot) { $0.appliedNextSequence.rawValue } <= position.next
        if isCurrent { didCatchUp() } else { read() }
    }

    private func sendHeartbeatIfDue() {
        guard mayBeDisplaced || watchesOtherNodes, nextHeartbeat <= context.shard.now else {
            return
        }
        nextHeartbeat = context.shard.now + Self.heartbeatInterval
        var payload: [UInt8] = []
        payload.appendInteger(context.node)
        space.store.put(
            Self.heartbeatPrefix + String(context.node, radix: 36).utf8,
            payload,
            expecting: nil
        ) { _ in }
    }

    // MARK: Following the topic

    private func read() {
        isReading = true
        space.store.page(
            of: .sessions,
            matching: Array(">".utf8),
            from: position.next,
            until: context.shard.now
        ) { [self] result in
            isReading = false
            guard case .success(let (messages, hasMore)) = result else { return }
            for message in messages { note(message) }
            if hasMore { return read() }
            if let slot = space.store.slot(of: .sessions), messages.isEmpty, !mayBeDisplaced {
                skipDeleted(slot)
            }
            didCatchUp()
        }
    }

    /// Moves past the end of a topic whose last messages have expired.
    private func skipDeleted(_ slot: GroupSlot) {
        guard context.groups[slot].id == position.topic, !context.groups[slot].proxiesReads else {
            return
        }
        position.next = context.groups.withTopic(slot) { topic in
            max(
                position.next,
                min(topic.firstKept(from: Sequence(position.next)), topic.appliedNextSequence)
                    .rawValue
            )
        }
    }

    private func note(_ message: JetStreamReply) {
        guard let subject = message.value(of: .subject),
            let sequence = message.number(.sequence)
        else { return }
        position.next = sequence + 1
        context.shard.work.charge(steps: 32)
        if subject.starts(with: Self.heartbeatPrefix), message.payload.count == 8 {
            let node = message.payload.withUnsafeBytes {
                UInt64(littleEndian: $0.loadUnaligned(as: UInt64.self))
            }
            if node == context.node { heartbeatCount += 1 }
            lastHeard[node] = heartbeatCount
        }
        guard subject.starts(with: SessionLease.subjectPrefix) else { return }
        let record = SessionRecord.decode(message.payload, onlyTimes: true)
        if let lease = space.leases.holding(subject), sequence > lease.sequence,
            record?.holder != lease.holder
        {
            lease.lose(SessionLease.takenOver)
        }
        if let node = record?.holder?.node { lastHeard[node] = heartbeatCount }
        let offline = record?.holder == nil ? SessionRecord.decode(message.payload) : nil
        context.shard.work.charge(steps: 8 * (offline?.subscriptions.count ?? 0))
        let history = offline?.ownsConsumers == true ? offline?.history : nil
        sessions[subject] = record.map {
            Watched(sequence: sequence, holder: $0.holder, dueTime: $0.dueTime, history: history)
        }
    }

    private func didCatchUp() {
        // The marker of a session that was deleted meanwhile may have expired, but a write notices.
        if context.shard.now.since(caughtUpAt) > .seconds(MQTTStore.markerLifetime / 2) {
            for lease in space.leases.held { lease.save() }
        }
        caughtUpAt = context.shard.now
        context.shard.work.charge(steps: sessions.count)
        let now = context.time
        lastHeard = lastHeard.filter { heartbeatCount - $0.value < Self.missedHeartbeatsMax }
        watchesOtherNodes = false
        var found: [(sequence: UInt64, subject: [UInt8])] = []
        let history = space.store.history
        for (subject, session) in sessions {
            if let holder = session.holder, holder.node != context.node { watchesOtherNodes = true }
            if isDue(session.holder, session.dueTime, at: now)
                || session.history != history && session.history.map(space.store.isOutdated) == true
            {
                found.append((session.sequence, subject))
            }
        }
        guard cleanupCount == 0 else { return }
        due = found.sorted { $0.sequence > $1.sequence }.map(\.subject)
        startCleanups()
    }

    private func isDue(_ holder: SessionRecord.Holder?, _ dueTime: UInt64, at now: UInt64) -> Bool {
        // A node whose clock is wrong must not remove sessions early.
        guard let holder else { return dueTime <= (context.shard.clock.isConfirmed ? now : 0) }
        return holder.node == context.node
            ? space.leases[holder.lease] == nil : lastHeard[holder.node] == nil
    }

    // MARK: Cleaning up

    private func startCleanups() {
        while cleanupCount < Self.cleanupsMax, let subject = due.popLast() {
            guard let watched = sessions[subject] else { continue }
            cleanupCount += 1
            cleanUp(SessionLease(subject, in: space), watched) { [self] in
                cleanupCount -= 1
                startCleanups()
            }
        }
    }

    private func cleanUp(
        _ lease: SessionLease,
        _ watched: Watched,
        _ completion: @escaping () -> Void
    ) {
        lease.read(until: context.shard.now) { [self] result in
            if case .success(nil) = result, sessions[lease.subject]?.sequence == watched.sequence {
                sessions[lease.subject] = nil
            }
            guard case .success(let record?) = result, lease.sequence == watched.sequence,
                isDue(record.holder, record.dueTime, at: context.time)
                    || watched.history.map(space.store.isOutdated) == true
            else { return lease.release(then: completion) }
            lease.adopt(record)
            lease.save { _ in lease.release(then: completion) }
        }
    }
}
