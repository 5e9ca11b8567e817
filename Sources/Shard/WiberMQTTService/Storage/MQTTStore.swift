import WiberBase
import WiberBroker
import WiberCluster
import WiberFrontend
import WiberJSON
import WiberJetStream
import WiberMQTT
import WiberMeta
import WiberReplica
import WiberShardContext
import WiberTopic

/// Reads and writes the topics of one account, and repeats a read while they are unavailable.
final class MQTTStore {
    typealias Completion<Value> = (Result<Value, MQTTError>) -> Void

    /// The last message on a subject of the topic for sessions.
    struct Entry {
        /// 0 if there is none.
        var sequence: UInt64 = 0
        /// Empty if there is none, or the entry was deleted.
        var payload: [UInt8] = []
    }

    /// The reason why a message was not stored.
    enum Failure: Error {
        /// The subject has another last message than the expected one.
        case conflict
        /// The message may or may not be stored, and another try may succeed.
        case temporary(MQTTError)
        case permanent(MQTTError)
        /// The leader has refused the fence, and has this epoch.
        case fenced(epoch: UInt64)
        /// The lease is lost or the time is up, and the message may or may not be stored.
        case abandoned(MQTTError)
    }

    /// A message for a topic.
    struct Message {
        let subject: [UInt8]
        let headers: [UInt8]
        let payload: [UInt8]
        var id: [UInt8]?
        /// Whether the message may exceed the storage limit of the account, and join a full queue.
        ///
        /// Otherwise the clients whose messages have filled an account could not connect to take
        /// them, and one full queue would keep a will from all sessions.
        var isPrivileged = false
        /// Whether no client waits for the message to be on disk.
        var isDeferrable = false
        /// The time of receipt, if the message must not replace one that was stored since.
        var receivedAt: Timestamp?
    }

    /// The time for which a deleted entry or a heartbeat stays visible to other nodes, in seconds.
    static let markerLifetime: UInt64 = 60

    private static let pageBytes = 256 << 10
    /// The size at which a batch of messages is cut, in bytes.
    private static let batchBytes = 512 << 10
    private static let unavailable = MQTTError(
        .serverUnavailable,
        "The topics of MQTT are not available. Check `wiber cluster status`, then try again."
    )

    let inbox: ReplyInbox
    let context: MQTTContext
    /// The last epoch that each topic's leader has named.
    private(set) var epochs: [GroupID: UInt64] = [:]

    init(_ inbox: ReplyInbox) {
        self.inbox = inbox
        context = inbox.context
    }

    /// The time until which an operation that starts now is repeated.
    var deadline: Instant { context.shard.now + MQTTContext.patience }

    func slot(of topic: MQTTTopic) -> GroupSlot? {
        context.groups.slot(named: topic.name.utf8, in: inbox.account)
    }

    func group(of topic: MQTTTopic) -> GroupID? { slot(of: topic).map { context.groups[$0].id } }

    /// The reason why a topic takes no writes in this cluster; `nil` if it is active or missing.
    func inertText(of topic: MQTTTopic) -> String? {
        guard let slot = slot(of: topic), context.groups[slot].configuration.isInert else {
            return nil
        }
        return context.groups[slot].configuration.inertText
    }

    /// Calls `again` after a short random delay, or `fail` if the deadline has passed.
    func retry(
        until deadline: Instant,
        _ again: @escaping () -> Void,
        else fail: (MQTTError) -> Void
    ) {
        guard context.shard.now < deadline else { return fail(Self.unavailable) }
        let delay = Instant.Span.milliseconds(20 + context.shard.random.next() % 100)
        context.steps.add(after: delay, for: inbox.account, again)
    }

    /// Identifies the history of the topic for messages; `nil` if this node does not know it.
    ///
    /// A recovery or a restore starts another history, in which the same sequences mean other messages.
    /// So does a failover, but a planned switchover continues it in the other cluster.
    var history: SessionRecord.History? {
        guard let group = group(of: .messages), let record = context.meta.state.topic(group) else {
            return nil
        }
        return SessionRecord.History(stamp: record.created.rawValue | 1)
    }

    /// Whether a record's sequences belong to another ``history``.
    func isOutdated(_ recorded: SessionRecord.History) -> Bool {
        history.map { $0 != recorded } ?? false
    }

    func learn(_ epoch: UInt64, of topic: GroupID) {
        if epochs[topic] == nil {
            epochs = epochs.filter { context.groups.slotOfGroup[$0.key] != nil }
        }
        // The leases share the dictionary for as long as it does not change.
        if epochs[topic] != epoch { epochs[topic] = epoch }
    }

    /// Sends a request below `$JS.API.` that belongs to no session, and returns the response.
    func call(
        _ endpoint: String,
        _ payload: [UInt8],
        until deadline: Instant,
        _ completion: @escaping Completion<[UInt8]>
    ) {
        inbox.request(Array((Endpoint.apiRoot + endpoint).utf8), payload) { [self] replies in
            if let result = APIFailure.result(of: replies) { return completion(result) }
            retry(until: deadline) {
                self.call(endpoint, payload, until: deadline, completion)
            } else: {
                completion(.failure($0))
            }
        }
    }

    // MARK: Reading

    /// Returns the last message on a subject of the topic for sessions, as of now.
    func get(_ subject: [UInt8], until deadline: Instant, _ completion: @escaping Completion<Entry>)
    {
        let request = Endpoint.directGet.subject(bytes: [MQTTTopic.sessions.name.utf8, subject])
        inbox.request(request, []) { [self] replies in
            if replies.first?.status?.kind == .notFound { return completion(.success(Entry())) }
            guard let reply = replies.first, let sequence = reply.number(.sequence) else {
                return retry(until: deadline) {
                    self.get(subject, until: deadline, completion)
                } else: {
                    completion(.failure($0))
                }
            }
            completion(.success(Entry(sequence: sequence, payload: reply.payload)))
        }
    }

    /// Returns the next messages from a sequence on that match a pattern, and whether more follow.
    func page(
        of topic: MQTTTopic,
        matching pattern: [UInt8],
        from start: UInt64,
        until deadline: Instant,
        _ completion: @escaping Completion<(messages: [JetStreamReply], hasMore: Bool)>
    ) {
        var json = JSONWriter()
        json.object { json in
            json.field("seq", start)
            json.field("next_by_subj", ByteString(bytes: pattern))
            json.field("batch", UInt64(512))
            json.field("max_bytes", UInt64(Self.pageBytes))
        }
        let request = Endpoint.directGet.subject(bytes: [topic.name.utf8])
        inbox.request(request, json.bytes, isBatch: true) { [self] replies in
            if replies.count == 1, replies[0].status?.kind == .notFound {
                return completion(.success(([], false)))
            }
            // Each reply names the one before it, which reveals a reply that was lost on its way.
            let sequences = [0] + replies.dropLast().map { $0.number(.sequence) }
            guard let end = replies.last, end.status?.kind == .endOfBatch,
                replies.map({ $0.number(.previousSequence) }) == sequences
            else {
                return retry(until: deadline) {
                    self.page(
                        of: topic,
                        matching: pattern,
                        from: start,
                        until: deadline,
                        completion
                    )
                } else: {
                    completion(.failure($0))
                }
            }
            completion(.success((replies.dropLast(), end.number(.pendingCount) ?? 0 > 0)))
        }
    }

    // MARK: Writing

    /// Returns an entry of the topic for sessions, which is stored if its sequence is the expected one.
    ///
    /// An empty payload deletes the entry. An entry without a condition expires.
    static func entry(
        _ subject: [UInt8],
        _ payload: [UInt8],
        expecting sequence: UInt64?
    ) -> Message {
        var headers = "NATS/1.0\r\n"
        if let sequence { headers += "\(Header.expectedSubjectSequence): \(sequence)\r\n" }
        if payload.isEmpty || sequence == nil {
            headers += "\(Header.timeToLive): \(markerLifetime)\r\n"
        }
        let block = Array((headers + "\r\n").utf8)
        return Message(subject: subject, headers: block, payload: payload, isPrivileged: true)
    }

    /// Stores the record of a session or a heartbeat, which need no fence, and reports its sequence.
    func put(
        _ subject: [UInt8],
        _ payload: [UInt8],
        expecting sequence: UInt64?,
        _ completion: @escaping (Result<UInt64, Failure>) -> Void
    ) {
        guard let slot = slot(of: .sessions) else {
            return completion(.failure(.temporary(Self.unavailable)))
        }
        let entry = Self.entry(subject, payload, expecting: sequence)
        publish([entry], behind: nil, to: slot) { completion($0.map(\.last.rawValue)) }
    }

    /// Stores some first messages in order, or reports the failure of the very first.
    func write(
        _ messages: ArraySlice<Message>,
        behind fence: Fence,
        to slot: GroupSlot,
        _ completion: @escaping (Result<StoredBatch, Failure>) -> Void
    ) { publish(messages, behind: fence, to: slot, completion) }

    private func publish(
        _ messages: ArraySlice<Message>,
        behind fence: Fence?,
        to slot: GroupSlot,
        _ completion: @escaping (Result<StoredBatch, Failure>) -> Void
    ) {
        var batch = BatchEnvelope(isAtomic: false)
        for message in messages.prefix(ChunkHeader.countMax) {
            guard batch.byteCount < Self.batchBytes else { break }
            append(message, to: &batch, slot)
        }
        let sentCount = batch.count
        var fence: Fence? = fence
        fence?.defersCommit = messages.prefix(sentCount).allSatisfy(\.isDeferrable)
        context.shard.work.charge(bytes: 512 * sentCount + 2 * batch.byteCount)
        context.publisher.publish(batch, behind: fence, slot) { outcome in
            switch outcome {
            case .stored(var stored):
                stored.count = min(stored.count, sentCount)
                completion(.success(stored))
            case .fenced(let epoch): completion(.failure(.fenced(epoch: epoch)))
            case .failed(let code, let text): completion(.failure(Self.failure(code, text)))
            }
        }
    }

    private func append(_ message: Message, to batch: inout BatchEnvelope, _ slot: GroupSlot) {
        // An internal ID gives a message its privilege.
        let isInternal: Bool =
            message.isPrivileged && (message.id != nil || context.shard.tenancy.isEnabled)
        let id: [UInt8]? =
            message.id
            ?? (isInternal ? Array("mqtt-\(context.node)-\(context.shard.token())".utf8) : nil)
        message.subject.withUnsafeBytes { subject in
            message.headers.withUnsafeBytes { headers in
                message.payload.withUnsafeBytes { payload in
                    (id ?? []).withUnsafeBytes { idBytes in
                        var body = MessageBody(payload: payload)
                        if context.groups[slot].stores(subject) { body.subject = subject }
                        body.headers = headers
                        body.eventTime = message.receivedAt
                        let ownID = id == nil ? nil : idBytes
                        if isInternal { body.internalID = ownID } else { body.id = ownID }
                        batch.append(body)
                    }
                }
            }
        }
    }

    private static func failure(_ code: ErrorCode, _ text: String) -> Failure {
        if code == .conflict { return .conflict }
        // This reason ends the connection, so that the client keeps the message for the primary.
        if code == .copy { return .permanent(MQTTError(.serverBusy, text)) }
        if [.noLeader, .unknown, .overloaded, .noTopic, .clock].contains(code) {
            return .temporary(MQTTError(.serverBusy, text))
        }
        let isLimit = [.quota, .diskFull, .limit, .messageSize, .tooLong].contains(code)
        return .permanent(MQTTError(isLimit ? .quotaExceeded : .implementationSpecific, text))
    }
}
