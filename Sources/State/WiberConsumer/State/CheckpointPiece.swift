public import WiberBase

/// One piece of ``ConsumerState/checkpoint`` from a source that is not trusted, such as a backup.
///
/// Checking a piece needs no memory for its open messages, which may be many more than its bytes.
public struct CheckpointPiece: Sendable {
    /// The settings of the consumers that the piece defines.
    public private(set) var configurations: [ConsumerConfiguration] = []
    /// The approximate memory that the piece's unfinished and exhausted messages need, in bytes.
    public private(set) var memoryBytes = 0

    /// IDs are below this limit, so that a leader can count on from the highest one.
    private static let idMax = UInt64.max / 2

    /// Sequences and counters are below this limit, so that a leader can count on and log them.
    private static let numberEnd: UInt64 = 3 << 61

    private let nextSequence: Sequence
    /// The consumer of the previous record.
    private var id: UInt64?
    /// The sequences after that consumer's last open or waiting, and last exhausted message.
    private var ends = (open: Sequence.zero, exhausted: Sequence.zero)

    /// Checks the records of a topic whose next message gets `nextSequence`.
    ///
    /// - Throws: ``CodecError`` if a checkpoint of such a topic cannot contain them.
    public init(_ records: UnsafeRawBufferPointer, nextSequence: Sequence) throws(CodecError) {
        self.nextSequence = nextSequence
        var reader = ByteReader(records)
        while reader.remaining > 0 {
            switch try ConsumerRecord.decode(&reader) {
            case .define(let definition): try add(definition)
            case .position(let key, let position, let awaitsChunk):
                try Self.check(position.next.rawValue, position.lastTime.rawValue)
                if awaitsChunk { throw .invalid(field: "position", value: key) }
            case .delete(let id), .outcomes(let id, _), .clear(let id), .undone(let id, _):
                throw .invalid(field: "record", value: id)
            case .errorText(let id, _, let entry):
                guard id == self.id ?? id else { throw .invalid(field: "error", value: id) }
                memoryBytes += entry?.memoryBytes ?? 0
            case .deadLetterCounts(let id, let counts):
                guard id == self.id ?? id else { throw .invalid(field: "counts", value: id) }
                try Self.check(counts.copied, counts.lost)
            case .keys(let id, let entries):
                guard id == self.id ?? id else { throw .invalid(field: "keys", value: id) }
                memoryBytes += entries.reduce(0) { $0 + $1.memoryBytes }
            case .activity(let id, _):
                guard id == self.id ?? id else { throw .invalid(field: "counts", value: id) }
            case .progress(let id, let marks, let runs):
                // A piece may continue the last consumer of the previous piece.
                guard id == self.id ?? id, marks.cursor > .zero else {
                    throw .invalid(field: "progress", value: id)
                }
                try Self.check(marks.cursor.rawValue, marks.delivered.stream.rawValue)
                try Self.check(marks.delivered.consumer, marks.ackFloor.consumer)
                self.id = id
                for run in runs { try add(run, before: min(marks.cursor, nextSequence)) }
            }
        }
    }

    private static func check(_ numbers: UInt64...) throws(CodecError) {
        if let number = numbers.first(where: { $0 >= numberEnd }) {
            throw .invalid(field: "number", value: number)
        }
    }

    private mutating func add(_ definition: ConsumerDefinition) throws(CodecError) {
        try Self.check(definition.start.rawValue, definition.firstStart.rawValue)
        let settings = definition.configuration
        guard id.map({ $0 < definition.id }) ?? true, Self.idMax > definition.id,
            definition.start > .zero, !settings.name.isEmpty
        else { throw .invalid(field: "consumer", value: definition.id) }
        let numbers =
            settings.backoff + [
                settings.ackWait, settings.deliveriesMax, settings.ackPendingMax,
                settings.pull.waitingMax, settings.pull.batchMax, settings.pull.expiryMax,
                settings.pull.bytesMax, settings.push.heartbeat, settings.inactiveThreshold,
            ]
        if let number = numbers.first(where: { $0 > UInt64(Int64.max) }) {
            throw .invalid(field: "consumer setting", value: number)
        }
        configurations.append(settings)
        (id, ends) = (definition.id, (.zero, .zero))
    }

    private mutating func add(_ run: ProgressRun, before limit: Sequence) throws(CodecError) {
        try Self.check(run.firstDelivery)
        let columnBytes: Int =
            (run.firstDeliveredAt == .zero ? 0 : FirstDeliveries.entryBytes)
            + (run.attemptsMax == 0 ? 0 : AttemptLimits.entryBytes)
        if run.kind == .retrying {
            guard run.end <= limit else { throw .invalid(field: "run", value: run.first.rawValue) }
            memoryBytes += MemoryLayout<WaitingRetry>.stride + RetryTable.keyBytes + columnBytes
            return
        }
        let isExhausted = run.kind == .exhausted
        guard run.kind != .done, run.kind != .removed, run.end <= limit,
            run.first >= (isExhausted ? ends.exhausted : ends.open)
        else { throw .invalid(field: "run", value: run.first.rawValue) }
        if isExhausted {
            ends.exhausted = run.end
            memoryBytes += Int(run.length) / 4
        } else if run.kind == .waiting {
            ends.open = run.end
            memoryBytes += 16 + Int(run.length) / 4
        } else {
            ends.open = run.end
            let each =
                MemoryLayout<OpenMessage>.stride + (run.cause?.memoryBytes ?? 0)
                + (run.recipient == nil ? 0 : 48) + columnBytes
            memoryBytes += Int(run.length) * each
        }
    }
}
