public import WiberBase

/// One change to the consumers of a topic.
///
/// Applying a record that restates the present state changes nothing. Integers are little-endian.
///
///     record    fields
///     define    1, id u64, created u64, start u64, firstStart u64, latestBefore u64,
///               settings as a blob
///               5, the same for a consumer that serves leaf nodes
///     delete    2, id u64
///     progress  3, id u64, the eight numbers of `ProgressMarks` as u64, count u32, runs
///               4, the same with `recentFrom` u64 before the count
///     counts    8, id u64, copied dead letters u64, lost dead letters u64
///     activity  9, id u64, last delivery u64, last acknowledgement u64, each 0 if there is none
///     outcomes  10, id u64, the seven numbers of `OutcomeCounts` as u64, isCurrent u8
///     errorText 11, id u64, error u64, since u64, the text as a blob, empty to drop it
///     clear     12, id u64
///     keys      15, id u64, count u8, each with length u8, key and `KeyLimits`
///     position  16, key u64, origin u64, next u64, lastTime u64, awaitsChunk u8
///     undone    17, id u64, floor u64, then the added and the removed sequences, each
///               list as a count u16 and u64s
///
///     run       kind u8, first u64, then for `done`: end u64
///                                   for `exhausted`: length u16
///                                   for `waiting` and `removed`: length u16, mask u64
///                                   for `retrying`: deliveries u32, dueAt u64, keyHash u64,
///                                                   priority u8, plus 128 if late
///                                   otherwise: length u16, deliveries u32, firstDelivery u64,
///                                              dueAt u64
///               and then for `dead`: 0 if exhausted, or 1 and the client's text as a blob,
///                                    or 2 and the last error as a blob
///
/// Bits 4 and 5 of a run's kind are its ``RetryTimer/Wait``. With bit 7, an error u64 follows the
/// kind. With bit 6, the ``JobTerms`` come next, and then a byte of flags. With 1, a ``Recipient``
/// follows as three u64. With 2, the time of the first delivery follows as a u64. With 4, from
/// feature level 2 on, the job's own limit of attempts follows as a u16.
enum ConsumerRecord: Equatable {
    /// Creates or updates the consumer with this ID, and replaces any other of the same name.
    case define(ConsumerDefinition)
    case delete(id: UInt64)
    /// Moves a consumer on. It is skipped if the ID is unknown.
    case progress(id: UInt64, ProgressMarks, [ProgressRun])
    /// States a consumer's counts of dead letters. It is skipped if the ID is unknown.
    case deadLetterCounts(id: UInt64, DeadLetterCounts)
    /// States when a consumer was last active. It is skipped if the ID is unknown.
    case activity(id: UInt64, ConsumerActivity)
    /// States how a consumer's messages have ended. It is skipped if the ID is unknown.
    case outcomes(id: UInt64, OutcomeCounts)
    /// Stores or drops the text of an error. It is skipped if the ID is unknown.
    case errorText(id: UInt64, ErrorID, ErrorTexts.Entry?)
    /// Resets all progress except for the marks and the states of messages, on a standby.
    case clear(id: UInt64)
    /// States the pauses and limits of some keys. It is skipped if the ID is unknown.
    case keys(id: UInt64, [KeyRecords.Entry])
    /// Moves a mirror or a source on; see ``CopyPositions``.
    case position(key: UInt64, CopyPosition, awaitsChunk: Bool)
    /// Changes the ``UndoneJobs`` of a queue. It is skipped if the ID is unknown.
    case undone(id: UInt64, UndoneJobs.Change)

    /// The maximum number of runs in one record.
    static let runsMax = 4_096
    /// Sequences are below this limit, so that sums of them cannot overflow.
    private static let sequenceMax = UInt64.max / 2

    func encode(into bytes: inout [UInt8]) {
        switch self {
        case .define(let definition):
            bytes.append(definition.servesLeaves ? 5 : 1)
            bytes.appendInteger(definition.id)
            bytes.appendInteger(definition.created.rawValue)
            bytes.appendInteger(definition.start.rawValue)
            bytes.appendInteger(definition.firstStart.rawValue)
            bytes.appendInteger(definition.latestBefore.rawValue)
            bytes.appendBlob(definition.configuration.encoded)
        case .position(let key, let position, let awaitsChunk):
            bytes.append(16)
            bytes.appendInteger(key)
            bytes.appendInteger(position.origin.rawValue)
            bytes.appendInteger(position.next.rawValue)
            bytes.appendInteger(position.lastTime.rawValue)
            bytes.append(awaitsChunk ? 1 : 0)
        case .errorText(let id, let error, let entry):
            bytes.append(11)
            for number in [id, error.rawValue, entry?.since.rawValue ?? 0] {
                bytes.appendInteger(number)
            }
            bytes.appendBlob(Array((entry?.text ?? "").utf8))
        case .clear(let id):
            bytes.append(12)
            bytes.appendInteger(id)
        case .keys(let id, let entries):
            bytes.append(15)
            bytes.appendInteger(id)
            KeyRecords.encode(entries, into: &bytes)
        case .undone(let id, let change):
            bytes.append(17)
            bytes.appendInteger(id)
            change.encode(into: &bytes)
        case .delete(let id):
            bytes.append(2)
            bytes.appendInteger(id)
        case .progress(let id, let marks, let runs):
            bytes.append(marks.recentFrom == 0 ? 3 : 4)
            for number in [
                id, marks.cursor.rawValue, marks.scanFrom.rawValue, marks.delivered.consumer,
                marks.delivered.stream.rawValue, marks.ackFloor.consumer,
                marks.ackFloor.stream.rawValue, marks.oldestTime.rawValue, marks.watermark.rawValue,
            ] {
                bytes.appendInteger(number)
            }
            if marks.recentFrom > 0 { bytes.appendInteger(marks.recentFrom) }
            bytes.appendInteger(UInt32(runs.count))
            for run in runs { Self.encode(run, into: &bytes) }
        case .deadLetterCounts(let id, let counts):
            bytes.append(8)
            for number in [id, counts.copied, counts.lost] { bytes.appendInteger(number) }
        case .outcomes(let id, let counts):
            bytes.append(10)
            bytes.appendInteger(id)
            counts.encode(into: &bytes)
        case .activity(let id, let activity):
            bytes.append(9)
            bytes.appendInteger(id)
            bytes.appendInteger(activity.lastDelivery?.rawValue ?? 0)
            bytes.appendInteger(activity.lastAck?.rawValue ?? 0)
        }
    }

    private static func encode(_ run: ProgressRun, into bytes: inout [UInt8]) {
        let flag: UInt8 = (run.error == .absent ? 0 : 0x80) | (run.hasTerms ? 0x40 : 0)
        bytes.append(run.kind.rawValue | run.wait.rawValue << 4 | flag)
        if run.error != .absent { bytes.appendInteger(run.error.rawValue) }
        if run.hasTerms { run.encodeTerms(into: &bytes) }
        bytes.appendInteger(run.first.rawValue)
        guard run.kind != .done else { return bytes.appendInteger(run.end.rawValue) }
        guard run.kind != .retrying else {
            bytes.appendInteger(run.deliveries)
            bytes.appendInteger(run.dueAt.rawValue)
            bytes.appendInteger(UInt64(truncatingIfNeeded: run.keyHash))
            return bytes.append(run.priority.rawValue | (run.wasLate ? 0x80 : 0))
        }
        bytes.appendInteger(UInt16(run.length))
        guard run.kind != .exhausted else { return }
        guard !run.kind.hasMask else { return bytes.appendInteger(run.mask) }
        bytes.appendInteger(run.deliveries)
        bytes.appendInteger(run.firstDelivery)
        bytes.appendInteger(run.dueAt.rawValue)
        guard run.kind == .dead else { return }
        let cause = run.cause ?? .exhausted
        switch cause {
        case .exhausted: return bytes.append(0)
        case .terminated: bytes.append(1)
        case .failed: bytes.append(2)
        case .expired: bytes.append(3)
        }
        bytes.appendBlob(Array(cause.text.utf8))
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> ConsumerRecord {
        let tag = try reader.integer(UInt8.self)
        let id = try reader.integer(UInt64.self)
        switch tag {
        case 1, 5:
            let created = try reader.identifier(Timestamp.self)
            let (start, firstStart) = (try sequence(&reader), try sequence(&reader))
            let latestBefore = try sequence(&reader)
            let settings = try reader.slice(Int(try reader.integer(UInt32.self)))
            var definition = ConsumerDefinition(
                id: id,
                configuration: try ConsumerConfiguration(encoded: settings),
                created: created,
                start: start
            )
            (definition.firstStart, definition.latestBefore) = (firstStart, latestBefore)
            definition.servesLeaves = tag == 5
            return .define(definition)
        case 2: return .delete(id: id)
        case 3, 4:
            var marks = ProgressMarks(start: try sequence(&reader))
            marks.scanFrom = try sequence(&reader)
            marks.delivered = try position(&reader)
            marks.ackFloor = try position(&reader)
            marks.oldestTime = try reader.identifier()
            marks.watermark = try reader.identifier()
            if tag == 4 { marks.recentFrom = try reader.integer() }
            let count = try reader.integer(UInt32.self)
            guard count <= runsMax else { throw .invalid(field: "runs", value: UInt64(count)) }
            var runs: [ProgressRun] = []
            runs.reserveCapacity(Int(count))
            for _ in 0..<count { runs.append(try run(&reader)) }
            return .progress(id: id, marks, runs)
        case 8:
            var counts = DeadLetterCounts()
            (counts.copied, counts.lost) = (try reader.integer(), try reader.integer())
            return .deadLetterCounts(id: id, counts)
        case 9:
            let times: [Timestamp] = [try reader.identifier(), try reader.identifier()]
            let known = times.map { $0 == .zero ? nil : $0 }
            return .activity(id: id, ConsumerActivity(lastDelivery: known[0], lastAck: known[1]))
        case 10: return .outcomes(id: id, try OutcomeCounts.decode(&reader))
        case 11: return .errorText(id: id, try errorID(&reader), try errorEntry(&reader))
        case 12: return .clear(id: id)
        case 15: return .keys(id: id, try KeyRecords.decode(&reader))
        case 16:
            let position = CopyPosition(
                origin: try reader.identifier(),
                next: try sequence(&reader),
                lastTime: try reader.identifier()
            )
            return .position(key: id, position, awaitsChunk: try reader.integer(UInt8.self) != 0)
        case 17: return .undone(id: id, try UndoneJobs.Change(from: &reader))
        default: throw .invalid(field: "record", value: UInt64(tag))
        }
    }

    private static func run(_ reader: inout ByteReader) throws(CodecError) -> ProgressRun {
        let number = try reader.integer(UInt8.self)
        guard let kind = ProgressRun.Kind(rawValue: number & 15),
            let wait = RetryTimer.Wait(rawValue: number >> 4 & 3)
        else { throw .invalid(field: "run", value: UInt64(number)) }
        let error = number & 0x80 == 0 ? .absent : try errorID(&reader)
        let job = number & 0x40 == 0 ? LoggedTerms() : try LoggedTerms(from: &reader)
        let first = try sequence(&reader)
        guard kind != .retrying else { return try retry(of: first, error, job, &reader) }
        let end =
            kind == .done
            ? try sequence(&reader)
            : Sequence(first.rawValue + UInt64(try reader.integer(UInt16.self)))
        var run = ProgressRun(kind, first: first, end: end)
        run.error = error
        guard first < end, kind == .done || kind.hasMask || run.length <= ProgressRun.lengthMax
        else { throw .invalid(field: "run", value: end.rawValue) }
        if kind.hasMask { run.mask = try reader.integer() }
        guard kind != .done, kind != .exhausted, !kind.hasMask else { return run }
        run.deliveries = try reader.integer()
        run.firstDelivery = try reader.integer()
        run.wait = wait
        run.terms = job.terms
        run.recipient = job.recipient
        run.firstDeliveredAt = job.firstDeliveredAt
        run.attemptsMax = job.attemptsMax
        run.dueAt = try reader.identifier()
        guard kind == .dead else { return run }
        run.cause = try cause(&reader)
        guard run.deliveries > 0 || run.cause == .expired("") else {
            throw .invalid(field: "deliveries", value: 0)
        }
        return run
    }

    private static func cause(_ reader: inout ByteReader) throws(CodecError) -> DeathCause {
        let tag = try reader.integer(UInt8.self)
        guard tag != 0 else { return .exhausted }
        let length = Int(try reader.integer(UInt32.self))
        guard tag <= 3, length <= DeathCause.textLengthMax else {
            throw .invalid(field: "cause", value: UInt64(tag))
        }
        let text = String(decoding: try reader.slice(length), as: UTF8.self)
        return tag == 1 ? .terminated(text) : tag == 2 ? .failed(text) : .expired(text)
    }

    private static func retry(
        of sequence: Sequence,
        _ error: ErrorID,
        _ job: LoggedTerms,
        _ reader: inout ByteReader
    ) throws(CodecError) -> ProgressRun {
        var run = ProgressRun(.retrying, first: sequence, end: sequence.next)
        run.error = error
        run.terms = job.terms
        run.firstDeliveredAt = job.firstDeliveredAt
        run.attemptsMax = job.attemptsMax
        run.deliveries = try reader.integer()
        run.dueAt = try reader.identifier()
        run.keyHash = Int(truncatingIfNeeded: try reader.integer(UInt64.self))
        let flags = try reader.integer(UInt8.self)
        run.wasLate = flags & 0x80 != 0
        guard let priority = MessagePriority(rawValue: flags & 0x7f), run.deliveries > 0,
            sequence > .zero
        else { throw .invalid(field: "retry", value: sequence.rawValue) }
        run.priority = priority
        return run
    }

    private static func errorID(_ reader: inout ByteReader) throws(CodecError) -> ErrorID {
        let value = try reader.integer(UInt64.self)
        guard value > 0, value >> 60 == 0 else { throw .invalid(field: "error", value: value) }
        return ErrorID(rawValue: value)
    }

    private static func errorEntry(
        _ reader: inout ByteReader
    ) throws(CodecError) -> ErrorTexts.Entry? {
        let since = try reader.identifier(Timestamp.self)
        let text = String(decoding: try reader.blob(), as: UTF8.self)
        guard text.utf8.count <= DeathCause.textLengthMax else {
            throw .invalid(field: "error", value: UInt64(text.utf8.count))
        }
        return text.isEmpty ? nil : ErrorTexts.Entry(text: text, since: since)
    }

    private static func position(_ reader: inout ByteReader) throws(CodecError) -> ConsumerPosition
    {
        ConsumerPosition(consumer: try reader.integer(), stream: try sequence(&reader))
    }

    static func sequence(_ reader: inout ByteReader) throws(CodecError) -> Sequence {
        let value = try reader.integer(UInt64.self)
        guard value < sequenceMax else { throw .invalid(field: "sequence", value: value) }
        return Sequence(value)
    }
}

/// Collects records, and cuts them into pieces that each fit into a log entry or a frame.
public struct RecordWriter {
    /// The size at which a piece is closed, in bytes; a piece may exceed it by one record.
    private let pieceBytes: Int
    /// The encoded records, which must be applied in order.
    public private(set) var pieces: [[UInt8]] = []
    /// Whether a checkpoint leaves the waiting retries to ``restateRetries(of:id:from:)``.
    public var defersRetries = false
    /// The large tables of the consumers whose changes were written.
    public internal(set) var sharedRetries = SharedRetries()

    /// Creates a writer whose pieces are closed once they have `pieceBytes` bytes.
    public init(pieceBytes: Int = 256 << 10) { self.pieceBytes = pieceBytes }

    /// Records that a consumer no longer exists.
    public mutating func delete(id: UInt64) { append(.delete(id: id)) }

    mutating func append(_ record: ConsumerRecord) {
        if pieces.last.map({ $0.count >= pieceBytes }) ?? true {
            pieces.append([])
            pieces[pieces.count - 1].reserveCapacity(512)
        }
        record.encode(into: &pieces[pieces.count - 1])
    }

    /// Appends a record that the log must not lack if it has the previous one.
    mutating func appendToSamePiece(_ record: ConsumerRecord) {
        record.encode(into: &pieces[pieces.count - 1])
    }

    /// Appends progress in as many records as it needs.
    ///
    /// The log may end after any record. `partial` therefore gives the marks that hold after a run
    /// that is not the last.
    mutating func append(
        id: UInt64,
        _ marks: ProgressMarks,
        _ runs: [ProgressRun],
        partial: (ProgressRun) -> ProgressMarks
    ) {
        var rest = runs[...]
        while case let most = recordLength(of: rest), rest.count > most {
            let part = Array(rest.prefix(most))
            rest.removeFirst(most)
            append(.progress(id: id, partial(part[most - 1]), part))
        }
        append(.progress(id: id, marks, rest.count == runs.count ? runs : Array(rest)))
    }

    /// Returns how many of the first runs fit into one record.
    private func recordLength(of runs: ArraySlice<ProgressRun>) -> Int {
        var (count, bytes) = (0, 0)
        for run in runs.prefix(ConsumerRecord.runsMax) {
            bytes += run.encodedBytes
            guard bytes <= pieceBytes else { break }
            count += 1
        }
        return max(1, count)
    }

    /// States about one piece of a consumer's waiting retries again, and returns where the rest starts.
    ///
    /// - Precondition: The consumer's changes were written.
    public mutating func restateRetries(
        of progress: ConsumerProgress,
        id: UInt64,
        from start: Sequence
    ) -> Sequence? {
        if Mutant.retriesNotCheckpointed.isOn { return nil }
        let runs = progress.retries(from: start, limit: max(1, pieceBytes / 40)).map {
            ProgressRun($0, in: progress.retryTable)
        }
        guard let end = runs.last?.end else { return nil }
        append(id: id, progress.marks, runs) { _ in progress.marks }
        if let counts = progress.outcomeCounts { appendToSamePiece(.outcomes(id: id, counts)) }
        return progress.retryTable.first(from: end)?.sequence
    }

    /// States everything about a consumer again.
    mutating func restate(_ definition: ConsumerDefinition, _ progress: ConsumerProgress) {
        append(.define(definition))
        for record in KeyRecords.records(of: progress.keyRecords.all, id: definition.id) {
            append(record)
        }
        if let undone = progress.undone {
            append(.undone(id: definition.id, .init(floor: undone.floor, added: undone.all)))
        }
        append(id: definition.id, progress.marks, progress.allRuns) { _ in progress.marks }
        if let counts = progress.outcomeCounts {
            appendToSamePiece(.outcomes(id: definition.id, counts))
        }
        for error in progress.errors.ids {
            append(.errorText(id: definition.id, error, progress.errors.entry(error)))
        }
        var next: Sequence? = defersRetries ? nil : .zero
        while let start = next {
            next = restateRetries(of: progress, id: definition.id, from: start)
        }
        if progress.activity != ConsumerActivity() {
            append(.activity(id: definition.id, progress.activity))
        }
        guard progress.deadLetterCounts != DeadLetterCounts() else { return }
        append(.deadLetterCounts(id: definition.id, progress.deadLetterCounts))
    }
}
