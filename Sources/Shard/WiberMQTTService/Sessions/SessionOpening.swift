import WiberBase
import WiberMQTT
import WiberShardContext

/// Takes the session of a client that connects, from whichever node has it (MQTT 5 §3.1.4).
final class SessionOpening {
    struct Outcome {
        let lease: SessionLease
        /// Whether an earlier session continues.
        let isResumed: Bool
        /// Whether its last connection may have sent messages that the record does not list.
        let wasInterrupted: Bool
    }

    private let connect: Connect
    private let user: [UInt8]
    private let subject: [UInt8]
    private let space: MQTTSpace
    private let deadline: Instant
    private let isWanted: () -> Bool
    private let completion: MQTTStore.Completion<Outcome>
    private var lease: SessionLease
    /// The lease that was last asked to end, which this connection replaces if it is still there.
    private var evicted: SessionRecord.Holder?

    /// `isWanted` tells whether the connection is still open.
    init(
        _ connect: Connect,
        user: ByteString?,
        in space: MQTTSpace,
        isWanted: @escaping () -> Bool,
        completion: @escaping MQTTStore.Completion<Outcome>
    ) {
        self.connect = connect
        self.user = user?.utf8 ?? []
        self.space = space
        self.isWanted = isWanted
        self.completion = completion
        subject = SessionLease.subject(of: connect.clientID, user: user, space.context.shard)
        deadline = space.store.deadline
        lease = SessionLease(subject, in: space)
    }

    func start() {
        space.store.prepare { [self] error in
            if let error { fail(error) } else { read() }
        }
    }

    private func read() {
        lease.read(until: deadline) { [self] result in
            guard isWanted() else {
                return fail(MQTTError(.unspecified, "The connection has ended."))
            }
            switch result {
            case .failure(let error): fail(error)
            case .success(nil): claim(isResumed: false, wasInterrupted: false)
            case .success(let found?):
                guard let holder = found.holder, holder != evicted else { return takeOver(found) }
                // The holder knows best whether the will is due, and what its client has received.
                evicted = holder
                space.inbox.evict(holder) { self.read() }
            }
        }
    }

    private func takeOver(_ found: SessionRecord) {
        lease.adopt(found)
        let isResumed = !connect.isCleanStart && lease.record.expiresAt > space.context.time
        let (isWillDue, wasInterrupted) = (
            lease.record.willTime <= space.context.time, found.endedAt == nil
        )
        if isResumed, !isWillDue { lease.record.will = nil }
        lease.record.will?.delay = 0
        // A session that continues must not expire while its will is being published.
        lease.record.endedAt = space.context.time
        lease.record.expiry = isResumed ? max(found.expiry, 60) : 0
        guard lease.needsSettling else {
            return claim(isResumed: isResumed, wasInterrupted: wasInterrupted)
        }
        lease.save { [self] isSaved in
            guard isSaved else { return startAgain() }
            lease.settle { [self] error in
                if let error {
                    fail(error)
                } else {
                    claim(isResumed: isResumed, wasInterrupted: wasInterrupted)
                }
            }
        }
    }

    private func claim(isResumed: Bool, wasInterrupted: Bool) {
        var record = isResumed ? lease.record : SessionRecord()
        if !isResumed {
            (record.id, record.clientID) = (space.context.shard.random.next(), connect.clientID)
        }
        (record.holder, record.endedAt, record.expiry) = (lease.holder, nil, connect.sessionExpiry)
        (record.user, record.nodeName) = (
            user, Array(space.context.shard.configuration.nodeName.utf8)
        )
        record.will = connect.will.map {
            SessionRecord.Will(
                publish: $0,
                delay: connect.willDelay,
                number: space.context.shard.random.next()
            )
        }
        if let topic = space.store.group(of: .messages), topic != record.topic {
            // The sequences of a topic that was deleted mean nothing in its successor.
            (record.topic, record.sentThrough, record.outgoing) = (topic, 0, [])
            for subscription in record.subscriptions.values { subscription.since = 0 }
        }
        lease.record = record
        lease.save { [self] isSaved in
            guard isSaved else { return startAgain() }
            completion(
                .success(
                    Outcome(lease: lease, isResumed: isResumed, wasInterrupted: wasInterrupted)
                )
            )
        }
    }

    /// Competes again with the lease that has written the record first.
    private func startAgain() {
        if let error = lease.failure, error != SessionLease.takenOver { return fail(error) }
        space.store.retry(until: deadline) { [self] in
            lease.release()
            lease = SessionLease(subject, in: space)
            read()
        } else: {
            fail($0)
        }
    }

    private func fail(_ error: MQTTError) {
        lease.release()
        completion(.failure(error))
    }
}
