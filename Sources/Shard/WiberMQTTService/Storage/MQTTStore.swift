import WiberAuth
import WiberBase
import WiberBroker
import WiberCluster
import WiberJSON
import WiberMQTT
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
    }

    /// The time for which a deleted entry or a heartbeat stays visible to other nodes, in seconds.
    static let markerLifetime: UInt64 = 60

    private static let pageBytes = 256 << 10
    private static let unavailable = MQTTError(
        .serverUnavailable,
        "The topics of MQTT are not available. Check `wiber cluster status`, then try again."
    )

    let inbox: ReplyInbox
    let context: MQTTContext
    private var creationWaiters: [(MQTTError?) -> Void] = []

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

    // MARK: Topics

    /// Creates the topics that are missing.
    func prepare(_ completion: @escaping (MQTTError?) -> Void) {
        let shard = context.shard
        guard shard.configuration.jetStream.isEnabled,
            shard.accounts[inbox.account]?.jetStream != nil
        else {
            let text = "MQTT needs JetStream. Enable it for the account \(inbox.account)."
            return completion(MQTTError(.serverUnavailable, text))
        }
        creationWaiters.append(completion)
        if creationWaiters.count == 1 { createMissing(until: deadline) }
    }

    private func createMissing(until deadline: Instant) {
        func finish(_ error: MQTTError?) {
            let waiters = creationWaiters
            creationWaiters = []
            for waiter in waiters { waiter(error) }
        }
        let missing = MQTTTopic.allCases.filter { slot(of: $0) == nil }
        guard !missing.isEmpty else { return finish(nil) }
        let replicas = context.settings.replicas ?? context.meta.defaultReplicas
        var (pendingCount, failure): (Int, MQTTError?) = (missing.count, nil)
        for topic in missing {
            call(
                "STREAM.CREATE.\(topic.name)",
                topic.configuration(replicas: replicas),
                until: deadline
            ) { [self] result in
                if let error = result.failure, slot(of: topic) == nil {
                    failure = MQTTError(
                        error.reason,
                        "Cannot create the topic \(topic.name): \(error.text)"
                    )
                }
                pendingCount -= 1
                guard pendingCount == 0 else { return }
                guard failure == nil, missing.contains(where: { slot(of: $0) == nil }) else {
                    return finish(failure)
                }
                retry(until: deadline, { self.createMissing(until: deadline) }, else: finish)
            }
        }
    }

    /// Sends a request below `$JS.API.`, and returns the response.
    ///
    /// An error with the code `tolerated` counts as a success.
    func call(
        _ endpoint: String,
        _ payload: [UInt8],
        tolerating tolerated: Int64? = nil,
        until deadline: Instant,
        _ completion: @escaping Completion<[UInt8]>
    ) {
        inbox.request(Array("$JS.API.\(endpoint)".utf8), payload) { [self] replies in
            guard let json = replies.first?.payload, !json.isEmpty,
                case let error = APIFailure(json), error?.isTemporary != true
            else {
                return retry(until: deadline) {
                    self.call(endpoint, payload, tolerating: tolerated, until: deadline, completion)
                } else: {
                    completion(.failure($0))
                }
            }
            guard let error, error.code != tolerated else { return completion(.success(json)) }
            completion(.failure(MQTTError(.quotaExceeded, error.text)))
        }
    }

    /// Returns the last sequence of the topic for messages.
    func lastSequence(_ completion: @escaping Completion<UInt64>) {
        call("STREAM.INFO.\(MQTTTopic.messages.name)", [], until: deadline) { result in
            completion(result.map { APIFailure.number(at: ["state", "last_seq"], in: $0) ?? 0 })
        }
    }

    // MARK: Reading

    /// Returns the last message on a subject of the topic for sessions, as of now.
    func get(_ subject: [UInt8], until deadline: Instant, _ completion: @escaping Completion<Entry>)
    {
        inbox.request("$JS.API.DIRECT.GET.\(MQTTTopic.sessions.name).".utf8 + subject, []) {
            [self] replies in
            if replies.first?.status == 404 { return completion(.success(Entry())) }
            guard let reply = replies.first, let sequence = reply.number("Nats-Sequence") else {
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
        _ completion: @escaping Completion<(messages: [Reply], hasMore: Bool)>
    ) {
        var json = JSONWriter()
        json.object { json in
            json.field("seq", start)
            json.field("next_by_subj", ByteString(bytes: pattern))
            json.field("batch", UInt64(512))
            json.field("max_bytes", UInt64(Self.pageBytes))
        }
        inbox.request(Array("$JS.API.DIRECT.GET.\(topic.name)".utf8), json.bytes, isBatch: true) {
            [self] replies in
            if replies.count == 1, replies[0].status == 404 {
                return completion(.success(([], false)))
            }
            // Each reply names the one before it, which reveals a reply that was lost on its way.
            let sequences = [0] + replies.dropLast().map { $0.number("Nats-Sequence") }
            guard let end = replies.last, end.status == 204,
                replies.map({ $0.number("Nats-Last-Sequence") }) == sequences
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
            completion(.success((replies.dropLast(), end.number("Nats-Num-Pending") ?? 0 > 0)))
        }
    }

    // MARK: Writing

    /// Replaces an entry of the topic for sessions, if its sequence is the expected one.
    ///
    /// An empty payload deletes the entry. An entry without a condition expires.
    func put(
        _ subject: [UInt8],
        _ payload: [UInt8],
        expecting sequence: UInt64?,
        _ completion: @escaping (Result<UInt64, Failure>) -> Void
    ) {
        var headers = "NATS/1.0\r\n"
        if let sequence { headers += "Nats-Expected-Last-Subject-Sequence: \(sequence)\r\n" }
        if payload.isEmpty || sequence == nil { headers += "Nats-TTL: \(Self.markerLifetime)\r\n" }
        write(
            subject,
            Array((headers + "\r\n").utf8),
            payload,
            id: nil,
            to: slot(of: .sessions),
            isPrivileged: true,
            completion
        )
    }

    /// Stores a message, and reports its sequence once a majority has synced it.
    ///
    /// A write that `isPrivileged` may exceed the storage limit of the account. Otherwise the clients
    /// whose messages have filled an account could not connect to take them.
    func write(
        _ subject: [UInt8],
        _ headers: [UInt8],
        _ payload: [UInt8],
        id: [UInt8]?,
        to slot: GroupSlot?,
        isPrivileged: Bool = false,
        _ completion: @escaping (Result<UInt64, Failure>) -> Void
    ) {
        guard let slot else { return completion(.failure(.temporary(Self.unavailable))) }
        context.shard.work.charge(bytes: 1_024 + 2 * (headers.count + payload.count))
        // An internal ID gives a message that privilege.
        let isInternal = isPrivileged && context.shard.tenancy.isEnabled
        let id = isInternal ? Array("mqtt-\(context.node)-\(context.shard.token())".utf8) : id
        var joined: [UInt8] = []
        joined.reserveCapacity(subject.count + headers.count + (id?.count ?? 0))
        joined += subject
        joined += headers
        if let id { joined += id }
        joined.withUnsafeBytes { parts in
            payload.withUnsafeBytes { payload in
                var body = MessageBody(payload: payload)
                let own = UnsafeRawBufferPointer(rebasing: parts.prefix(subject.count))
                if context.groups[slot].stores(own) { body.subject = own }
                body.headers = .init(rebasing: parts.dropFirst(subject.count).prefix(headers.count))
                let ownID = id.map { UnsafeRawBufferPointer(rebasing: parts.suffix($0.count)) }
                if isInternal { body.internalID = ownID } else { body.id = ownID }
                context.publisher.publish(body, slot) { outcome in
                    switch outcome {
                    case .stored(let sequence): completion(.success(sequence.rawValue))
                    case .failed(let code, let text): completion(.failure(Self.failure(code, text)))
                    }
                }
            }
        }
    }

    private static func failure(_ code: ErrorCode, _ text: String) -> Failure {
        if code == .conflict { return .conflict }
        if [.noLeader, .unknown, .overloaded, .noTopic, .clock].contains(code) {
            return .temporary(MQTTError(.serverBusy, text))
        }
        let isLimit = [.quota, .diskFull, .limit, .messageSize, .tooLong].contains(code)
        return .permanent(MQTTError(isLimit ? .quotaExceeded : .implementationSpecific, text))
    }
}
