import WiberBase
import WiberMQTT
import WiberShardContext

/// Ends a session for an operator: disconnects its client, and then lets it expire at once.
final class SessionRemoval {
    static let notice = MQTTError(.administrativeAction, "An operator has removed this session.")
    static let notFound = AdminOutcome.failed(
        .notFound,
        "The MQTT session does not exist. Run `wiber mqtt sessions` to list the sessions."
    )

    private let space: MQTTSpace
    private let deadline: Instant
    private let completion: (AdminOutcome) -> Void
    private var lease: SessionLease
    /// The session that was found first, which a later one with the same client ID may replace.
    private var target: (id: UInt64, clientID: [UInt8])?
    /// The holder that was last asked to end, and is ignored if it has not.
    private var evicted: SessionRecord.Holder?

    init(id: String, in space: MQTTSpace, completion: @escaping (AdminOutcome) -> Void) {
        self.space = space
        self.completion = completion
        deadline = space.store.deadline
        lease = SessionLease(SessionLease.subjectPrefix + id.utf8, in: space)
    }

    func start() {
        lease.read(until: deadline) { [self] result in
            switch result {
            case .failure(let error): finish(.failed(.unknown, error.text))
            case .success(let found?) where found.id == target?.id ?? found.id: remove(found)
            case .success: finish(target == nil ? Self.notFound : .done)
            }
        }
    }

    private func remove(_ found: SessionRecord) {
        target = (found.id, found.clientID)
        guard space.context.shard.now < deadline else {
            return finish(
                .failed(
                    .unknown,
                    "The client keeps resuming its session. Stop the client, or revoke its credentials, then try again."
                )
            )
        }
        if let holder = found.holder, holder != evicted {
            evicted = holder
            return space.inbox.evict(holder, isRemoval: true) { self.start() }
        }
        lease.adopt(found)
        lease.record.expiry = 0
        lease.save { [self] isSaved in
            // Once the record has expired, any node completes a cleanup that fails here.
            if isSaved { return finish(.done) }
            if let error = lease.failure, error != SessionLease.takenOver {
                return finish(.failed(.unknown, error.text))
            }
            lease.release()
            lease = SessionLease(lease.subject, in: space)
            start()
        }
    }

    private func finish(_ outcome: AdminOutcome) {
        if outcome == .done, let target {
            space.context.shard.trace(
                .info,
                "MQTT session removed",
                [
                    ("account", space.account.description),
                    ("client_id", ByteString(bytes: target.clientID)),
                ]
            )
        }
        lease.release { [completion] in completion(outcome) }
    }
}
