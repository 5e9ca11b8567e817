public import WiberBase

/// A consumer's progress in the terms that nats-server has too, for moving it between servers.
///
/// A matching message up to ``delivered`` is done, unless it is pending or exhausted.
public struct PortableProgress: Equatable, Sendable {
    /// A message that was delivered and is not acknowledged.
    public struct Pending: Equatable, Sendable {
        /// The message's sequence.
        public var sequence: Sequence
        /// The consumer sequence of the first delivery.
        public var firstDelivery: UInt64
        /// The number of deliveries.
        public var deliveries: UInt64
        /// The start of the ack wait, which a delayed nak can put into the future.
        public var since: Timestamp

        /// Creates an entry from its fields.
        public init(sequence: Sequence, firstDelivery: UInt64, deliveries: UInt64, since: Timestamp)
        {
            self.sequence = sequence
            self.firstDelivery = firstDelivery
            self.deliveries = deliveries
            self.since = since
        }
    }

    /// The highest number that a position may have, which leaves space for arithmetic.
    public static let numberMax = UInt64.max / 4 - 1

    /// The last delivery, and the last sequence that the consumer has considered.
    public var delivered = ConsumerPosition()
    /// The position up to which all deliveries are done.
    public var ackFloor = ConsumerPosition()
    /// The messages that wait for an acknowledgement.
    public var pending: [Pending] = []
    /// The messages that have used up their deliveries.
    public var exhausted: [Sequence] = []

    /// Creates the progress of a consumer that starts at the first message.
    public init() {}
}

extension ConsumerProgress {
    /// Whether there is state that a ``PortableProgress`` lacks, so that Wiber's records must follow.
    public var needsOwnRecords: Bool {
        !waiting.isEmpty || retryBytes > 0 || !keyRecords.isEmpty || hasCanceling
            || !open.attemptLimits.isEmpty
    }
}

extension StoredConsumer {
    /// Creates a consumer that continues where it was on another server.
    ///
    /// `progress` need not be consistent or sorted. Numbers are clamped, and messages after the
    /// delivered position are ignored. Before `latestBefore`, the consumer gets only the last message
    /// of each subject.
    public init(
        id: UInt64,
        configuration: ConsumerConfiguration,
        created: Timestamp,
        continuing progress: PortableProgress,
        latestBefore: Sequence = .zero,
        now: Timestamp
    ) {
        let most = PortableProgress.numberMax
        var delivered = progress.delivered
        delivered.consumer = min(delivered.consumer, most)
        delivered.stream = min(delivered.stream, Sequence(most))
        let chosen = Sequence(max(1, min(configuration.startSequence, most)))
        if delivered.consumer == 0 { delivered.stream = max(delivered.stream, chosen.previous) }
        func isDelivered(_ sequence: Sequence) -> Bool {
            sequence > .zero && sequence <= delivered.stream && configuration.ackPolicy != .none
        }
        let pending = progress.pending.filter { isDelivered($0.sequence) }
            .sorted { $0.sequence < $1.sequence }
        let exhausted = progress.exhausted.filter(isDelivered).sorted()
        var floor = progress.ackFloor
        floor.consumer = min(floor.consumer, delivered.consumer)
        floor.stream = min(floor.stream, pending.first?.sequence.previous ?? delivered.stream)
        if delivered.consumer == 0, pending.isEmpty { floor.stream = delivered.stream }
        let start = min(floor.stream.next, exhausted.first ?? Sequence(.max))
        var definition = ConsumerDefinition(
            id: id,
            configuration: configuration,
            created: created,
            start: start
        )
        (definition.firstStart, definition.latestBefore) = (min(start, chosen), latestBefore)
        self.init(definition)
        self.progress.marks.cursor = delivered.stream.next
        (self.progress.marks.delivered, self.progress.marks.ackFloor) = (delivered, floor)
        // A worker may still acknowledge a delivery of the other server.
        if delivered.consumer > 0 { self.progress.marks.oldestTime = .zero }
        for entry in pending {
            self.progress.open.insert(OpenMessage(entry, of: configuration, now: now))
        }
        for sequence in exhausted where self.progress.open.position(of: sequence) == nil {
            self.progress.exhausted.insert(sequence)
        }
    }

    /// Encodes the consumer for another cluster.
    ///
    /// It goes back to the first unfinished message that does not fit into `runBytesMax` bytes. If
    /// that one waits for its turn, any number of later ones may be finished, and `losesTurns` is set.
    public func portableRecords(runBytesMax: Int) -> (records: [UInt8], losesTurns: Bool) {
        let slice = slice(from: .zero, bytesMax: runBytesMax)
        return (slice.consumer.records, slice.excess?.kind == .waiting)
    }

    /// Replaces the progress with that in ``portableRecords(runBytesMax:)``, which are not trusted.
    ///
    /// - Returns: The memory for it in bytes, or `nil` if that exceeds `memoryMax` or it is invalid.
    public mutating func adoptProgress(from records: [UInt8], memoryMax: Int) -> Int? {
        var state = ConsumerState()
        let end = Sequence(PortableProgress.numberMax)
        let piece = records.withUnsafeBytes { try? CheckpointPiece($0, nextSequence: end) }
        guard let piece, piece.configurations.count == 1, piece.memoryBytes <= memoryMax,
            records.withUnsafeBytes({ try? state.apply($0) }) != nil, let other = state.all.first
        else { return nil }
        progress = other.progress
        return piece.memoryBytes
    }

    /// Returns the progress for another server, whose oldest message has the sequence `first`.
    ///
    /// The delivered position goes back to before the first message that is held for its turn, or
    /// that exceeds `pendingMax`. The later messages are then delivered again. Exhausted messages
    /// beyond `exhaustedMax` count as done.
    public func portableProgress(
        from first: Sequence,
        pendingMax: Int,
        exhaustedMax: Int
    ) -> PortableProgress {
        var (result, end) = (PortableProgress(), max(progress.marks.cursor, first))
        end = progress.waiting.first(from: first) ?? end
        var unfinished = progress.retries(from: first, limit: min(pendingMax, .max - 1) + 1).map {
            OpenMessage($0)
        }
        progress.open.visitAll(from: first) { unfinished.append($0) }
        for open in unfinished.sorted(by: { $0.sequence < $1.sequence }) where open.sequence < end {
            guard open.deliveries > 0, result.pending.count < pendingMax else {
                end = open.sequence
                break
            }
            let wait = definition.configuration.ackWait(afterDelivery: UInt64(open.deliveries))
            result.pending.append(
                PortableProgress.Pending(
                    sequence: open.sequence,
                    firstDelivery: open.firstDelivery > 0
                        ? open.firstDelivery : progress.ackFloor.consumer &+ 1,
                    deliveries: UInt64(open.deliveries),
                    since: Timestamp(open.dueAt.rawValue - min(open.dueAt.rawValue, wait))
                )
            )
        }
        while result.exhausted.count < exhaustedMax,
            let next = progress.exhausted.first(from: result.exhausted.last?.next ?? first),
            next < end
        {
            result.exhausted.append(next)
        }
        let marks = progress.marks
        result.delivered = ConsumerPosition(
            consumer: marks.delivered.consumer,
            stream: end.previous
        )
        let floorMax = (result.pending.first?.sequence ?? end).previous
        result.ackFloor = ConsumerPosition(
            consumer: min(marks.ackFloor.consumer, marks.delivered.consumer),
            stream: min(max(marks.ackFloor.stream, first.previous), floorMax)
        )
        return result
    }
}

extension OpenMessage {
    fileprivate init(
        _ entry: PortableProgress.Pending,
        of configuration: ConsumerConfiguration,
        now: Timestamp
    ) {
        self.init(sequence: entry.sequence)
        firstDelivery = min(entry.firstDelivery, PortableProgress.numberMax)
        deliveries = UInt32(clamping: max(1, entry.deliveries))
        let span = configuration.ackWait(afterDelivery: UInt64(deliveries))
        let most = UInt64.max / 4
        dueAt = Timestamp(min(entry.since.rawValue, most) + min(span, most))
        if entry.since > now { wait = .delay }
    }
}
