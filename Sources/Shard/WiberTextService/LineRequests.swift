import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberCluster
import WiberFrontend
import WiberJetStream
import WiberJetStreamService
import WiberMeta
import WiberReplica
import WiberShardContext
import WiberSubject
import WiberTransport

/// Performs the commands of the text protocol.
final class LineRequests {
    private let shard: ShardContext
    private let clients: ClientTable
    private let groups: GroupTable
    private let meta: MetaStore
    private let topicSync: TopicSync
    private let lookups: TopicLookups
    private let routing: SubjectRouting
    private let sessions: SessionTable
    private let subscriptions: TopicSubscriptions
    private let proxy: ReadProxy
    private let history: HistoryResponder
    private let listing: TopicListing
    let lists: TopicLists

    /// A request that names a topic.
    private enum TopicRequest {
        case history(from: Sequence?, limit: UInt64?)
        case stats
        case subscribe(SubscribeOptions)
    }

    init(
        _ lower: FrontendDependencies,
        _ sessions: SessionTable,
        _ routing: SubjectRouting,
        _ subscriptions: TopicSubscriptions,
        _ proxy: ReadProxy,
        _ history: HistoryResponder,
        _ listing: TopicListing
    ) {
        shard = lower.shard
        clients = lower.transport.clients
        groups = lower.replicas.groups
        meta = lower.cluster.meta
        topicSync = lower.cluster.topicSync
        lookups = lower.cluster.lookups
        self.routing = routing
        self.sessions = sessions
        self.subscriptions = subscriptions
        self.proxy = proxy
        self.history = history
        self.listing = listing
        lists = TopicLists(shard.work, clients)
    }

    /// Performs a request, whose reply follows those to the earlier requests of the connection.
    func handle(_ request: LineRequest, _ connection: ConnectionID) {
        guard let session = sessions[connection] else { return }
        session.requestCount += 1
        sessions.counters.requests += 1
        switch request {
        case .authenticate(let login) where sessions[connection]?.isProxied == true:
            // The node that relays a read names the account of its client, and expects no reply.
            guard let account = login.user.flatMap({ AccountName($0) }) else {
                return handle(.quit, connection)
            }
            sessions[connection]?.account = account
        case .authenticate where sessions[connection]?.identity?.user != nil:
            let text = "AUTH must be the first command. Open a new connection to change the user."
            sessions.reply(connection, error: .unsupported, text)
        case .authenticate:
            sessions.reply(connection, Array("OK authentication is not required\r\n".utf8))
        case .ping: sessions.reply(connection, Array("PONG\r\n".utf8))
        case .publish(let publish):
            session.share?.didPublish(1, size: publish.payload.count, at: shard.now)
            handle(publish, connection)
        case .subscribe(let topic, let options): handleSubscribe(topic, options, connection)
        case .unsubscribe(let topic): handleUnsubscribe(topic, connection)
        case .history(let topic, let from, let limit):
            handleHistory(topic, from, limit, connection)
        case .topics: listTopics(connection)
        case .stats(let topic): handleStats(topic, connection)
        case .statsOfMapped(let subject):
            let mapped = routing.destinations(of: Array(subject), in: session.account).first
            (mapped ?? Array(subject)).withUnsafeBytes { handleStats($0, connection) }
        case .help:
            var text: [UInt8] = []
            LineWriter.help(into: &text)
            shard.work.charge(formatted: text.count)
            sessions.reply(connection, text)
        case .quit:
            sessions.reply(connection, Array("OK bye\r\n".utf8))
            sessions[connection]?.text.isQuitting = true
        case .connect:
            sessions.reply(
                connection,
                error: .unsupported,
                "CONNECT is only valid as the first command of a NATS connection. This"
                    + " connection uses the text protocol. Send HELP to list its commands."
            )
        }
    }

    // MARK: Publishing

    private func handle(_ publish: PublishRequest, _ connection: ConnectionID) {
        sessions.counters.textPublishes &+= 1
        guard let session = sessions[connection] else { return }
        do {
            try routing.admit(publish, from: session) { admitted in
                // A mapping can turn the name of a topic into a subject, and the other way round.
                let isSubject =
                    admitted.subject.isEqual(to: publish.topic)
                    ? publish.topicIsSubject : admitted.subject.contains(UInt8(ascii: "."))
                store(admitted, isSubject: isSubject, from: session)
            }
        } catch .subject(let subject) {
            refuse(session, at: nil, Forbidden(publishTo: ByteString(bytes: subject)))
        } catch {
            let reason = "A subject mapping has dropped the message. Check the node's `mappings`."
            sessions.reply(connection, error: .noTopic, reason)
        }
    }

    private func store(_ admitted: Admitted, isSubject: Bool, from session: Session) {
        let (name, connection) = (admitted.subject, session.connection)
        guard isSubject || admitWrite(to: name, from: session) else { return }
        if let slot = cachedSlot(name, connection) {
            return routing.publish(admitted, in: slot, from: session)
        }
        // A new topic would capture the subject, and answer in place of the service.
        guard !routing.isImported(name, in: session.account) else {
            let reason = "'\(text(name))' is a service of another account. Use `wiber req`."
            return sessions.reply(connection, error: .noTopic, reason)
        }
        guard !isSubject else {
            if topicSync.unconfirmedTopics?.name(
                capturing: name,
                in: session.account,
                isHeard: false
            ) != nil {
                return sessions.reply(connection, error: .noLeader, UnconfirmedTopics.refusal)
            }
            return sessions.reply(
                connection,
                error: .noTopic,
                "No topic captures the subject '\(text(name))'. Create a topic"
                    + " whose subjects match it, or publish to core subscribers with `wiber pub"
                    + " --core`."
            )
        }
        guard TopicConfiguration.isPlainName(name) else {
            return sessions.reply(connection, error: .noTopic, noTopicText(Array(name)))
        }
        if shard.configuration.autoCreateTopics, !session.text.lastCreatedTopic.elementsEqual(name)
        {
            session.text.lastCreatedTopic = Array(name)
            sessions.accessLog.audit(session, "create topic \(text(name))", outcome: "requested")
        }
        routing.publish(admitted, in: nil, from: session)
    }

    /// Like ``slot(named:for:)``, but without a lookup if the connection repeats its last name.
    private func cachedSlot(
        _ name: UnsafeRawBufferPointer,
        _ connection: ConnectionID
    ) -> GroupSlot? {
        guard let session = sessions[connection] else { return nil }
        if session.text.lastTopic.version == groups.topicsVersion,
            session.text.lastTopic.name.elementsEqual(name)
        {
            return session.text.lastTopic.slot
        }
        guard let slot = slot(named: name, for: connection) else { return nil }
        session.text.lastTopic = (Array(name), slot, groups.topicsVersion)
        return slot
    }

    // MARK: Subscribing

    private func handleSubscribe(
        _ topic: UnsafeRawBufferPointer,
        _ options: SubscribeOptions,
        _ connection: ConnectionID
    ) {
        guard let slot = slot(named: topic, for: connection) else {
            return lookUp(topic, .subscribe(options), connection)
        }
        let ticket = clients.reserveReply(for: connection)
        beginSubscription(slot, options, connection, at: ticket)
    }

    private func beginSubscription(
        _ slot: GroupSlot,
        _ options: SubscribeOptions,
        _ connection: ConnectionID,
        at ticket: UInt64
    ) {
        guard admitRead(slot, connection, at: ticket), admitSubscription(connection, at: ticket)
        else { return }
        sessions[connection]?.text.subscribedTopics.insert(groups[slot].id)
        // A second SUB to the same topic replaces the first.
        proxy.cancelReads(of: connection, topic: groups[slot].id)
        guard !groups[slot].proxiesReads else {
            _ = subscriptions.unsubscribe(connection, slot)
            return proxy.forward(.subscription(options), slot, for: connection, at: ticket)
        }
        subscriptions.confirmSubscription(groups[slot].nameBytes, connection, at: ticket)
        subscriptions.subscribe(connection, slot, options)
    }

    /// Accepts a subscription to a topic that does not exist.
    ///
    /// It starts when the topic is created.
    private func subscribeLater(
        _ topic: [UInt8],
        _ options: SubscribeOptions,
        _ connection: ConnectionID,
        at ticket: UInt64
    ) {
        guard admitSubscription(connection, at: ticket) else { return }
        subscriptions.confirmSubscription(topic, connection, at: ticket)
        subscriptions.waiting.add(
            TopicName(bytes: topic, in: account(of: connection)),
            options,
            for: connection
        )
    }

    /// Checks the connection's subscription limit, and fails the request if it is reached.
    private func admitSubscription(_ connection: ConnectionID, at ticket: UInt64) -> Bool {
        guard let session = sessions[connection] else { return false }
        guard let text = subscriptions.refusal(ofAnotherOf: session) else { return true }
        clients.fail(connection, ticket, .limit, text)
        return false
    }

    private func handleUnsubscribe(_ topic: UnsafeRawBufferPointer, _ connection: ConnectionID) {
        let slot = slot(named: topic, for: connection)
        if let slot { sessions[connection]?.text.subscribedTopics.remove(groups[slot].id) }
        let wasLocal = slot.map { subscriptions.unsubscribe(connection, $0) } ?? false
        let wasProxied =
            slot.map { proxy.cancelReads(of: connection, topic: groups[$0].id) } ?? false
        let wasWaiting = subscriptions.waiting.remove(
            TopicName(bytes: topic, in: account(of: connection)),
            of: connection
        )
        guard wasLocal || wasProxied || wasWaiting else {
            return sessions.reply(
                connection,
                error: .notSubscribed,
                "This connection is not subscribed to '\(text(topic))'."
            )
        }
        sessions.reply(connection, Array("OK\r\n".utf8))
    }

    // MARK: History and statistics

    private func handleHistory(
        _ topic: UnsafeRawBufferPointer,
        _ from: Sequence?,
        _ limit: UInt64?,
        _ connection: ConnectionID
    ) {
        guard let slot = slot(named: topic, for: connection) else {
            return lookUp(topic, .history(from: from, limit: limit), connection)
        }
        let ticket = clients.reserveReply(for: connection)
        answerHistory(slot, from, limit, connection, at: ticket)
    }

    private func answerHistory(
        _ slot: GroupSlot,
        _ from: Sequence?,
        _ limit: UInt64?,
        _ connection: ConnectionID,
        at ticket: UInt64
    ) {
        guard admitRead(slot, connection, at: ticket) else { return }
        guard !groups[slot].proxiesReads else {
            var line = "HISTORY \(groups[slot].configuration.name)"
            if from != nil || limit != nil { line += " " + (from.map { "\($0)" } ?? "-") }
            if let limit { line += " \(limit)" }
            return proxy.forward(.request(line), slot, for: connection, at: ticket)
        }
        history.begin(
            HistoryJob(
                connection: connection,
                ticket: ticket,
                group: groups[slot].id,
                from: from,
                limit: limit ?? 100
            )
        )
    }

    private func handleStats(_ topic: UnsafeRawBufferPointer?, _ connection: ConnectionID) {
        guard let topic else { return listTopics(connection) }
        guard let slot = slot(named: topic, for: connection) else {
            return lookUp(topic, .stats, connection)
        }
        answerStats(slot, connection, at: clients.reserveReply(for: connection))
    }

    private func answerStats(_ slot: GroupSlot, _ connection: ConnectionID, at ticket: UInt64) {
        let name = groups[slot].configuration.name
        let isVisible = admit(connection, at: ticket) { access throws(Forbidden) in
            if !access.maySee(groups[slot].configuration) {
                throw Forbidden(publishTo: ByteString(Endpoint.streamInfo.subject(name)))
            }
        }
        guard isVisible else { return }
        guard !groups[slot].proxiesReads || groups[slot].isLost else {
            return proxy.forward(.request("STATS \(name)"), slot, for: connection, at: ticket)
        }
        clients.complete(
            connection,
            ticket,
            Self.line(listing.topicJSON(groups[slot].qualifiedName) ?? [])
        )
    }

    private func listTopics(_ connection: ConnectionID) {
        let account = account(of: connection)
        let access = sessions[connection]?.permissions.map { TopicAccess($0, groups, in: account) }
        let begin = { [listing, groups] in
            listing.topicsPage(in: account, search: "", offset: 0, limit: .max) {
                access?.maySee(groups[$0].configuration) != false
            }.map { Self.line($0.json) }
        }
        guard groups.areMany else { return sessions.reply(connection, begin().complete()) }
        lists.add(for: connection, in: account, begin)
    }

    // MARK: Permissions

    /// Runs `check` for a restricted client, and fails the request if it throws.
    private func admit(
        _ connection: ConnectionID,
        at ticket: UInt64?,
        _ check: (TopicAccess) throws(Forbidden) -> Void
    ) -> Bool {
        guard let session = sessions[connection], let permissions = session.permissions else {
            return true
        }
        do { try check(TopicAccess(permissions, groups, in: session.account)) } catch {
            refuse(session, at: ticket, error)
            return false
        }
        return true
    }

    private func refuse(_ session: Session, at ticket: UInt64?, _ error: Forbidden) {
        sessions.accessLog.denied(session, error.text)
        let ticket = ticket ?? clients.reserveReply(for: session.connection)
        clients.fail(session.connection, ticket, .forbidden, error.text)
    }

    private func admitRead(_ slot: GroupSlot, _ connection: ConnectionID, at ticket: UInt64) -> Bool
    {
        admit(connection, at: ticket) { access throws(Forbidden) in
            try access.checkSubscription(to: groups[slot].configuration.name)
        }
    }

    /// Checks a publish to a topic by name, which creates the topic or bypasses its subjects.
    private func admitWrite(to topic: UnsafeRawBufferPointer, from session: Session) -> Bool {
        admit(session.connection, at: nil) { access throws(Forbidden) in
            let name = text(topic)
            guard let slot = slot(named: topic, for: session.connection) else {
                return try access.checkCreation(of: name)
            }
            if !groups[slot].configuration.subjects.contains(name) {
                try access.checkWrite(to: name)
            }
        }
    }

    // MARK: Finding topics

    /// The slot of the topic with this name, or else of the topic that captures it as a subject.
    private func slot(
        named name: UnsafeRawBufferPointer,
        for connection: ConnectionID
    ) -> GroupSlot? {
        guard let account = sessions[connection]?.account else { return nil }
        if let slot = groups.slot(named: name, in: account) { return slot }
        // The leader of an inert topic tells a publisher why it stores nothing.
        let group =
            meta.state.group(capturing: text(name), in: account)
            ?? meta.state.inertGroup(for: text(name), in: account)
        return group.flatMap { groups.slotOfGroup[$0] }
    }

    private func account(of connection: ConnectionID) -> AccountName {
        guard let session = sessions[connection] else {
            preconditionFailure("a request has a session")
        }
        return session.account
    }

    /// Checks that the topic list is current before it treats a topic as missing.
    private func lookUp(
        _ topic: UnsafeRawBufferPointer,
        _ request: TopicRequest,
        _ connection: ConnectionID
    ) {
        let ticket = clients.reserveReply(for: connection)
        guard sessions[connection]?.isProxied != true else {
            // Another node's read proxy tries the next replica instead of waiting for a lookup.
            return clients.fail(connection, ticket, .noTopic, noTopicText(Array(topic)))
        }
        lookups.lookUp { [unowned self, name = Array(topic)] result in
            switch result {
            case .current: perform(request, topic: name, connection, at: ticket)
            case .busy(let text): clients.fail(connection, ticket, .overloaded, text)
            case .late(let text): clients.fail(connection, ticket, .noLeader, text)
            }
        }
    }

    /// Performs a request once the topic list is known to be current.
    private func perform(
        _ request: TopicRequest,
        topic: [UInt8],
        _ connection: ConnectionID,
        at ticket: UInt64
    ) {
        guard sessions[connection] != nil else { return }
        guard let slot = topic.withUnsafeBytes({ slot(named: $0, for: connection) }) else {
            if case .subscribe(let options) = request, TopicConfiguration.isPlainName(topic) {
                return subscribeLater(topic, options, connection, at: ticket)
            }
            return clients.fail(connection, ticket, .noTopic, noTopicText(topic))
        }
        switch request {
        case .subscribe(let options): beginSubscription(slot, options, connection, at: ticket)
        case .history(let from, let limit):
            answerHistory(slot, from, limit, connection, at: ticket)
        case .stats: answerStats(slot, connection, at: ticket)
        }
    }

    private func noTopicText(_ topic: [UInt8]) -> String {
        let name = String(decoding: topic, as: UTF8.self)
        let canAutoCreate =
            shard.configuration.autoCreateTopics && TopicConfiguration.isPlainName(topic)
        let how = canAutoCreate ? "PUB \(name) <text>" : "`wiber topic add`"
        return "Topic '\(name)' does not exist. List the topics with TOPICS, or create it with"
            + " \(how)."
    }

    // MARK: Formatting

    private static func line(_ json: [UInt8]) -> [UInt8] {
        Array("OK ".utf8) + json + Array("\r\n".utf8)
    }

    private func text(_ bytes: UnsafeRawBufferPointer) -> ByteString { ByteString(bytes: bytes) }
}
