import WiberBase
import WiberBroker
import WiberClientProtocols
import WiberCluster
import WiberConsumer
import WiberJetStream
import WiberMeta
import WiberReplica
import WiberShardContext
import WiberTopic

/// Shows a dispatcher its topic, and turns its output into NATS messages.
final class RunnerHost: DispatchHost {
    private let context: DeliveryContext
    private let shard: ShardContext
    private let groups: GroupTable
    private let slot: GroupSlot
    private let account: AccountName
    private let name: ByteString
    private let isVolatile: Bool
    /// `nil` unless the topic is a job queue.
    private let uncommitted: UncommittedJobs?
    let logsFirstDeliveries: Bool
    let isFIFOQueue: Bool
    private let ownSubject: [UInt8]
    private let ackPrefixLength: Int
    /// `nil` until the dispatcher asks for a key.
    private var keyReader: KeyReader?
    private var scheduling: (keySource: KeySource?, hasPriorities: Bool)

    /// The routine to wake when a disk read has finished.
    unowned var routine: Routine?
    private unowned let topic: TopicConsumers
    private var sendsHeadersOnly: Bool
    var redrives = RedriveInbox()
    /// The number of keys that took turns when the run began.
    private var keyCount = 0
    /// The ack subject of the last delivery, whose prefix the next one reuses.
    private var ackSubject: [UInt8]
    /// No earlier message can be delivered.
    private var oldestReady = Sequence.zero
    /// The chunk of the last message, which is kept until the run ends.
    private var cursor: MessageCursor?
    /// Whether deliveries are checked for a leaf node connection on their way.
    private var watchesLeaves = false
    /// Whether a delivery has crossed one.
    private var hasServedLeaf = false
    /// The subscription that announces the ack subjects to leaf nodes.
    private var announcement: UInt64?
    private let takesAcks: Bool
    private let isRecovered: Bool
    /// The topic's time of creation; `nil` until an acknowledgement needs it.
    private var topicCreated: Timestamp?
    /// The last subject that was checked in this run.
    private var checkedSubject: [UInt8] = []
    private var sent = (messages: UInt64(0), again: UInt64(0), bytes: 0)

    init(_ topic: TopicConsumers, _ configuration: ConsumerConfiguration) {
        (self.topic, context, slot) = (topic, topic.context, topic.slot)
        shard = context.shard
        groups = context.lower.replicas.groups
        account = groups[slot].account
        name = configuration.name
        isVolatile = configuration.isVolatile
        uncommitted = groups[slot].configuration.isJobQueue ? UncommittedJobs(context, slot) : nil
        isFIFOQueue = groups[slot].configuration.stream.queue?.isFIFO == true
        logsFirstDeliveries = groups[slot].configuration.stream.queue?.usesUUIDs == true
        takesAcks = [.explicit, .all].contains(configuration.ackPolicy)
        let isRestored = groups.withSettings(slot) { $0.restoredFrom != nil && $0.fork == nil }
        isRecovered = !context.lower.cluster.meta.state.formerClusters.isEmpty || isRestored
        ownSubject = groups[slot].ownSubject
        sendsHeadersOnly = configuration.sendsHeadersOnly
        ackSubject = AckSubject.prefix(stream: groups[slot].configuration.name, consumer: name)
        ackPrefixLength = ackSubject.count
        scheduling = (configuration.keySource, configuration.scheduling.hasPriorities)
        redrives.configure(configuration)
    }

    func update(_ configuration: ConsumerConfiguration) {
        sendsHeadersOnly = configuration.sendsHeadersOnly
        scheduling.hasPriorities = configuration.scheduling.hasPriorities
        redrives.configure(configuration)
    }

    func beginRun(keyCount: Int) {
        self.keyCount = keyCount
        watchesLeaves =
            announcement == nil && takesAcks && context.output.outlet?.hasLeaves == true
    }

    /// Releases the last chunk, and accounts for what the run has sent.
    func endRun() {
        cursor = nil
        keyReader?.endRun()
        if watchesLeaves { checkedSubject = [] }
        context.scheduler.charge(bytes: sent.bytes)
        sent.bytes = 0
        guard sent.messages > 0 else { return }
        context.output.outlet?.endDeliveries()
        context.counters.deliveries += sent.messages
        context.counters.redeliveries += sent.again
        sent = (0, 0, 0)
    }

    /// Whether a delivery has crossed a leaf node connection, and its acknowledgement cannot return.
    var mustAnnounceAcks: Bool { hasServedLeaf && announcement == nil }

    /// Lets the acknowledgements of workers beyond a leaf node connection reach this cluster.
    ///
    /// Announcing the ack subjects of all consumers would attract the acknowledgements for equally
    /// named ones on other leaf nodes (docs/design/copies.md#external-origins).
    func announceAcks() {
        let pattern = Array(ackSubject.prefix(ackPrefixLength)) + ">".utf8
        announcement = context.output.outlet?.subscribe(to: pattern, in: account, receive: nil)
    }

    /// Releases everything, because the consumer has ended on this node.
    func close() {
        if let keyReader { context.scheduler.cancel(keyReader) }
        if let announcement = announcement.take() {
            context.output.outlet?.unsubscribe(announcement)
        }
    }

    // MARK: The topic

    var isJobQueue: Bool { uncommitted != nil }
    var now: Instant { shard.now }
    var time: Timestamp { shard.clock.estimate }
    var hasMemory: Bool { topic.hasMemory }
    var memoryLimit: Int { context.memory.limit }
    var hasSpareMemory: Bool { topic.memory.hasSpare }
    var deletions: DeletionHistory { topic.flow.deletions }
    var logTime: Timestamp { groups.withTopic(slot) { $0.lastTime } }

    var nextSequence: Sequence {
        if Mutant.deliveredBeforeCommit.isOn {
            return groups.withTopic(slot) { $0.admittedNextSequence }
        }
        return groups.withTopic(slot) { $0.appliedNextSequence }
    }

    /// Returns the time of the failover before which a sequence may have meant another message.
    ///
    /// After a restore or a recovery, any sequence may have done so, and the time is zero.
    func reuseTime(of sequence: Sequence) -> Timestamp? {
        let recovery: Timestamp? = isRecovered ? .zero : nil
        guard let fork = groups[slot].configuration.fork, sequence >= fork.end else {
            return recovery
        }
        // A promotion restarts all consumers, so the time cannot change.
        let time = topicCreated ?? context.lower.cluster.meta.state.topic(groups[slot].id)?.created
        topicCreated = time
        return time?.rawValue == fork.history.high ? recovery : time
    }

    func random() -> UInt64 { shard.random.next() }

    func firstKept(from start: Sequence) -> Sequence {
        guard start <= oldestReady else {
            return groups.withTopic(slot) { $0.firstReady(from: start) }
        }
        // A job queue can begin with many delayed and dead jobs, which are skipped only once.
        oldestReady = groups.withTopic(slot) { [oldestReady] in $0.firstReady(from: oldestReady) }
        return oldestReady
    }

    func liveCount(from start: Sequence) -> UInt64 {
        if Mutant.deliveredBeforeCommit.isOn, start < nextSequence,
            groups.withTopic(slot, { $0.appliedNextSequence }) <= start
        {
            return nextSequence.rawValue - start.rawValue
        }
        return groups.withTopic(slot) { topic in
            guard start > topic.firstSequence else {
                return topic.liveMessages - min(topic.liveMessages, topic.forms.count)
            }
            let end = max(start, topic.appliedNextSequence)
            // The count visits each block of 4,096 sequences in which some are deleted.
            let blocks = Int(min((end.rawValue - start.rawValue) >> 12, topic.removedCount))
            if blocks > 0 { shard.work.charge(steps: min(blocks, topic.removalByteCount / 512)) }
            let live = topic.liveCount(from: start, to: end)
            return live - min(live, topic.forms.count(from: start, to: end))
        }
    }

    func hiddenCount(from start: Sequence) -> UInt64 {
        guard !redrives.isOpen else { return 0 }
        return groups.withTopic(slot) {
            HiddenCopies.count(from: start, to: Sequence(.max), in: $0)
        }
    }

    func firstUncommittedJob(from start: Sequence) -> Sequence? { uncommitted?.first(from: start) }

    func uncommittedJobCount(from start: Sequence, to end: Sequence) -> UInt64 {
        uncommitted?.count(from: start, to: end) ?? 0
    }

    func withMessage(at sequence: Sequence, readsAhead: Bool, _ body: (Message) -> Void) -> Bool {
        if cursor?.contains(sequence) != true {
            guard let routine else { return false }
            cursor =
                uncommitted?.cursor(at: sequence)
                ?? context.cache.cursor(
                    at: sequence,
                    slot,
                    readsAhead: readsAhead,
                    keyCount: keyCount,
                    for: routine
                )
            guard cursor != nil else { return false }
        }
        cursor?.move(to: sequence)
        sent.bytes += 32
        if cursor?.withMessage(of: slot, in: groups, { body(opened($0)) }) == true { return true }
        if let routine { context.cache.retryLater(routine) }
        return false
    }

    func withKey(at sequence: Sequence, readsAhead: Bool, _ body: (MessageKey) -> Void) -> Bool {
        func readKey(of message: Message) {
            let (subject, headers) = (opened(message).body.subject, message.body.headers)
            sent.bytes += 16 + ((subject?.count ?? 0) + (headers?.count ?? 0)) / 4
            let priority = scheduling.hasPriorities ? MessagePriority(headers: headers) : .normal
            ownSubject.withUnsafeBytes { own in
                let name = scheduling.keySource?.key(subject: subject ?? own, headers: headers)
                var key = MessageKey(name: name, priority: priority, time: message.time)
                key.hasAttemptLimit = isJobQueue && AttemptLimit.of(message.body) != nil
                body(key)
            }
        }
        guard uncommitted?.contains(sequence) != true else {
            return withMessage(at: sequence, readsAhead: false, readKey)
        }
        if keyReader == nil, let routine { keyReader = KeyReader(for: routine, slot, context) }
        return keyReader?.withMessage(at: sequence, readsAhead: readsAhead, readKey) ?? false
    }

    /// Returns a message as this consumer sees it.
    @inline(__always)
    func opened(_ message: Message) -> Message {
        guard message.body.internalID != nil else { return message }
        return redrives.open(message, for: name)
    }

    /// Returns whether a redrive has made a message for another consumer.
    ///
    /// A work queue has one consumer per subject. In other topics, the copies of release 0.4 are
    /// part of their subjects' histories, which a volatile consumer shows as they are.
    func isForAnotherConsumer(_ message: Message) -> Bool {
        if RedrivenCopy.isCopy(message.body) { return true }
        guard !isVolatile else { return false }
        let topic = groups[slot].configuration
        return topic.stream.retentionPolicy != .workQueue
            && DeadLetterID.isRedrive(message.body, in: topic.name, forOtherThan: name)
    }

    func isExpired(_ job: Message) -> Bool {
        if Mutant.expiredJobStarts.isOn { return false }
        guard let span = topic.expirer?.expireAfter else { return false }
        return JobDeadline.of(job, expireAfter: span).map { $0 <= time } ?? false
    }

    func attemptLimit(of job: Message) -> UInt16? {
        // Version 0.4 has stored the header unchecked, and cannot read a record with a limit.
        AttemptLimit.of(job.body).flatMap {
            context.lower.cluster.meta.level < .release05 ? nil : $0
        }
    }

    // MARK: The clients

    func reach(of subject: [UInt8], _ audience: Audience) -> Reach {
        context.output[account].reach(of: subject, audience)
    }

    func hasSpace(forLarge message: Message) -> Bool {
        sendsHeadersOnly || context.output.hasSpace(for: message.length)
    }

    func size(of message: Message, _ delivery: Delivery, notes: DeliveryNotes) -> Int {
        sent.bytes += message.body.headers?.count ?? 0
        return withOutgoing(message, delivery, notes: notes) { _ in }
    }

    func send(
        _ message: Message,
        _ delivery: Delivery,
        notes: DeliveryNotes,
        to subject: [UInt8]
    ) -> Int {
        if watchesLeaves, !hasServedLeaf, subject != checkedSubject {
            checkedSubject = subject
            hasServedLeaf = context.output.outlet?.leadsToLeaf(subject, in: account) == true
        }
        let size = withOutgoing(message, delivery, notes: notes) { outgoing in
            context.output.outlet?.deliver(outgoing, to: subject, at: notes.position, in: account)
        }
        sent = (sent.messages + 1, sent.again + (delivery.count > 1 ? 1 : 0), sent.bytes + size)
        return size
    }

    func send(_ status: ConsumerStatus, to subject: [UInt8]) {
        let stream = groups[slot].configuration.name
        var reply: [UInt8]?
        if case .flowControl(let number) = status {
            reply = FlowControlSubject.make(stream: stream, consumer: name, number: number)
        }
        let headers = status.headers(stream: stream, consumer: name)
        context.output[account].send(headers: headers, reply: reply, to: subject)
        context.scheduler.charge(bytes: 512 + headers.count + subject.count)
    }

    func report(_ event: ConsumerEvent) {
        if case .exhausted = event { context.counters.exhausted += 1 }
        let stream: ByteString = groups.withSettings(slot) { $0.name }
        let subject: [UInt8] = event.advisorySubject(stream: stream, consumer: name)
        guard context.output.outlet?.hasReceiver(for: subject, in: account) == true else { return }
        let advisory = event.advisory(
            stream: stream,
            consumer: name,
            domain: shard.configuration.jetStream.domain,
            id: "\(shard.selfID)-\(String(shard.token(), radix: 36))",
            time: time
        )
        context.output[account].publish(advisory.json, to: subject)
    }

    /// Lends the NATS message for a delivery to `body`, and returns its size in bytes.
    private func withOutgoing(
        _ message: Message,
        _ delivery: Delivery,
        notes: DeliveryNotes,
        _ body: (NATSPublish) -> Void
    ) -> Int {
        ackSubject.removeLast(ackSubject.count - ackPrefixLength)
        AckSubject.append(delivery, to: &ackSubject)
        return ackSubject.withUnsafeBytes { reply in
            ownSubject.withUnsafeBytes { ownSubject in
                var outgoing = NATSPublish(
                    subject: message.body.subject ?? ownSubject,
                    reply: reply,
                    headers: message.body.headers,
                    payload: message.body.payload
                )
                guard !notes.isEmpty || sendsHeadersOnly || message.body.hasFieldsWithoutHeaders
                else {
                    body(outgoing)
                    return outgoing.size
                }
                return extendedHeaders(of: message, notes: notes).withUnsafeBytes {
                    headers in
                    outgoing.headers = headers
                    if sendsHeadersOnly { outgoing.payload = .init(start: nil, count: 0) }
                    body(outgoing)
                    return outgoing.size
                }
            }
        }
    }

    private func extendedHeaders(of message: Message, notes: DeliveryNotes) -> [UInt8] {
        let body = message.body
        var headers = NATSHeaders.rewritten(
            body.headers,
            dropping: { notes.pin != nil && $0.isHeader(.pin) },
            adding: []
        )
        while headers.last == UInt8(ascii: "\n") || headers.last == UInt8(ascii: "\r") {
            headers.removeLast()
        }
        if body.headers == nil, let id = body.id {
            headers.startLine(of: .id)
            // A carriage return would end the header for some clients.
            headers += id.filter { $0 != UInt8(ascii: "\r") }
        }
        if body.headers == nil, let time = body.eventTime {
            headers.startLine(of: .eventTime)
            time.appendRFC3339(to: &headers)
        }
        if notes.isLate {
            headers.startLine(of: .late)
            headers.appendLiteral("true")
        }
        if let pin = notes.pin {
            headers.startLine(of: .pin)
            headers.appendDecimal(pin)
        }
        if let attempt = notes.attempt {
            headers.startLine(of: .attempt)
            headers.appendDecimal(attempt)
        }
        if let first = notes.firstDelivery {
            headers.startLine(of: .jobCreated)
            headers.appendDecimal((body.jobCreated ?? message.time).rawValue)
            headers.startLine(of: .firstDelivery)
            headers.appendDecimal(first.rawValue)
        }
        if let previous = notes.follows {
            headers.startLine(of: .follows)
            headers.appendDecimal(previous.rawValue)
        }
        if sendsHeadersOnly {
            headers.startLine(of: .payloadSize)
            headers.appendDecimal(UInt64(body.payload.count))
        }
        headers.appendLiteral("\r\n\r\n")
        return headers
    }
}

extension MessageBody {
    /// Whether the text protocol has set a field that NATS clients expect in a header.
    fileprivate var hasFieldsWithoutHeaders: Bool {
        headers == nil && (id != nil || eventTime != nil)
    }
}

extension NATSPublish {
    /// The bytes that count against the `max_bytes` of a pull request.
    fileprivate var size: Int {
        subject.count + (reply?.count ?? 0) + (headers?.count ?? 0) + payload.count
    }
}
