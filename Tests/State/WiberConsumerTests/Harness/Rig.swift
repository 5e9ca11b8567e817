import Testing
import WiberBase

@testable import WiberConsumer

/// A topic and its clients in memory.
final class FakeHost: DispatchHost {
    var logsFirstDeliveries: Bool { false }
    struct Stored {
        var subject: String
        var time: Timestamp
        var eventTime: Timestamp?
    }

    static let second: UInt64 = 1_000_000_000

    var now = Instant(nanoseconds: second)
    var isJobQueue = false
    var isFIFOQueue = false
    var hasMemory = true
    var memoryLimit = 256 << 20
    var hasSpareMemory = true
    var generator = RandomSource(seed: 1)
    /// The number of keys that were read.
    var keyReads = 0
    var messages: [UInt64: Stored] = [:]
    var nextSequence = Sequence(1)
    var logTime = Timestamp.zero
    var deletions = DeletionHistory()
    var messageSize = 100
    /// The subjects that are not reachable; all others are.
    var reaches: [String: Reach] = [:]
    var isOnDisk = false
    var deliveries: [(inbox: String, delivery: Delivery, isLate: Bool)] = []
    /// The pin of the last delivery.
    var pin: UInt64?
    /// The places of the jobs that were sent through a channel.
    var positions: [ChannelPosition] = []
    var statuses: [ConsumerStatus] = []
    var events: [ConsumerEvent] = []

    /// Cluster time at the monotonic time 0, in nanoseconds.
    var epoch = 1_000 * second
    var time: Timestamp { Timestamp(epoch + now.nanoseconds) }

    func random() -> UInt64 { generator.next() }

    func firstKept(from start: Sequence) -> Sequence {
        if messages[start.rawValue] != nil { return start }
        return Sequence(
            messages.keys.filter { $0 >= start.rawValue }.min() ?? max(start, nextSequence).rawValue
        )
    }

    func firstUncommittedJob(from start: Sequence) -> Sequence? { nil }

    func uncommittedJobCount(from start: Sequence, to end: Sequence) -> UInt64 { 0 }

    func hiddenCount(from start: Sequence) -> UInt64 { 0 }

    func liveCount(from start: Sequence) -> UInt64 {
        guard nextSequence.rawValue - min(start, nextSequence).rawValue > messages.count else {
            return UInt64(
                (min(start, nextSequence).rawValue..<nextSequence.rawValue).count {
                    messages[$0] != nil
                }
            )
        }
        return UInt64(messages.keys.count { $0 >= start.rawValue })
    }

    func withMessage(at sequence: Sequence, readsAhead: Bool, _ body: (Message) -> Void) -> Bool {
        guard let stored = messages[sequence.rawValue] else {
            Issue.record("message \(sequence) does not exist")
            return false
        }
        guard !isOnDisk else { return false }
        var fields = MessageBody(payload: UnsafeRawBufferPointer(start: nil, count: 0))
        fields.eventTime = stored.eventTime
        body(Message(sequence: sequence, time: stored.time, lamport: 0, length: 1, body: fields))
        return true
    }

    /// The key is the subject, and `-` means none; a final `!` makes the priority high, and `?` low.
    func withKey(at sequence: Sequence, readsAhead: Bool, _ body: (MessageKey) -> Void) -> Bool {
        withMessage(at: sequence, readsAhead: readsAhead) { message in
            var subject = messages[sequence.rawValue]?.subject ?? ""
            let priority: MessagePriority =
                subject.last == "!" ? .high : subject.last == "?" ? .low : .normal
            if priority != .normal { subject.removeLast() }
            keyReads += 1
            Array(subject.utf8).withUnsafeBytes {
                body(
                    MessageKey(
                        name: subject == "-" ? nil : $0,
                        priority: priority,
                        time: message.time
                    )
                )
            }
        }
    }

    func isForAnotherConsumer(_ message: Message) -> Bool { false }

    func isExpired(_ job: Message) -> Bool { false }

    func attemptLimit(of job: Message) -> UInt16? { nil }

    func reach(of subject: [UInt8], _ audience: Audience) -> Reach {
        reaches[String(decoding: subject, as: UTF8.self)] ?? .open
    }

    func hasSpace(forLarge message: Message) -> Bool { true }

    func size(of message: Message, _ delivery: Delivery, notes: DeliveryNotes) -> Int {
        messageSize
    }

    func send(
        _ message: Message,
        _ delivery: Delivery,
        notes: DeliveryNotes,
        to subject: [UInt8]
    ) -> Int {
        deliveries.append((String(decoding: subject, as: UTF8.self), delivery, notes.isLate))
        pin = notes.pin
        if let position = notes.position { positions.append(position) }
        return messageSize
    }

    func send(_ status: ConsumerStatus, to subject: [UInt8]) { statuses.append(status) }

    func report(_ event: ConsumerEvent) { events.append(event) }
}

/// One consumer with its leader's duties: matching, running, logging and failing over.
final class Rig {
    let host = FakeHost()
    private(set) var log = ConsumerState()
    /// The consumer, once ``create(start:latestBefore:_:)`` has been called.
    private var created: Dispatcher?
    var pieceBytes = 256 << 10
    /// Whether each run commits its reservations, and sends their messages.
    var commitsAtOnce = true
    /// The size of all records that were written, in bytes.
    private(set) var loggedBytes = 0
    private var checkPacer = CheckPacer()
    private var checkSize = 0

    var dispatcher: Dispatcher {
        get {
            guard let created else { preconditionFailure("the consumer has not been created") }
            return created
        }
        set { created = newValue }
    }

    /// Creates a durable pull consumer with explicit acks, an ack wait of 30 s and the changes.
    func create(
        start: UInt64 = 1,
        latestBefore: UInt64 = 0,
        _ change: (inout ConsumerConfiguration) -> Void = { _ in }
    ) {
        var configuration = ConsumerConfiguration()
        (configuration.name, configuration.isDurable) = ("C", true)
        (configuration.ackPolicy, configuration.ackWait) = (.explicit, 30 * FakeHost.second)
        change(&configuration)
        var definition = ConsumerDefinition(
            id: 1,
            configuration: configuration,
            created: host.time,
            start: Sequence(start)
        )
        definition.latestBefore = Sequence(latestBefore)
        dispatcher = Dispatcher(StoredConsumer(definition), origin: .created, host)
        dispatcher.start(at: host.now)
        scan()
    }

    func publish(_ subjects: String..., eventTime: Timestamp? = nil) {
        for subject in subjects {
            let sequence = host.nextSequence
            host.logTime = max(host.time, host.logTime.next)
            host.messages[sequence.rawValue] = .init(
                subject: subject,
                time: host.logTime,
                eventTime: eventTime
            )
            host.nextSequence = sequence.next
            if created != nil, dispatcher.scanPosition == nil { offer(sequence) }
        }
    }

    func delete(_ sequences: Range<UInt64>) {
        for sequence in sequences { host.messages[sequence] = nil }
        _ = dispatcher.didDelete(
            from: Sequence(sequences.lowerBound),
            to: Sequence(sequences.upperBound)
        )
    }

    /// Scans up to `end`, or to the end of the topic.
    func scan(to end: UInt64? = nil) {
        guard let start = dispatcher.scanPosition else { return }
        let end = end ?? host.nextSequence.rawValue
        for sequence in start.rawValue..<max(end, start.rawValue) { offer(Sequence(sequence)) }
        dispatcher.advanceScan(to: Sequence(end), host)
    }

    func matches(_ subject: String) -> Bool {
        let filters = dispatcher.configuration.filters
        return filters.isEmpty || filters.contains(ByteString(subject))
    }

    /// Runs the dispatcher, and returns its new deliveries as `s2/c3/d1/p0`.
    @discardableResult
    func run() -> [String] {
        let count = host.deliveries.count
        repeat {
            dispatcher.run(host)
            dispatcher.checkConsistency()
        } while dispatcher.stop == .yielded || dispatcher.hasKeysToRead
        if commitsAtOnce, dispatcher.uncommittedReservations != nil {
            #expect(throws: Never.self) { try commit() }
            run()
        }
        return host.deliveries[count...].map { _, delivery, _ in
            "s\(delivery.sequence)/c\(delivery.consumerSequence)/d\(delivery.count)/p\(delivery.pending)"
        }
    }

    @discardableResult
    func pull(
        _ batch: UInt64,
        to inbox: String = "inbox",
        _ change: (inout PullRequest) -> Void = { $0.isNoWait = true }
    ) -> [String] {
        var request = PullRequest()
        request.batch = batch
        change(&request)
        dispatcher.pull(request, inbox: Array(inbox.utf8), horizon: host.nextSequence, host)
        return run()
    }

    /// Sends a verdict on the last delivery of a message.
    @discardableResult
    func ack(_ sequence: UInt64, _ verdict: Acknowledgement = .ack) -> Bool {
        guard let last = host.deliveries.last(where: { $0.delivery.sequence.rawValue == sequence })
        else { return false }
        return dispatcher.acknowledge(verdict, of: last.delivery, host)
    }

    /// Advances the clock, and runs the dispatcher at each of its deadlines.
    @discardableResult
    func wait(milliseconds: UInt64) -> [String] {
        let end = host.now + .milliseconds(milliseconds)
        var delivered = run()
        while dispatcher.deadline <= end, dispatcher.stop != .inactive {
            host.now = max(host.now, dispatcher.deadline)
            delivered += run()
        }
        host.now = end
        return delivered
    }

    /// Writes the changes, of which the log keeps at most the first `kept` pieces.
    @discardableResult
    func flush(kept: Int = .max, isFinal: Bool = true) throws -> Int {
        var writer = RecordWriter(pieceBytes: pieceBytes)
        dispatcher.writeChanges(to: &writer, isFinal: isFinal, host)
        for piece in writer.pieces.prefix(kept) { try log.apply(piece) }
        if checkPacer.isDue(size: checkSize) { checkSize = log.checkConsistency() }
        loggedBytes += writer.pieces.reduce(0) { $0 + $1.count }
        return writer.pieces.count
    }

    /// Writes the changes, and grants the reservations.
    func commit() throws {
        try flush()
        if let end = dispatcher.uncommittedReservations {
            dispatcher.grantReservations(before: end, after: .seconds(0))
        }
    }

    /// Replaces the dispatcher with one that knows only the log.
    func failOver(_ origin: Dispatcher.Origin = .failover, scans: Bool = true) throws {
        dispatcher = Dispatcher(try #require(log["C"]), origin: origin, host)
        if scans { scan() }
    }

    var info: ConsumerInfo { dispatcher.info(host) }

    var floor: String { "c\(info.ackFloor.consumer)/s\(info.ackFloor.stream)" }

    private func offer(_ sequence: Sequence) {
        guard let subject = host.messages[sequence.rawValue]?.subject, matches(subject) else {
            return
        }
        Array(subject.utf8).withUnsafeBytes { dispatcher.addMatch(sequence, subject: $0) }
    }
}

extension ConsumerState {
    mutating func apply(_ records: [UInt8]) throws { try records.withUnsafeBytes { try apply($0) } }
}

extension RandomSource {
    mutating func below(_ limit: UInt64) -> UInt64 { next() % limit }
}
