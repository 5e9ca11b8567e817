import WiberAuth
import WiberBase
import WiberFrontend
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
    private let storedUserID: UInt64?
    private let hasJWT: Bool
    private let author: WillAuthor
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
        of session: Session,
        in space: MQTTSpace,
        isWanted: @escaping () -> Bool,
        completion: @escaping MQTTStore.Completion<Outcome>
    ) {
        self.connect = connect
        let user = Self.owner(session.identity?.user, connect)
        self.user = user?.utf8 ?? []
        let policy = space.context.sessions.policy
        let isStored = session.identity?.user?.storedSince != nil
        storedUserID = isStored ? policy.stored[user ?? ""]?.id : nil
        hasJWT = session.identity?.user?.token != nil
        author = WillAuthor(session.identity?.user, on: session.port, policy)
        self.space = space
        self.isWanted = isWanted
        self.completion = completion
        subject = SessionLease.subject(of: connect.clientID, user: user, space.context.shard)
        deadline = space.store.deadline
        lease = SessionLease(subject, in: space)
    }

    /// Returns the name of the user to whom the client ID belongs; `nil` without authentication.
    private static func owner(_ user: User?, _ connect: Connect) -> ByteString? {
        guard let token = user?.token, token.calloutAccount != nil,
            user?.name == ByteString(token.key)
        else { return user?.name }
        // A callout's user without a name has a new key for each connection. No configured name
        // has this prefix, so the client cannot claim the sessions of another kind of user.
        return ByteString(bytes: "callout: ".utf8 + (connect.user ?? []).prefix(1_024))
    }

    func start() {
        space.setup.prepare { [self] error in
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
                if let error = refusal(ofTaking: found) { return fail(error) }
                guard let holder = found.holder, holder != evicted else { return takeOver(found) }
                // The holder knows best whether the will is due, and what its client has received.
                evicted = holder
                space.inbox.evict(holder) { self.read() }
            }
        }
    }

    /// A provider or a callout may issue the name of a stored user, but not give away its sessions.
    private func refusal(ofTaking found: SessionRecord) -> MQTTError? {
        guard hasJWT, let id = found.storedUserID else { return nil }
        let policy = space.context.sessions.policy
        guard !policy.isCatchingUp else {
            return MQTTError(.serverBusy, "The node does not know the users yet.")
        }
        guard policy.stored[ByteString(bytes: user)]?.id == id else { return nil }
        return MQTTError(.notAuthorized, "A stored user with the same name has this client ID.")
    }

    /// A session survives a move to or from the file, but never passes to another stored user.
    private func mayResume(_ found: SessionRecord) -> Bool {
        guard let id = found.storedUserID else { return true }
        return !hasJWT && (storedUserID == nil || storedUserID == id)
    }

    private func takeOver(_ found: SessionRecord) {
        lease.adopt(found)
        let isResumed =
            !connect.isCleanStart && mayResume(found) && lease.record.expiresAt > space.context.time
        let (isWillDue, wasInterrupted) = (
            lease.record.willTime <= space.context.time, found.endedAt == nil
        )
        if isResumed, !isWillDue { lease.record.will = nil }
        if Mutant.willLostInTakeover.isOn { lease.record.will = nil }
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
        record.storedUserID = storedUserID
        record.will = connect.will.map {
            SessionRecord.Will(
                publish: $0,
                delay: connect.willDelay,
                number: space.context.shard.random.next(),
                author: author
            )
        }
        guard let history = space.store.history else { return startAgain() }
        if space.store.isOutdated(record.history) { record.move(to: history) }
        record.history = history
        lease.record = record
        lease.save { [self] isSaved in
            // The next lease may have found this will, and another claim would publish it twice.
            if !isSaved, lease.hasUncertainWrite, lease.failure == SessionLease.takenOver {
                return fail(MQTTError(.serverBusy, SessionLease.takenOver.text))
            }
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
            start()
        } else: {
            fail($0)
        }
    }

    private func fail(_ error: MQTTError) {
        lease.release()
        completion(.failure(error))
    }
}
