import WiberBase
import WiberWire

/// Requests that wait until their topic has been created.
struct PendingTopic {
    enum Request {
        /// A publish: the encoded body.
        case publish([UInt8])
        case subscribe(Sequence?)
    }
    var requests: [(connection: ConnectionID, slot: UInt64, request: Request)] = []
    var byteCount = 0
    var failure: String?
    let since: Instant
    var lastAsked: Instant
}

/// Topics are created on first use, through the meta group (contract: `auto_create_topics`).
extension ShardCore {
    enum TopicRequest {
        case publish(MessageBody)
        case subscribe(Sequence?)
    }

    func waitForTopic(
        _ name: [UInt8],
        _ connection: ConnectionID,
        _ request: TopicRequest,
        at slot: UInt64
    ) {
        guard configuration.autoCreateTopics, TopicConfiguration.isValidName(name) else {
            return fail(connection, slot, .noTopic, unmadeText(name))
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
        switch request {
        case .publish(let body):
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
            pendingTopics[name]?.requests.append((connection, slot, .publish(bytes)))
        case .subscribe(let from):
            pendingTopics[name]?.requests.append((connection, slot, .subscribe(from)))
        }
        askForTopic(name)
    }

    /// Why no topic is made of a name.
    private func unmadeText(_ name: [UInt8]) -> String {
        let text = String(decoding: name, as: UTF8.self)
        guard !TopicConfiguration.isValidName(name) else {
            return
                "Topic '\(text)' does not exist, and auto_create_topics is off. Create it"
                + " with `wiber topic add \(text)`."
        }
        return name.contains(UInt8(ascii: "."))
            ? "No topic captures the subject '\(text)'. Create one with `wiber topic add"
                + " NAME --subject \(text)`, or subscribe without a topic using `wiber sub"
                + " --core \(text)`."
            : "Invalid topic name '\(text)': use 1 to 255 letters, digits, `_` or `-`."
    }

    private var topicLateText: String {
        let isLed = groups[ShardCore.metaSlot].leader != nil
        return "The topic could not be created within 2 s, so the message was not stored. "
            + (isLed
                ? "Too few eligible nodes are up, or the cluster is overloaded. Check"
                    + " `wiber cluster status`, then try again."
                : "The meta group has no leader. Try again when more nodes are up.")
    }

    /// Asks the meta leader for a topic; asked again until it exists, since that is idempotent.
    private func askForTopic(_ name: [UInt8]) {
        guard let pending = pendingTopics[name],
            pending.lastAsked == .zero || time.now.since(pending.lastAsked) > .milliseconds(100)
        else { return }
        let text = String(decoding: name, as: UTF8.self)
        // A publish may be faster than the leader of meta with what the configuration asks for.
        let topic =
            configuration.topics.first { $0.name == text }
            ?? TopicConfiguration(name: text, replicas: defaultReplicas)
        if requestTopic(topic) { pendingTopics[name]?.lastAsked = time.now }
    }

    /// The topic exists now: what waited goes its way, in order.
    func topicAppeared(_ name: [UInt8], _ slot: Int) {
        guard let pending = pendingTopics.removeValue(forKey: name) else { return }
        var batch = PublishBatch(order: token(), since: time.now)
        for (connection, replySlot, request) in pending.requests {
            switch request {
            case .publish(let bytes):
                bytes.withUnsafeBytes { raw in
                    guard let body = try? MessageBody.decode(raw) else { return }
                    counters.publishes += 1
                    batch.append(body, connection: connection, slot: replySlot)
                }
                if batch.isFull {
                    enqueue(batch, slot)
                    batch = PublishBatch(order: token(), since: time.now)
                }
            case .subscribe(let from):
                // There was none: all of its messages are new.
                beginSubscription(slot, from ?? Sequence(1), connection, at: replySlot)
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
            if refusesForFullDisk(ShardCore.metaSlot) {
                pendingTopics[name] = nil
                for (connection, slot, _) in pending.requests {
                    fail(connection, slot, .diskFull, diskFullText)
                }
            } else if time.now.since(pending.since) > limits.leaderWait || pending.failure != nil {
                pendingTopics[name] = nil
                for (connection, slot, _) in pending.requests {
                    fail(
                        connection,
                        slot,
                        .noLeader,
                        pending.failure ?? topicLateText
                    )
                }
            } else {
                askForTopic(name)
            }
        }
    }
}
