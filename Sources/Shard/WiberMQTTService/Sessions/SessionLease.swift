import WiberAuth
import WiberBase
import WiberFrontend
import WiberMQTT
import WiberShardContext
import WiberTopic

/// The right to change one session, which a connection or a cleanup takes.
///
/// Every write names the sequence of the previous one. When another lease has written the record,
/// all further writes of this one fail, and it is lost. The writes outside the record go through the
/// lease's ``FencedWriter``.
final class SessionLease {
    static let subjectPrefix = MQTTTopic.sessions.prefix + "client.".utf8
    static let takenOver = MQTTError(.sessionTakenOver, "Another connection uses this client ID.")

    let space: MQTTSpace
    let subject: [UInt8]
    let holder: SessionRecord.Holder
    let writer: FencedWriter
    var record = SessionRecord()
    /// Brings ``record`` up to date before each write.
    var willSave: (() -> Void)?
    /// Asks the user of the lease to end, because the lease is lost or another node wants it.
    var interrupt: ((MQTTError) -> Void)?
    /// The sequence of the record that was last read or written.
    private(set) var sequence: UInt64 = 0
    /// Whether a write has succeeded.
    private(set) var isHeld = false
    /// Whether a write may be stored, although it has not succeeded.
    var hasUncertainWrite: Bool { uncertainWrites > 0 }
    /// The reason why the lease is lost.
    var failure: MQTTError? { writer.failure }
    var consumers: SessionConsumers { SessionConsumers(writer) }

    /// The completions for the write in progress, and those for the next one.
    private var waiters: (writing: [(Bool) -> Void], next: [(Bool) -> Void]) = ([], [])
    private var isWriting = false
    /// The writes since the last successful one that were not refused for certain.
    private var uncertainWrites = 0
    private var isDirty = false
    private var isDeleted = false
    private var endWaiters: [() -> Void] = []

    init(_ subject: [UInt8], in space: MQTTSpace) {
        self.space = space
        self.subject = subject
        holder = SessionRecord.Holder(node: space.context.node, lease: space.leases.makeNumber())
        writer = FencedWriter(space.store, subject: subject, holder: holder)
        writer.didFindSuccessor = { [weak self] in self?.lose(Self.takenOver) }
        space.leases.add(self)
    }

    /// Returns the subject of a session.
    ///
    /// Each user has client IDs of its own, so that it cannot take over another user's messages.
    static func subject(of clientID: [UInt8], user: ByteString?, _ shard: ShardContext) -> [UInt8] {
        var text: [UInt8] = []
        text.appendBlob(user?.utf8 ?? [])
        let digest = (text + clientID).withUnsafeBytes(shard.digester)
        return subjectPrefix + UniqueID(high: digest.high, low: digest.low).description.utf8
    }

    /// Whether another lease waits for this one to end.
    var isEvicted: Bool { !endWaiters.isEmpty }

    // MARK: Reading

    /// Reads the record, on which the first write then depends; `nil` if there is none.
    func read(until deadline: Instant, _ completion: @escaping MQTTStore.Completion<SessionRecord?>)
    {
        space.store.get(subject, until: deadline) { [self] result in
            if case .success(let entry) = result { sequence = entry.sequence }
            completion(result.map { SessionRecord.decode($0.payload) })
        }
    }

    /// Continues with a record whose last connection has ended, whether or not it says so.
    func adopt(_ found: SessionRecord) {
        record = found
        record.holder = holder
        record.endedAt = found.endedAt ?? space.context.time
    }

    // MARK: Writing

    /// Writes the record, together with all other changes of this turn.
    ///
    /// `completion` learns whether a majority has synced the changes made before this call.
    func save(_ completion: ((Bool) -> Void)? = nil) {
        let steps = space.context.steps
        guard failure == nil else { return steps.add(for: space.account) { completion?(false) } }
        if let completion { waiters.next.append(completion) }
        isDirty = true
        guard !isWriting else { return }
        isWriting = true
        steps.add(for: space.account) { [self] in write(until: space.store.deadline) }
    }

    private func write(until deadline: Instant) {
        guard failure == nil else { return }
        (waiters, isDirty) = ((waiters.writing + waiters.next, []), false)
        willSave?()
        let payload = isDeleted ? [] : record.encode()
        space.context.shard.work.charge(formatted: payload.count)
        let epochs = space.store.epochs
        uncertainWrites += 1
        space.store.put(subject, payload, expecting: sequence) { [self] result in
            switch result {
            case .success(let stored):
                writer.didWriteRecord(at: stored, knowing: epochs)
                didWrite(at: stored)
            case .failure(.permanent(let error)), .failure(.abandoned(let error)): lose(error)
            case .failure(.conflict):
                uncertainWrites -= 1
                recover(until: deadline)
            case .failure(.temporary), .failure(.fenced):
                space.store.retry(until: deadline, { self.recover(until: deadline) }, else: lose)
            }
        }
    }

    private func didWrite(at stored: UInt64) {
        guard failure == nil else { return }
        (sequence, uncertainWrites) = (stored, 0)
        if !isHeld { space.leases.markHeld(self)?.lose(Self.takenOver) }
        isHeld = true
        let done = waiters.writing
        (waiters.writing, isWriting) = ([], false)
        if !done.isEmpty {
            space.context.steps.add(for: space.account) { for waiter in done { waiter(true) } }
        }
        if isDirty { save() }
    }

    /// Finds out whether a write that seemed to fail was stored, or lost against another lease.
    private func recover(until deadline: Instant) {
        space.store.get(subject, until: deadline) { [self] result in
            switch result {
            case .failure(let error): lose(error)
            case .success(let entry):
                let isOwn = SessionRecord.decode(entry.payload, onlyTimes: true)?.holder == holder
                guard isOwn || entry.sequence == sequence else { return lose(Self.takenOver) }
                sequence = entry.sequence
                write(until: deadline)
            }
        }
    }

    // MARK: Ending

    /// Gives up all writes.
    func lose(_ error: MQTTError) {
        guard failure == nil else { return }
        writer.lose(error)
        let failed = waiters.writing + waiters.next
        waiters = ([], [])
        space.context.steps.add(for: space.account) { [self] in
            interrupt?(error)
            for waiter in failed { waiter(false) }
        }
    }

    /// Asks the user of the lease to end, and calls `completion` once it has.
    func evict(because reason: MQTTError, then completion: @escaping () -> Void) {
        // A waiter that is left out runs into its timeout.
        if endWaiters.count < 16 { endWaiters.append(completion) }
        interrupt?(reason)
    }

    /// Does what is due after the end of a connection, writes the record for the last time, and ends.
    func release(then completion: (() -> Void)? = nil) {
        if let completion { endWaiters.append(completion) }
        guard isHeld, failure == nil else { return end() }
        settle { [self] _ in
            isDeleted =
                record.expiresAt <= space.context.time && record.will == nil
                && !record.ownsConsumers
            record.holder = nil
            save { _ in self.end() }
        }
    }

    private func end() {
        space.leases.remove(self)
        (willSave, interrupt) = (nil, nil)
        let waiting = endWaiters
        endWaiters = []
        for waiter in waiting { waiter() }
    }

    /// Whether ``settle(_:)`` would change anything outside the record.
    var needsSettling: Bool {
        let now = space.context.time
        guard record.willTime > now else { return true }
        guard record.expiresAt > now else { return record.ownsConsumers }
        return record.ownsConsumers && space.store.isOutdated(record.history)
    }

    /// Publishes the will if it is due, and removes the consumers if the session has expired.
    ///
    /// After a recovery, it repairs the session's consumers.
    /// A step that fails stays in the record, so that a node repeats it.
    func settle(_ completion: @escaping (MQTTError?) -> Void) {
        guard failure == nil, needsSettling else { return completion(failure) }
        let next: (MQTTError?, () -> Void) -> Void = { [self] error, didSucceed in
            guard error == nil else { return completion(error) }
            didSucceed()
            settle(completion)
        }
        if let will = record.will, record.willTime <= space.context.time {
            publish(will) { error in next(error) { self.record.will = nil } }
        } else if record.expiresAt > space.context.time, let history = space.store.history {
            consumers.repair(record) { error in
                next(error) { self.record.move(to: history) }
            }
        } else if record.hasConsumer {
            consumers.deleteOwn(of: record.id) { error in
                next(error) { self.record.hasConsumer = false }
            }
        } else if let member = record.subscriptions.shares.first {
            consumers.leave(member, as: record.id) { error in
                next(error) { self.record.subscriptions[member.request.filter] = nil }
            }
        }
    }

    private func publish(_ will: SessionRecord.Will, _ completion: @escaping (MQTTError?) -> Void) {
        let context = space.context
        func warn(_ message: StaticString, _ reason: String) {
            context.warn(
                message,
                [("client_id", ByteString(bytes: record.clientID)), ("reason", reason)]
            )
        }
        // The will has no reply subject, because no connection can receive a reply.
        guard let subject = TopicMapping.subject(of: will.publish.topic),
            let clearance = try? context.routing.admitWill(on: subject, in: space.account),
            !MQTTTopic.isOwn(clearance.subject)
        else { return completion(nil) }
        guard
            WillAuthor.permits(
                clearance.subject,
                record,
                in: space.account,
                context.sessions.policy
            )
        else {
            let policy = context.sessions.policy
            let awaitsUser = record.storedUserID != nil && policy.isCatchingUp
            guard policy.tokens.freshness == .current, !awaitsUser else {
                return completion(
                    MQTTError(.serverBusy, "The node does not know the users yet.")
                )
            }
            warn("MQTT will not published", "Its user, password or permission is gone.")
            return completion(nil)
        }
        let message = IncomingMessage(
            will.publish,
            with: clearance,
            session: record.id,
            number: will.number,
            in: space
        )
        (message.isUnique, message.isAnswered) = (true, false)
        // No fence stops a message to core subscribers, so the lease must be known to hold.
        save { [self] isSaved in
            guard isSaved else { return completion(failure) }
            PublishBurst([message], of: self, from: nil, order: .will) {
                if let error = message.failure {
                    warn("MQTT will not stored", error.text)
                } else {
                    context.counters.wills += 1
                }
                completion(message.failure)
            }.start()
        }
    }
}
