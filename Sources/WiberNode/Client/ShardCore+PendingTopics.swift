import WiberBase
import WiberLog
import WiberWire

/// Publishes that wait until their topic has been created.
struct PendingTopic {
    /// Each publish with its encoded body.
    var publishes: [(connection: ConnectionID, slot: UInt64, body: [UInt8])] = []
    var byteCount = 0
    var failure: String?
    let since: Instant
    var lastAsked: Instant
}

/// A topic is created by its first publish, through the meta group (`auto_create_topics`).
extension ShardCore {
    func waitForTopic(
        _ name: [UInt8],
        _ connection: ConnectionID,
        _ body: MessageBody,
        at slot: UInt64
    ) {
        guard configuration.autoCreateTopics else {
            let topic = String(decoding: name, as: UTF8.self)
            let text =
                "Topic '\(topic)' does not exist, and auto_create_topics is off. "
                + "Create it with `wiber topic add \(topic)`."
            return fail(connection, slot, .noTopic, text)
        }
        if let text = refusal(ofAnotherTopic: String(decoding: name, as: UTF8.self)) {
            return fail(connection, slot, .limit, text)
        }
        guard pendingTopics[name] != nil || pendingTopics.count < limits.pendingTopics else {
            return fail(
                connection,
                slot,
                .overloaded,
                "Too many topics are being created. Try again in a moment."
            )
        }
        // What waits is added to in place: a copy would be one of all that waits.
        if pendingTopics[name] == nil {
            pendingTopics[name] = PendingTopic(since: time.now, lastAsked: .zero)
        }
        var bytes: [UInt8] = []
        body.encode(into: &bytes)
        guard (pendingTopics[name]?.byteCount ?? 0) + bytes.count <= limits.outboxBytes else {
            return fail(
                connection,
                slot,
                .overloaded,
                "The topic is still being created. Try again in a moment."
            )
        }
        pendingTopics[name]?.byteCount += bytes.count
        pendingTopics[name]?.publishes.append((connection, slot, bytes))
        askForTopic(name)
    }

    private var topicLateText: String {
        let isLed = groups[ShardCore.metaSlot].leader != nil
        return "The topic could not be created in time, so the message was not stored. "
            + (isLed
                ? "Too few eligible nodes are up, or the cluster is overloaded. Check"
                    + " `wiber cluster status`, then try again."
                : "The meta group has no leader. Try again when more nodes are up. "
                    + leaderlessAdvice)
    }

    /// Asks the meta leader for a topic; asked again until it exists, since that is idempotent.
    private func askForTopic(_ name: [UInt8]) {
        guard let pending = pendingTopics[name],
            pending.lastAsked == .zero || time.now.since(pending.lastAsked) > .milliseconds(100)
        else { return }
        let text = String(decoding: name, as: UTF8.self)
        // Capturing `name.>` would turn requests to services below that name into stored messages.
        var implicit = TopicConfiguration(name: text, replicas: defaultReplicas)
        implicit.subjects = [text]
        implicit.replicaGoal = .clusterDefault
        // A publish may arrive before the meta leader has created the configured topics.
        let topic = configuration.topics.first { $0.name == text } ?? implicit
        if requestTopic(topic) { pendingTopics[name]?.lastAsked = time.now }
    }

    /// Starts the subscriptions and publishes that waited for a topic, in order.
    func topicAppeared(_ name: [UInt8], _ slot: Int) {
        for (connection, options) in waitingSubscriptions.take(name) {
            var start = options
            start.from = options.from ?? Sequence(1)
            if groups[slot].relaysReads {
                follow(slot, start, for: connection)
            } else {
                subscribe(connection, slot, start)
            }
        }
        guard let pending = pendingTopics.removeValue(forKey: name) else { return }
        var batch = PublishBatch(order: token(), since: time.now)
        for (connection, replySlot, bytes) in pending.publishes {
            bytes.withUnsafeBytes { raw in
                guard let body = try? MessageBody.decode(raw) else { return }
                counters.publishes += 1
                batch.append(body, connection: connection, slot: replySlot)
            }
            if batch.isFull {
                enqueue(batch, slot)
                batch = PublishBatch(order: token(), since: time.now)
            }
        }
        enqueue(batch, slot)
    }

    private func enqueue(_ batch: PublishBatch, _ slot: Int) {
        guard batch.count > 0 else { return }
        groups[slot].outbox.append(batch)
        groups[slot].outboxBytes += batch.byteCount
        markDirty(slot)
    }

    func expirePendingTopics() {
        for name in pendingTopics.keys.sorted(by: { $0.lexicographicallyPrecedes($1) }) {
            guard let pending = pendingTopics[name] else { continue }
            let failure: (code: LineErrorCode, text: String)
            if refusesForFullDisk(ShardCore.metaSlot) {
                failure = (.diskFull, diskFullText)
            } else if let text = refusal(ofAnotherTopic: String(decoding: name, as: UTF8.self)) {
                failure = (.limit, text)
            } else if time.now.since(pending.since) > leaderWait || pending.failure != nil {
                failure = (.noLeader, pending.failure ?? topicLateText)
            } else {
                askForTopic(name)
                continue
            }
            pendingTopics[name] = nil
            for (connection, slot, _) in pending.publishes {
                fail(connection, slot, failure.code, failure.text)
            }
        }
    }
}
