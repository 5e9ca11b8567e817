import WiberBackup
import WiberBase
import WiberConsumer
import WiberNodeClient
import WiberTopic

/// Turns a ``FormerQueue`` into the blocks of a backup of one job queue.
///
/// The messages of the three topics are merged in the order of their timestamps. Dead jobs and IDs
/// thereby expire when they would have, and the last event of each ID stays the last one.
///
/// The new sequences start after all old ones. No new job can then get the generated ID of an old
/// one, and the late answer of a worker cannot end another job.
///
/// The blocks depend only on the backup, so an interrupted restore resumes.
struct QueueConversion {
    private let queue: FormerQueue
    private let rules: MergedMessages.Rules
    private var topic: TopicBlock
    private var consumers = ConsumerState()
    private var writer = BlockWriter()
    /// The number of messages that are left out, because they are neither jobs nor schedules.
    private(set) var strayCount = 0

    /// Reads all messages twice, because the first block has the totals.
    init(_ queue: FormerQueue, digester: @escaping Digester) throws {
        var configuration = queue.configuration
        guard let reader = JobReader(configuration), !queue.jobs.hasCorruptConsumers else {
            throw ClientError.failed(
                .corrupt,
                "Cannot restore queue \(queue.jobs.queue), because its consumer is corrupt. Use"
                    + " another backup."
            )
        }
        let moves = try FormerMoves(queue, reader, digester)
        self.queue = queue
        rules = .init(
            moves: moves,
            reader: reader,
            ids: DedupRule(configuration),
            digester: digester
        )
        var messages = try MergedMessages(queue, rules)
        var renumbering = Renumbering(start: moves.end)
        var totals = BackupTotals()
        var first: Sequence?
        while try messages.next({ message, ready in
            guard !message.body.isRemnant else { return }
            first = first ?? message.sequence
            totals.add(BackupTotals(messages: 1, bytes: UInt64(message.length)))
            if let ready { renumbering.add(ready, as: message.sequence) }
        }) {}
        strayCount = messages.strayCount
        configuration.keepFrom = configuration.keepFrom.map {
            renumbering.position(for: Sequence($0)).rawValue
        }
        // A restore with other parts has other sequences, and must not continue this one.
        var ids: [UInt8] = []
        for part in queue.parts { part.topic.backup.encode(into: &ids) }
        let id = ids.withUnsafeBytes(digester)
        topic = TopicBlock(
            backup: UniqueID(high: id.high, low: id.low | 1),
            takenAt: queue.jobs.topic.takenAt,
            firstSequence: first ?? messages.nextSequence,
            nextSequence: messages.nextSequence,
            totals: totals,
            configuration: configuration
        )
        // The node makes the queue the dead-letter topic of its consumer.
        for consumer in queue.jobs.consumers.all {
            consumers.insert(renumbering.apply(to: consumer))
        }
        guard moves.scheduleMark > .zero else { return }
        consumers.positions[ScheduleMark.key] = ScheduleMark.position(at: moves.scheduleMark)
    }

    /// Returns the first block.
    mutating func begin() -> (BackupItem, ArraySlice<UInt8>) {
        (.topic(topic), writer.block(.topic, topic.payload)[...])
    }

    /// Visits the blocks after the first one.
    mutating func finish(_ visit: (BackupItem, ArraySlice<UInt8>) async throws -> Void) async throws
    {
        var messages = try MergedMessages(queue, rules)
        var builder = MessageBlockBuilder()
        var last = Sequence.zero
        while true {
            // A block that is not full takes any message.
            while !builder.isFull, try messages.next({ message, _ in _ = builder.append(message) })
            {}
            guard builder.count > 0 else { break }
            let bytes = writer.block(.messages, builder.finish())[...]
            let block = try MessageBlock(try Block.decode(bytes))
            last = block.last
            try await visit(.messages(block), bytes)
        }
        for records in consumers.checkpoint {
            let block = ConsumerBlock(
                last: last,
                nextSequence: topic.nextSequence,
                records: records
            )
            try await visit(.consumers(block), writer.block(.consumers, block.payload)[...])
        }
        let end = EndBlock(
            last: last,
            nextSequence: topic.nextSequence,
            totals: topic.totals,
            consumers: UInt32(clamping: consumers.count)
        )
        let bytes = writer.block(.end, end.payload)[...]
        let entry = ContentsBlock.Entry(
            name: ByteString(queue.jobs.queue),
            checksum: try Block.decode(bytes).checksum,
            totals: topic.totals,
            consumers: end.consumers
        )
        try await visit(.end(end, entry), bytes)
    }
}

/// One pass over the messages of all parts, in their new forms and with their new numbers.
private struct MergedMessages {
    struct Rules {
        let moves: FormerMoves
        let reader: JobReader
        let ids: DedupRule
        let digester: Digester
    }

    private let rules: Rules
    private var parts: [(kind: FormerPart.Kind, reader: MessageSpool.Reader)]
    private var lastTime = Timestamp.zero
    private var lastLamport: UInt64 = 0
    private(set) var nextSequence: Sequence
    private(set) var strayCount = 0

    init(_ queue: FormerQueue, _ rules: Rules) throws {
        self.rules = rules
        parts = try queue.parts.map { ($0.kind, try MessageSpool.Reader($0.messages)) }
        nextSequence = rules.moves.end
    }

    /// Converts the oldest message that is left, or returns `false` at the end.
    ///
    /// `use` gets the result, if there is one, and for a ready job also its old sequence.
    mutating func next(_ use: (Message, _ ready: Sequence?) -> Void) throws -> Bool {
        var oldest: (index: Int, message: ImportedMessage)?
        for index in parts.indices {
            guard let message = parts[index].reader.first else { continue }
            if message.time < oldest?.message.time ?? Timestamp(.max) { oldest = (index, message) }
        }
        guard let (index, message) = oldest else { return false }
        try parts[index].reader.advance()
        let kind = parts[index].kind
        message.withMessage { convert($0, in: kind, use) }
        return true
    }

    private mutating func convert(
        _ old: Message,
        in part: FormerPart.Kind,
        _ use: (Message, Sequence?) -> Void
    ) {
        guard !old.body.isRemnant else { return use(numbered(old.body, like: old), nil) }
        guard let job = FormerJob(old, in: part, rules.reader) else {
            strayCount += 1
            return
        }
        job.withConverted { body in
            guard rules.moves.hasMovedOn(job) else {
                return use(numbered(body, like: old), job.form == .ready ? old.sequence : nil)
            }
            // Only a job's first form has the ID that makes a repeated publish a duplicate.
            let digest = body.id == nil ? nil : rules.ids.digest(of: body, rules.digester)
            digest?.withRemnant { use(numbered($0, like: old), nil) }
        }
    }

    private mutating func numbered(_ body: MessageBody, like old: Message) -> Message {
        lastTime = max(old.time, lastTime.next)
        // A queue reads a job's attempts from the timestamp of its remnant. These are not known.
        if body.isRemnant { lastTime = JobSummary().timestamp(from: lastTime) }
        lastLamport = max(old.lamport, lastLamport &+ 1)
        defer { nextSequence = nextSequence.next }
        return Message(
            sequence: nextSequence,
            time: lastTime,
            lamport: lastLamport,
            length: body.encodedLength,
            body: body
        )
    }
}
