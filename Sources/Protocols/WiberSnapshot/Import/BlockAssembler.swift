import WiberBackup
import WiberBase
import WiberClientProtocols
import WiberConsumer
import WiberJetStream
import WiberTopic

/// Collects the contents of a snapshot, and turns them into blocks.
///
/// The blocks have the messages, the consumers, the totals, and then the deleted messages.
struct BlockAssembler {
    /// The maximum size of one consumer in a snapshot, in bytes.
    static let consumerLengthMax = 16 << 20
    /// The limit for sequences and timestamps that a topic accepts.
    private static let numberEnd = UInt64.max / 4 - 2
    /// The space for the headers that a server adds to a message, in bytes.
    private static let growthMax = NATSHeaders.lengthMax

    private let topic: TopicConfiguration
    private let limits: SnapshotDecoder.Limits
    private let now: Timestamp

    /// The work so far, in the units of copying one byte.
    var work = 0
    /// The messages that turned out to be deleted.
    var deleted = DeletedSet()
    private(set) var subjects: SubjectSurvey
    private var sources: SourcePositions

    private var writer = BlockWriter()
    private var messages = MessageBlockBuilder()
    private var totals = BackupTotals()
    private var lamport: UInt64 = 0
    /// The sequence and the time of the last message.
    private(set) var last = (sequence: Sequence.zero, time: Timestamp.zero)
    /// The topic's next sequence.
    private var next: Sequence
    private(set) var consumers = ConsumerState()
    private var consumerCount: UInt64 = 0
    private var consumerBytes = 0
    /// The records of the consumers that are in no block yet; `nil` until all messages are.
    private var records: ArraySlice<[UInt8]>?
    private var hasEndBlock = false

    init(topic: TopicConfiguration, limits: SnapshotDecoder.Limits, now: Timestamp) {
        self.topic = topic
        self.limits = limits
        self.now = now
        subjects = SubjectSurvey(topic)
        sources = SourcePositions(topic.stream.copying.sources)
        next = Sequence(max(1, topic.stream.firstSequence))
    }

    // MARK: - Messages

    /// Records that the stream has used this sequence.
    mutating func reach(_ sequence: UInt64) throws(SnapshotError) {
        guard sequence < Self.numberEnd else { throw .corrupt("a sequence is too large") }
        next = max(next, Sequence(sequence + 1))
    }

    /// Refuses a message, or a part of it, that is too long to be read into memory.
    func checkLength(_ length: UInt64, of sequence: UInt64) throws(SnapshotError) {
        // A stored record also counts the four bytes of its headers' length.
        guard length > min(limits.payload + Self.growthMax, MessageSize.highest + 4) else { return }
        throw .unsupported(
            "Message \(sequence) has \(length) bytes, and max_payload is \(limits.payload). Raise"
                + " max_payload, then restore again."
        )
    }

    /// Adds a message whose time is in nanoseconds since 1970.
    ///
    /// - Precondition: ``takeFullBlock()`` has been called since the last message.
    mutating func add(_ message: NATSPublish, sequence: UInt64, time: Int64) throws(SnapshotError) {
        // nats-server allows equal and decreasing timestamps.
        let time = max(Timestamp(UInt64(clamping: time)), last.time.next)
        guard Sequence(sequence) > last.sequence, time.rawValue < Self.numberEnd else {
            throw .corrupt("message \(sequence) is out of order")
        }
        try reach(sequence)
        let headerCount = message.headers?.count ?? 0
        try checkLength(UInt64(headerCount + message.payload.count), of: sequence)
        guard headerCount <= NATSHeaders.lengthMax, subjects.add(message.subject, work: &work)
        else {
            throw .corrupt("message \(sequence) has an invalid subject or too many headers")
        }
        last = (Sequence(sequence), time)
        work += 256 + 8 * headerCount + 3 * message.payload.count
        var message = message
        if headerCount == 0 { message.headers = nil }
        guard let headers = message.headers, NATSHeaders.hasStatus(headers) else {
            return append(body(of: message))
        }
        NATSHeaders.withoutStatus(headers).withUnsafeBytes { headers in
            message.headers = headers
            append(body(of: message))
        }
    }

    /// Adds the ID of a deleted message, under the same precondition.
    mutating func add(_ remnant: ImportedMessage) throws(SnapshotError) {
        guard remnant.sequence > last.sequence, remnant.time.rawValue < Self.numberEnd else {
            throw .corrupt("message \(remnant.sequence) is out of order")
        }
        try reach(remnant.sequence.rawValue)
        last = (remnant.sequence, max(remnant.time, last.time.next))
        remnant.body.withUnsafeBytes { if let body = try? MessageBody.decode($0) { append(body) } }
    }

    /// Returns a message with the fields that a leader takes from the headers of a publish.
    private func body(of message: NATSPublish) -> MessageBody {
        var body = MessageBody(payload: message.payload)
        (body.subject, body.headers) = (message.subject, message.headers)
        body.timeToLive = topic.timeToLiveDefault
        guard let headers = message.headers else { return body }
        let options = PublishOptions(headers)
        if let id = options.value(of: .id, in: headers), id.count <= LineLimits.idLengthMax {
            body.id = id
        }
        if let text = options.value(of: .eventTime, in: headers) {
            body.eventTime = Timestamp(eventTime: String(decoding: text, as: UTF8.self))
        }
        if topic.stream.allowsSchedules, options.has(.schedule) {
            body.adoptSchedule()
            return body
        }
        guard topic.allowsTimeToLive else { return body }
        let header = options.value(of: .timeToLive, in: headers).flatMap(NATSTimeToLive.init)
        body.timeToLive = header?.stored ?? body.timeToLive
        return body
    }

    private mutating func append(_ body: MessageBody) {
        if let headers = body.headers { sources.note(headers, work: &work) }
        if !body.isRemnant {
            totals.add(BackupTotals(messages: 1, bytes: UInt64(body.encodedLength)))
        }
        lamport += 1
        let isAdded = messages.append(last.sequence, last.time, lamport: lamport, body)
        invariant(isAdded, "a block that is not full takes any message")
    }

    /// Returns the current block of messages if it is full.
    mutating func takeFullBlock() -> [UInt8]? {
        messages.isFull ? block(.messages, messages.finish()) : nil
    }

    // MARK: - Consumers

    /// Adds a consumer, whose `settings` are JSON.
    mutating func addConsumer(
        named name: ByteString,
        settings json: [UInt8],
        created: Timestamp,
        _ stored: SnapshotProgress
    ) throws(SnapshotError) {
        guard json.count <= MessageSize.standard else {
            throw .corrupt("the settings of a consumer exceed 1 MiB")
        }
        let settings: ConsumerConfiguration?
        do {
            settings = try ConsumerConfiguration.restored(from: json, name: name, topic: topic)
        } catch {
            throw .unsupported(
                "Consumer \(name.text.prefix(256)) is invalid: \(error.text). Change it or leave out"
                    + " the consumers, and take a new snapshot."
            )
        }
        guard let settings else { return }
        let progress = stored.resolved(for: settings)
        let entries = progress.pending.count + progress.exhausted.count
        // Validation has compared each filter with all others.
        work += 256 * entries + settings.filters.count * json.count / 2
        consumerBytes += 512 + json.count + 48 * entries
        guard consumerBytes <= limits.consumers else {
            throw .unsupported(
                "The snapshot's consumers need more than consumer_memory. Raise it, then restore"
                    + " again."
            )
        }
        consumerCount += 1
        var consumer = StoredConsumer(
            id: consumerCount,
            configuration: settings,
            created: created == .zero ? now : min(created, now),
            continuing: progress,
            now: now
        )
        if let records = stored.records, settings.ackPolicy == .explicit {
            let space = limits.consumers - consumerBytes
            guard let bytes = consumer.adoptProgress(from: records, memoryMax: space) else {
                throw .unsupported(
                    "The state of consumer \(name.text.prefix(256)) is corrupt, or needs more than"
                        + " consumer_memory. Raise that, or take a snapshot without the consumers."
                )
            }
            (consumerBytes, work) = (consumerBytes + bytes, work + bytes)
        }
        consumers.insert(consumer)
    }

    // MARK: - The end

    /// Returns the next block after the end of the snapshot, or `nil` if none is left.
    mutating func nextFinalBlock() -> [UInt8]? {
        if messages.count > 0 { return block(.messages, messages.finish()) }
        if records == nil {
            // A snapshot of a busy stream has consumers that are newer than its messages.
            consumers.rewind(toEnd: next, areRecordsLost: false)
            consumers.positions = sources.positions
            if let mirror = topic.stream.copying.mirror, next > Sequence(1) {
                consumers.positions[mirror.key] = CopyPosition(next: next, lastTime: last.time)
            }
            records = consumers.checkpoint[...]
            work += 4 * consumerBytes
        }
        if let piece = records?.popFirst() {
            let part = ConsumerBlock(last: last.sequence, nextSequence: next, records: piece)
            return block(.consumers, part.payload)
        }
        guard hasEndBlock else {
            hasEndBlock = true
            let end = EndBlock(
                last: last.sequence,
                nextSequence: next,
                totals: totals,
                consumers: UInt32(clamping: consumers.count)
            )
            return block(.end, end.payload)
        }
        let ranges = deleted.takeRanges(
            before: last.sequence.next,
            most: RemovalBlock.countMax,
            work: &work
        )
        return ranges.isEmpty ? nil : block(.removals, RemovalBlock(ranges: ranges).payload)
    }

    private mutating func block(_ kind: BlockKind, _ payload: [UInt8]) -> [UInt8] {
        work += 2 * payload.count
        return writer.block(kind, payload)
    }
}
