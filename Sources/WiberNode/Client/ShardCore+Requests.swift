import WiberBase
import WiberMeta
import WiberWire

/// The commands of the line protocol.
extension ShardCore {
    func handle(_ request: LineRequest, _ connection: ConnectionID) {
        sessions[connection]?.requestCount += 1
        counters.requests += 1
        switch request {
        case .ping: reply(connection, Array("PONG\r\n".utf8))
        case .publish(let publish): handle(publish, connection)
        case .subscribe(let topic, let options): handleSubscribe(topic, options, connection)
        case .unsubscribe(let topic): handleUnsubscribe(topic, connection)
        case .history(let topic, let from, let limit):
            handleHistory(topic, from, limit, connection)
        case .topics: replyJSON(connection, topicsJSON())
        case .stats(let topic): handleStats(topic, connection)
        case .help:
            var text: [UInt8] = []
            LineWriter.help(into: &text)
            reply(connection, text)
        case .quit:
            reply(connection, Array("OK bye\r\n".utf8))
            sessions[connection]?.isQuitting = true
        case .relayed:
            sessions[connection]?.isRelayed = true
            reply(connection, Array("OK\r\n".utf8))
        case .connect:
            reply(
                connection,
                error: .unsupported,
                "CONNECT is only valid as the first command of a NATS connection. This"
                    + " connection uses the text protocol. Send HELP to list its commands."
            )
        }
    }

    private func handle(_ publish: PublishRequest, _ connection: ConnectionID) {
        counters.textPublishes &+= 1
        var body = MessageBody(payload: publish.payload)
        body.id = publish.id
        body.eventTime = publish.eventTime
        if let slot = cachedSlot(publish.topic, connection) {
            hear(publish, connection)
            // The subject is stored unless it is the topic's default, which is usually its name.
            if !publish.topic.elementsEqual(groups[slot].ownSubject) {
                body.subject = publish.topic
            }
            return self.publish(slot, body, from: connection)
        }
        guard !publish.topicIsSubject else {
            if unconfirmedTopics?.name(capturing: publish.topic, isHeard: false) != nil {
                return reply(connection, error: .noLeader, UnconfirmedTopics.refusal)
            }
            return reply(
                connection,
                error: .noTopic,
                "No topic captures the subject '\(text(publish.topic))'. Create a topic"
                    + " whose subjects match it, or publish to core subscribers with `wiber pub"
                    + " --core`."
            )
        }
        hear(publish, connection)
        let replySlot = addPublishReply(to: connection, byteCount: publish.payload.count)
        waitForTopic(Array(publish.topic), connection, body, at: replySlot)
    }

    /// The slot of a name or subject; the last one a connection named costs no look-up.
    private func cachedSlot(_ name: UnsafeRawBufferPointer, _ connection: ConnectionID) -> Int? {
        guard let session = sessions[connection] else { return nil }
        if session.lastTopicVersion == topicsVersion, session.lastTopicName.elementsEqual(name) {
            return session.lastTopicSlot
        }
        guard let slot = slot(named: name) else { return nil }
        sessions[connection]?.lastTopicName = Array(name)
        sessions[connection]?.lastTopicSlot = slot
        sessions[connection]?.lastTopicVersion = topicsVersion
        return slot
    }

    /// The slot of a topic's name, or of the topic that captures a subject.
    func slot(named name: UnsafeRawBufferPointer) -> Int? {
        if let slot = slotOfName[Array(name)] { return slot }
        return meta.group(capturing: text(name)).flatMap { slotOfGroup[$0] }
    }

    func text(_ bytes: UnsafeRawBufferPointer) -> String { String(decoding: bytes, as: UTF8.self) }

    private func handleSubscribe(
        _ topic: UnsafeRawBufferPointer,
        _ options: SubscribeOptions,
        _ connection: ConnectionID
    ) {
        guard let slot = slot(named: topic) else {
            return lookUp(topic, .subscribe(options), connection)
        }
        let replySlot = sessions[connection]?.replies.add() ?? 0
        beginSubscription(slot, options, connection, at: replySlot)
    }

    func beginSubscription(
        _ slot: Int,
        _ options: SubscribeOptions,
        _ connection: ConnectionID,
        at replySlot: UInt64
    ) {
        guard admitSubscription(connection, at: replySlot) else { return }
        // A second SUB to the same topic replaces the first.
        endRelays(of: connection, groups[slot].id)
        guard !groups[slot].relaysReads else {
            _ = unsubscribe(connection, slot)
            return relay(.subscription(options), slot, for: connection, at: replySlot)
        }
        confirmSubscription(groups[slot].nameBytes, connection, at: replySlot)
        subscribe(connection, slot, options)
    }

    /// Accepts a subscription to a topic that does not exist.
    ///
    /// It starts when the topic is created.
    func subscribeLater(
        _ topic: [UInt8],
        _ options: SubscribeOptions,
        _ connection: ConnectionID,
        at replySlot: UInt64
    ) {
        guard admitSubscription(connection, at: replySlot) else { return }
        confirmSubscription(topic, connection, at: replySlot)
        waitingSubscriptions.add(topic, options, for: connection)
    }

    /// Whether the connection may have another subscription.
    ///
    /// If not, the request is refused.
    private func admitSubscription(_ connection: ConnectionID, at replySlot: UInt64) -> Bool {
        guard let session = sessions[connection] else { return false }
        let limit = limits.clients.subscriptionsPerConnection
        guard session.subscriptions.count + waitingSubscriptions.count(of: connection) < limit
        else {
            let text = "A connection can subscribe to at most \(limit) topics. UNSUB one first."
            fail(connection, replySlot, .limit, text)
            return false
        }
        return true
    }

    /// Sends `OK` at once, because `MSG` lines do not wait their turn among the replies.
    func confirmSubscription(_ topic: [UInt8], _ connection: ConnectionID, at replySlot: UInt64) {
        complete(connection, replySlot, Array("OK subscribed to ".utf8) + topic + [13, 10])
        withOut(of: connection) { out in sessions[connection]?.replies.drain(into: &out) }
    }

    private func handleUnsubscribe(_ topic: UnsafeRawBufferPointer, _ connection: ConnectionID) {
        let slot = slot(named: topic)
        let wasHere = slot.map { unsubscribe(connection, $0) } ?? false
        let wasElsewhere = slot.map { endRelays(of: connection, groups[$0].id) } ?? false
        let wasWaiting = waitingSubscriptions.remove(Array(topic), of: connection)
        guard wasHere || wasElsewhere || wasWaiting else {
            return reply(
                connection,
                error: .notSubscribed,
                "This connection is not subscribed to '\(text(topic))'."
            )
        }
        reply(connection, Array("OK\r\n".utf8))
    }

    private func handleHistory(
        _ topic: UnsafeRawBufferPointer,
        _ from: Sequence?,
        _ limit: UInt64?,
        _ connection: ConnectionID
    ) {
        guard let slot = slot(named: topic) else {
            return lookUp(topic, .history(from: from, limit: limit), connection)
        }
        let replySlot = sessions[connection]?.replies.add() ?? 0
        answerHistory(slot, from, limit, connection, at: replySlot)
    }

    func answerHistory(
        _ slot: Int,
        _ from: Sequence?,
        _ limit: UInt64?,
        _ connection: ConnectionID,
        at replySlot: UInt64
    ) {
        guard !groups[slot].relaysReads else {
            var line = "HISTORY \(groups[slot].configuration.name)"
            if from != nil || limit != nil { line += " " + (from.map { "\($0)" } ?? "-") }
            if let limit { line += " \(limit)" }
            return relay(.request(line), slot, for: connection, at: replySlot)
        }
        beginHistory(
            HistoryJob(
                connection: connection,
                slot: replySlot,
                group: groups[slot].id,
                from: from,
                limit: limit ?? 100
            )
        )
    }

    private func handleStats(_ topic: UnsafeRawBufferPointer?, _ connection: ConnectionID) {
        guard let topic else { return replyJSON(connection, topicsJSON()) }
        guard let slot = slot(named: topic) else {
            return lookUp(topic, .stats, connection)
        }
        answerStats(slot, connection, at: sessions[connection]?.replies.add() ?? 0)
    }

    func answerStats(_ slot: Int, _ connection: ConnectionID, at replySlot: UInt64) {
        let name = groups[slot].configuration.name
        guard !groups[slot].relaysReads || groups[slot].isLost else {
            return relay(.request("STATS \(name)"), slot, for: connection, at: replySlot)
        }
        complete(connection, replySlot, Self.line(topicJSON(name) ?? []))
    }

    private func replyJSON(_ connection: ConnectionID, _ json: [UInt8]) {
        reply(connection, Self.line(json))
    }

    private static func line(_ json: [UInt8]) -> [UInt8] {
        Array("OK ".utf8) + json + Array("\r\n".utf8)
    }
}
