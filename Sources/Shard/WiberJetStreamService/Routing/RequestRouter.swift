package import WiberAuth
package import WiberBase
package import WiberBroker
import WiberClientProtocols
import WiberCluster
import WiberConsumer
import WiberDelivery
package import WiberJetStream
import WiberReplica
import WiberShardContext

/// Decides where a JetStream request goes, on the node that has the client's connection.
///
/// The router reads only the subject. The request travels as the client's bytes, and is parsed by
/// the node that performs it. It is also parsed here for a restricted user, and during an upgrade.
package final class RequestRouter {
    /// The client that sends a pull or a progress report, or that starts a move task.
    private struct Puller {
        /// Its subscription to the reply subject, if it has one.
        var inbox: UInt64?
        var user: UInt64 = 0
        var worker: WorkerConnection?
        var isPull = true
        var author: MoveTask.Author?
    }

    private let shard: ShardContext
    private let groups: GroupTable
    private let meta: MetaStore
    private let topics: TopicFinder
    private let lookups: StreamLookups
    private let publisher: Publisher
    private let responder: Responder
    private let queues: QueueAPI
    private let jobWaits: JobWaits
    private let streams: StreamAPI
    private let pulls: RememberedPulls
    /// The jobs that this node passes on to its workers.
    package var channels: JobChannels { pulls.channels }
    private let directGets: DirectGets
    private let standIns: StandInMirrors
    private let snapshots: SnapshotSender
    private let restores: SnapshotReceiver

    /// The maximum size of the requests that wait until the topic list is confirmed, in bytes.
    private static let lookupBytesMax = 16 << 20
    /// The longest request in bytes, whatever `max_payload` allows, because one turn parses it.
    static let requestBytesMax = MessageSize.standard

    package let users: UserExporter
    package let powers: PowerGuard
    let moveTasks: MoveTaskGuard
    private let domain: [UInt8]
    private var lookupBytes = 0

    init(
        _ lower: JetStreamDependencies,
        _ responder: Responder,
        _ queues: QueueAPI,
        _ jobWaits: JobWaits,
        _ streams: StreamAPI,
        _ pulls: RememberedPulls
    ) {
        shard = lower.shard
        groups = lower.replicas.groups
        meta = lower.cluster.meta
        topics = lower.topics
        lookups = lower.lookups
        publisher = lower.broker.publisher
        self.responder = responder
        self.queues = queues
        self.jobWaits = jobWaits
        self.streams = streams
        self.pulls = pulls
        (snapshots, restores) = (streams.snapshots, streams.restores)
        directGets = lower.consumers.directGets
        standIns = StandInMirrors(lower)
        users = UserExporter(lower)
        powers = PowerGuard(lower, responder)
        moveTasks = MoveTaskGuard(lower)
        domain = Array(shard.configuration.jetStream.domain.utf8)
    }

    /// Routes a client's message whose subject starts with `$JS.`.
    ///
    /// `inbox` identifies the client's subscription to the reply subject, if it has one. `isPrivate`
    /// tells whether the client is the only subscriber of a subject. `user` names the client's user,
    /// and `worker` describes the client to a job queue. `mayRequest` tells whether an importer could
    /// send another subject too. `author` is the user on whom a move task depends.
    ///
    /// - Returns: The endpoint, or `nil` if the subject addresses none of this cluster.
    package func route(
        _ message: NATSPublish,
        in account: AccountName,
        with permissions: Permissions?,
        mayRequest: ([UInt8]) -> Bool = { _ in true },
        user: () -> UInt64 = { 0 },
        author: () -> User? = { nil },
        worker: () -> WorkerConnection? = { nil },
        inbox: () -> UInt64?,
        isPrivate: (UnsafeRawBufferPointer) -> Bool
    ) -> Endpoint? {
        guard let subject = JetStreamSubject(message.subject),
            subject.domain.isEmpty || domain.isEqual(to: subject.domain)
        else { return nil }
        if QueueSettingsRequest.matches(subject.endpoint, message.payload),
            message.payload.count <= Self.requestBytesMax
        {
            let request = APIRequest(subject, message, in: account)
            shard.work.charge(formatted: message.payload.count)
            queues.perform(
                request,
                by: QueueCaller(request.topic, with: permissions, mayRequest: mayRequest)
            )
            return subject.endpoint
        }
        func puller(isPull: Bool) -> Puller {
            if subject.endpoint == .moveStart {
                return Puller(isPull: false, author: moveTasks.author(for: author()))
            }
            guard isPull else { return Puller(worker: worker(), isPull: false) }
            return Puller(inbox: inbox(), user: user(), worker: worker())
        }
        guard let payload = Sourcing.payload(of: message, to: subject.endpoint) else {
            return route(message, subject, in: account, with: permissions, puller, isPrivate)
        }
        return payload.withUnsafeBytes { payload in
            var plain = message
            (plain.headers, plain.payload) = (nil, payload)
            return route(plain, subject, in: account, with: permissions, puller, isPrivate)
        }
    }

    private func route(
        _ message: NATSPublish,
        _ subject: JetStreamSubject,
        in account: AccountName,
        with permissions: Permissions?,
        _ puller: (_ isPull: Bool) -> Puller,
        _ isPrivate: (UnsafeRawBufferPointer) -> Bool
    ) -> Endpoint {
        let endpoint = subject.endpoint
        if let headers = message.headers, APILevel.isRequiredAbove(headers) {
            responder.refuse(
                message,
                endpoint,
                in: account,
                .apiLevelRequired,
                or: .apiLevelRequired
            )
            return endpoint
        }
        if endpoint == .restoreChunk {
            restores.receive(message, subject, in: account, from: permissions)
            return endpoint
        }
        if endpoint == .snapshotAck, snapshots.acknowledge(subject, in: account) { return endpoint }
        guard message.payload.count <= Self.requestBytesMax else {
            responder.refuse(
                message,
                endpoint,
                in: account,
                .requestTooLarge,
                or: .badRequest("Bad Request")
            )
            return endpoint
        }
        if meta.level < .release05, !endpoint.isDataPath,
            JobRequest.needsRelease05(endpoint, Array(message.payload))
        {
            responder.refuse(message, endpoint, in: account, .needsUpgrade, or: .noResponders)
            return endpoint
        }
        var access = permissions.map { TopicAccess($0, groups, in: account) }
        if access != nil, let target = Self.deliverSubject(of: message, endpoint),
            target.utf8.withUnsafeBytes(isPrivate)
        {
            access?.privateInbox = target
        }

        if !endpoint.isDataPath { shard.work.charge(formatted: 64 + message.payload.count) }
        switch endpoint.isDataPath ? .leader : endpoint.row.performer {
        case .entryNode:
            if access.map({ admit(message, $0) }) != false {
                streams.perform(APIRequest(subject, message, in: account), with: permissions)
            }
        case .leader, .replica:
            let isPull =
                endpoint == .pull
                || endpoint == .acknowledge && message.reply != nil
                    && message.payload.starts(with: "+NXT".utf8)
            let isReport = endpoint == .acknowledge && message.payload.starts(with: "+WPI".utf8)
            let sender = isPull || isReport || endpoint == .moveStart ? puller(isPull) : nil
            sendToTopic(message, subject, in: account, access, by: sender)
        }
        return endpoint
    }

    /// Tells the queues of a worker that its connection has closed, in a later step of this turn.
    package func workerLeft(_ worker: WorkerConnection) {
        // A worker that this node sends away goes on with its jobs on another node.
        if !shard.isLameDuck, !shard.isStopping { worker.leave(groups, publisher) }
    }

    /// Refuses a request below `$JS.API.` that addresses no endpoint and has no subscriber.
    ///
    /// - Returns: `false` for any other subject.
    package func refuseUnknown(_ message: NATSPublish, in account: AccountName) -> Bool {
        guard message.subject.starts(with: Endpoint.apiRoot.utf8) else { return false }
        let subject = String(decoding: message.subject.prefix(256), as: UTF8.self)
        responder.fail(
            nil,
            reply: message.reply.map { Array($0) },
            in: account,
            .unsupported(subject)
        )
        return true
    }

    /// Refuses an API request of an account without JetStream.
    ///
    /// - Returns: `false` for any other subject. Pulls and acknowledgements then find no responder.
    package func refuseDisabled(_ message: NATSPublish, in account: AccountName) -> Bool {
        guard let endpoint = JetStreamSubject(message.subject)?.endpoint, !endpoint.isDataPath,
            !endpoint.isReplySubject, endpoint != .directGet
        else { return false }
        responder.fail(
            endpoint,
            reply: message.reply.map { Array($0) },
            in: account,
            .notEnabledForAccount
        )
        return true
    }

    /// Refuses an importer's request that would write to a place which its subject does not name.
    ///
    /// An export of one stream's consumers must not open the other topics to dead letters, and an
    /// export of one schedule must not open all keys of its queue.
    package func refuseBeyondExport(_ message: NATSPublish, in account: AccountName) -> Bool {
        guard let endpoint = JetStreamSubject(message.subject)?.endpoint else { return false }
        if QueueSettingsRequest.matches(endpoint, message.payload) {
            let reason = Forbidden("queues in another account need an export of all of $JS.API.>.")
            responder.refuse(message, endpoint, in: account, reason)
            return true
        }
        if endpoint == .jobInfo || endpoint == .jobList {
            guard message.payload.count <= Self.requestBytesMax else { return false }
            shard.work.charge(formatted: message.payload.count)
            guard FrameworkTask.isWanted(by: endpoint, Array(message.payload)) else { return false }
            let reason = Forbidden("tasks in another account need an export of all of $JS.API.>.")
            responder.refuse(message, endpoint, in: account, reason)
            return true
        }
        if endpoint == .consumerCreate || endpoint == .consumerDurableCreate {
            guard message.payload.count <= Self.requestBytesMax else { return false }
            shard.work.charge(formatted: message.payload.count)
            let settings = ConsumerCreateRequest.uncheckedSettings(Array(message.payload))
            guard settings?.deadLetterTopic != nil else { return false }
        } else if endpoint != .streamRedrive, endpoint != .scheduleCreate {
            return false
        }
        let feature = endpoint == .scheduleCreate ? "schedules" : "dead letters"
        let reason = Forbidden("\(feature) in another account need an export of all of $JS.API.>.")
        responder.refuse(message, endpoint, in: account, reason)
        return true
    }

    /// Whether a subject below `$JS.` names a stream that the account has.
    package func namesStream(_ subject: UnsafeRawBufferPointer, of account: AccountName) -> Bool {
        JetStreamSubject(subject).flatMap { topics.slot(named: $0.stream, in: account) } != nil
    }

    /// Routes a request of this node itself, and returns whether it addresses an endpoint.
    @discardableResult
    package func route(
        own message: NATSPublish,
        in account: AccountName,
        with permissions: Permissions? = nil,
        by author: User? = nil
    ) -> Bool {
        route(
            message,
            in: account,
            with: permissions,
            author: { author },
            inbox: { nil },
            isPrivate: { _ in false }
        )
            != nil
    }

    /// Passes a request of this node to a topic's leader, which performs it unless it refuses the fence.
    ///
    /// A refusal is answered with the status `fenced`.
    package func submit(
        _ message: NATSPublish,
        behind fence: Fence,
        _ slot: GroupSlot,
        inbox: UInt64?
    ) {
        guard let endpoint = JetStreamSubject(message.subject)?.endpoint else { return }
        fence.encoded.withUnsafeBytes { encoded in
            var request = LeaderRequest(message)
            request.fence = encoded
            submit(request, endpoint, slot, by: inbox.map { Puller(inbox: $0) })
        }
    }

    /// Returns the subject to which a request asks the node to send messages, if it names one.
    private static func deliverSubject(of message: NATSPublish, _ endpoint: Endpoint) -> ByteString?
    {
        switch endpoint {
        case .consumerCreate, .consumerDurableCreate:
            ConsumerCreateRequest.uncheckedSettings(Array(message.payload))?.push.subject
        case .streamSnapshot: try? SnapshotRequest.decode(Array(message.payload)).target
        case _: nil
        }
    }

    private func sendToTopic(
        _ message: NATSPublish,
        _ subject: JetStreamSubject,
        in account: AccountName,
        _ access: TopicAccess?,
        by puller: Puller?
    ) {
        if var slot = topics.slot(named: subject.stream, in: account) {
            if subject.endpoint == .directGet { slot = standIns.reader(for: slot, access) }
            return submit(message, subject.endpoint, slot, access, by: puller)
        }
        // Without a reply subject, nothing would tell the client about an unknown stream.
        guard message.reply != nil || !subject.endpoint.isDataPath else { return }
        let request = StoredRequest(LeaderRequest(message))
        let (endpoint, name) = (subject.endpoint, TopicName(bytes: subject.stream, in: account))
        guard lookupBytes + request.byteCount <= Self.lookupBytesMax else {
            return responder.refuse(
                message,
                endpoint,
                in: account,
                .tooManyRequests,
                or: .leadershipChange
            )
        }
        lookupBytes += request.byteCount
        lookups.lookUp { [unowned self] result in
            lookupBytes -= request.byteCount
            request.withMessage { message in
                if let slot = groups.slotOfName[name]
                    ?? (endpoint == .directGet ? standIns.mirror(ofUnknown: name, access) : nil)
                {
                    return submit(message, endpoint, slot, access, by: puller)
                }
                guard case .current = result else {
                    return responder.refuse(
                        message,
                        endpoint,
                        in: account,
                        .unavailable,
                        or: .leadershipChange
                    )
                }
                responder.refuse(message, endpoint, in: account, .streamNotFound, or: .noResponders)
            }
        }
    }

    private func admit(_ message: NATSPublish, _ access: TopicAccess) -> Bool {
        guard let subject = JetStreamSubject(message.subject) else { return false }
        do { try access.check(message, subject) } catch {
            responder.refuse(message, subject.endpoint, in: access.account, error)
            return false
        }
        return true
    }

    private func submit(
        _ message: NATSPublish,
        _ endpoint: Endpoint,
        _ slot: GroupSlot,
        _ access: TopicAccess?,
        by puller: Puller?
    ) {
        if let access, !admit(message, access) { return }
        if let author = puller?.author {
            return MoveTask.Author.table.encode(author).withUnsafeBytes { encoded in
                submit(LeaderRequest(message, deniedPatterns: encoded), endpoint, slot, by: nil)
            }
        }
        guard let access else {
            return submit(LeaderRequest(message), endpoint, slot, by: puller)
        }
        if endpoint.isScheduleRequest || endpoint == .messageDelete {
            return PublishGrant(access.permissions.publish).encoded.withUnsafeBytes { rules in
                submit(LeaderRequest(message, deniedPatterns: rules), endpoint, slot, by: puller)
            }
        }
        let usesFilters =
            [.pull, .consumerCreate, .consumerDurableCreate].contains(endpoint)
            || endpoint == .acknowledge && message.payload.starts(with: "+NXT".utf8)
        let hidden = usesFilters ? access.hidden(in: groups[slot].configuration.name) : []
        Array(hidden.joined(separator: [UInt8(ascii: " ")])).withUnsafeBytes { patterns in
            let request = LeaderRequest(message, deniedPatterns: hidden.isEmpty ? nil : patterns)
            submit(request, endpoint, slot, by: puller)
        }
    }

    private func submit(
        _ request: LeaderRequest,
        _ endpoint: Endpoint,
        _ slot: GroupSlot,
        by puller: Puller?
    ) {
        let message = request.message
        if endpoint == .directGet { return directGets.submit(message, slot) }
        if endpoint == .jobInfo, request.fence == nil, jobWaits.take(message, slot) { return }
        if endpoint == .streamSnapshot, !groups[slot].proxiesReads,
            let subject = JetStreamSubject(message.subject)
        {
            return snapshots.begin(APIRequest(subject, message, in: groups[slot].account), slot)
        }
        var request = request
        if let puller, puller.isPull, let reply = message.reply {
            if let inbox = puller.inbox { pulls.remember(reply, inbox: inbox, slot) }
            if groups[slot].configuration.isJobQueue {
                let channel = puller.inbox == nil ? nil : channels.open(slot)
                request.role = .pull(PullOrigin(channel: channel, user: puller.user))
            }
        }
        guard let worker = puller?.worker, groups[slot].configuration.isJobQueue else {
            return publisher.submit(request: request, slot)
        }
        worker.introduce(to: slot, of: groups[slot].account).withUnsafeBytes {
            request.worker = $0
            publisher.submit(request: request, slot)
        }
    }

    var queueLimits: [QueueLimit] {
        [
            QueueLimit(
                "bytes of requests for unknown streams",
                lookupBytes,
                limit: Self.lookupBytesMax
            )
        ]
    }
}

extension APIError {
    fileprivate static let notEnabledForAccount = APIError(
        503,
        10_039,
        "JetStream not enabled for account"
    )
    fileprivate static let needsUpgrade: APIError = .badJobRequest(
        "This request needs version 0.5 on all nodes. Finish the upgrade first."
    )
    fileprivate static let requestTooLarge = APIError(
        400,
        10_003,
        "bad request: a JetStream request has at most 1 MiB. Shorten it."
    )
}
