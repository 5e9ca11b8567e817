public import WiberBase

/// The positions of a consumer, which every progress record states in full.
struct ProgressMarks: Equatable, Sendable {
    /// Every matching message before this sequence is open, waiting, exhausted or done.
    var cursor: Sequence
    /// No message between the cursor and this sequence matches the filters.
    ///
    /// It spares a new leader from reading those messages again.
    var scanFrom = Sequence.zero
    /// The last delivery attempt, and the highest sequence that was delivered.
    var delivered: ConsumerPosition
    var ackFloor: ConsumerPosition
    /// The lowest timestamp of a delivered message.
    ///
    /// An acknowledgement with a lower one belongs to an earlier topic or consumer of this name.
    var oldestTime = Timestamp(.max)
    /// The watermark of event-time order.
    var watermark = Timestamp.zero
    /// The consumer sequence from which the open deliveries are probably acknowledged before the
    /// next record; 0 if there are none (docs/design/consumers.md#deadlines-and-reservations).
    var recentFrom: UInt64 = 0

    init(start: Sequence) {
        cursor = start
        delivered = ConsumerPosition(stream: start.previous)
        ackFloor = delivered
    }

    /// The last delivery, whose stream sequence includes skipped messages as in nats-server.
    var heartbeatPosition: ConsumerPosition {
        ConsumerPosition(
            consumer: delivered.consumer,
            stream: max(delivered.stream, cursor.previous)
        )
    }
}

/// The times at which a consumer last delivered a message, and last got an acknowledgement.
struct ConsumerActivity: Equatable, Sendable {
    var lastDelivery: Timestamp?
    var lastAck: Timestamp?

    /// The times rounded down, so that a busy consumer logs them only once a second.
    var inWholeSeconds: ConsumerActivity {
        func rounded(_ time: Timestamp) -> Timestamp? {
            let nanoseconds = time.rawValue - time.rawValue % 1_000_000_000
            return nanoseconds > 0 ? Timestamp(nanoseconds) : nil
        }
        return Self(lastDelivery: lastDelivery.flatMap(rounded), lastAck: lastAck.flatMap(rounded))
    }
}

/// A statement about the consecutive sequences `first..<end`.
struct ProgressRun: Equatable, Sendable {
    enum Kind: UInt8, Sendable {
        /// The messages are not open, waiting or exhausted.
        case done = 0
        /// The messages have used up their deliveries.
        case exhausted = 1
        case open = 2
        /// The messages are open, and late for event-time order.
        case late = 3
        /// The messages are open, and wait for their copies in the dead-letter topic.
        case dead = 4
        /// The messages in the ``ProgressRun/mask`` wait for their turn.
        case waiting = 5
        /// The messages in the ``ProgressRun/mask`` no longer wait.
        case removed = 6
        /// One message waits for a retry, and is not open.
        case retrying = 7
        /// The messages are open, and get no further delivery.
        case canceling = 9

        var hasMask: Bool { self == .waiting || self == .removed }
    }

    /// The maximum number of messages in a run that is not ``Kind/done``, and has no mask.
    static let lengthMax: UInt64 = 4_096
    /// The maximum number of sequences in a run that has a mask.
    static let maskedLengthMax = UInt64(UInt16.max)

    var kind: Kind
    var first: Sequence
    var end: Sequence
    /// The first message's ``OpenMessage/firstDelivery``; each later one is one more, unless it is 0.
    var firstDelivery: UInt64 = 0
    var deliveries: UInt32 = 0
    var wait = RetryTimer.Wait.ack
    var dueAt = Timestamp.zero
    /// The cause of a run that is ``Kind/dead``.
    var cause: DeathCause?
    /// The sequences that the run is about, as the same bits in each of its words.
    var mask = UInt64.max
    /// The error of the last failed attempt.
    var error = ErrorID.absent
    /// The key and the priority of a run that is ``Kind/retrying``.
    var keyHash = 0
    var priority = MessagePriority.normal
    /// Whether the message of such a run was late for event-time order.
    var wasLate = false
    /// The jobs' entry in ``AttemptLimits``.
    var attemptsMax: UInt16 = 0
    var terms = JobTerms()
    /// The recipient of the first job; each later one has the next number.
    var recipient: Recipient?
    /// The jobs' time in ``FirstDeliveries``.
    var firstDeliveredAt = Timestamp.zero

    init(_ kind: Kind, first: Sequence, end: Sequence) {
        self.kind = kind
        self.first = first
        self.end = end
    }

    init(_ message: OpenMessage, in open: borrowing OpenMessages) {
        self.init(
            message.mark == .canceling ? .canceling : message.isLate ? .late : .open,
            first: message.sequence,
            end: message.sequence.next
        )
        firstDelivery = message.firstDelivery
        deliveries = message.deliveries
        (wait, dueAt) = (message.wait, message.dueAt)
        error = open.error(of: message.sequence)
        terms = message.terms
        recipient = open.recipient(of: message.sequence)
        firstDeliveredAt = open.firstDeliveries[message.sequence]
        attemptsMax = open.attemptLimits[message.sequence]
        guard message.stage == .dead else { return }
        (kind, cause) = (.dead, open.cause(ofDeath: message.sequence))
        if Mutant.deadLoggedAsDone.isOn { self = Self(.done, first: first, end: end) }
    }

    var length: UInt64 { end.rawValue - first.rawValue }

    /// An upper estimate of the run's size in a record, in bytes.
    var encodedBytes: Int {
        (error == .absent ? 32 : 40) + (cause?.textLength ?? 0) + (hasTerms ? 9 : 0)
            + (recipient == nil ? 0 : 24) + (firstDeliveredAt == .zero ? 0 : 8)
            + (attemptsMax == 0 ? 0 : 2)
    }

    var hasTerms: Bool {
        terms != JobTerms() || recipient != nil || firstDeliveredAt > .zero || attemptsMax > 0
    }

    /// Extends the run by the one that follows it, if the two make the same statement.
    mutating func merge(_ next: ProgressRun) -> Bool {
        guard next.first == end, next.kind == kind, length + next.length <= Self.lengthMax,
            next.deliveries == deliveries, next.wait == wait, next.dueAt == dueAt,
            next.cause == cause, next.error == error, kind != .retrying,
            next.terms == terms, next.recipient == recipient?.advanced(by: length),
            next.firstDeliveredAt == firstDeliveredAt, next.attemptsMax == attemptsMax,
            next.firstDelivery == (firstDelivery == 0 ? 0 : firstDelivery &+ length)
        else { return false }
        end = next.end
        return true
    }
}

extension [ProgressRun] {
    mutating func appendMerging(_ run: ProgressRun) {
        if isEmpty || !self[count - 1].merge(run) { append(run) }
    }
}

/// How far a consumer has come.
///
/// A message before the cursor that is not open, waiting, retrying or exhausted is done.
public struct ConsumerProgress: Sendable {
    var marks: ProgressMarks
    var open = OpenMessages()
    /// The messages that wait for the turn of their key or their priority
    /// (docs/design/consumers.md#keys-and-priorities).
    var waiting = SequenceBitmap()
    /// The messages whose last permitted delivery was not acknowledged.
    var exhausted = SequenceBitmap()
    var retryTable = RetryTable()
    var errors = ErrorTexts()
    /// `nil` unless a leader of this cluster has run the consumer as that of a queue.
    var undone: UndoneJobs?
    /// The keys that are paused, or have their own limits.
    public internal(set) var keyRecords = KeyRecords()
    /// The numbers of dead messages that were copied or lost.
    public internal(set) var deadLetterCounts = DeadLetterCounts()
    /// The outcomes as of the last record; `nil` before the first.
    public internal(set) var outcomeCounts: OutcomeCounts?
    var activity = ConsumerActivity()

    init(start: Sequence) { marks = ProgressMarks(start: start) }

    /// The first sequence that the consumer has not considered.
    public var cursor: Sequence { marks.cursor }
    /// The position up to which all deliveries are done.
    public var ackFloor: ConsumerPosition { marks.ackFloor }
    /// The number of given-up messages that the topic still has, without dead letters.
    public var exhaustedCount: UInt64 { exhausted.count }
    /// The number of messages that are delivered and not acknowledged.
    public var ackPendingCount: Int { open.deliveredCount }

    /// The number of messages that wait for the turn of their key or their priority.
    public var waitingCount: UInt64 { waiting.count }
    /// The approximate memory for them, which is also about the most that the log needs, in bytes.
    public var waitingBytes: Int { waiting.memoryBytes }
    /// The number of messages before the cursor that have not been delivered yet.
    var heldCount: UInt64 { UInt64(open.heldCount) + waiting.count }
    /// The number of open, waiting and retrying messages.
    var unfinishedCount: UInt64 { UInt64(open.count + retryTable.count) + waiting.count }

    /// The first open, waiting or retrying message.
    public var firstUnfinished: Sequence? {
        var first = open.first?.sequence
        if let next = waiting.first { first = min(next, first ?? next) }
        if !retryTable.isEmpty, let next = retryTable.first(from: .zero)?.sequence {
            first = min(next, first ?? next)
        }
        return first
    }

    /// Returns the first unfinished or exhausted message from `start` on.
    func firstNotDone(from start: Sequence) -> Sequence? {
        var first = open.position(from: start).map { open[$0].sequence }
        if !retryTable.isEmpty, let next = retryTable.first(from: start)?.sequence {
            first = min(next, first ?? next)
        }
        if !exhausted.isEmpty, let next = exhausted.first(from: start) {
            first = min(next, first ?? next)
        }
        if !waiting.isEmpty, let next = waiting.first(from: start) {
            first = min(next, first ?? next)
        }
        return first
    }

    /// Returns the bits of the unfinished and exhausted messages in a word.
    func bitsNotDone(inWord word: UInt64) -> UInt64 {
        var bits = exhausted.bits(inWord: word) | waiting.bits(inWord: word)
        var next = open.position(from: Sequence(word: word))
        while let position = next, open[position].sequence.word == word {
            bits |= open[position].sequence.bit
            next = open.position(after: position)
        }
        retryTable.visit(from: Sequence(word: word)) { retry in
            if retry.sequence.word == word { bits |= retry.sequence.bit }
            return retry.sequence.word == word
        }
        return bits
    }

    /// The number of messages that wait for their copy in the dead-letter topic.
    public var deadCount: Int { open.deadCount }
    /// The messages that wait for their copy, in order.
    public var deadSequences: [Sequence] { open.deadSequences }
    /// An upper estimate of the space that the causes of dead messages take in the log, in bytes.
    public var deathBytes: Int { open.deathBytes }

    /// Returns the facts about a dead message, or `nil` if the message is not dead.
    public func deadLetter(_ sequence: Sequence) -> DeadLetter? {
        guard let cause = open.cause(ofDeath: sequence), let position = open.position(of: sequence)
        else { return nil }
        let job = open[position]
        var letter = DeadLetter(cause: cause, deliveries: UInt64(job.deliveries))
        if undone != nil { letter.receipt = job.receipt }
        return letter
    }

    /// Whether a message will never be delivered again.
    public func isFinished(_ sequence: Sequence) -> Bool {
        sequence < marks.cursor && open.position(of: sequence) == nil && !waiting.contains(sequence)
            && retryTable[sequence] == nil
    }

    /// Whether a message is finished, and not only because it has used up its deliveries.
    public func isSettled(_ sequence: Sequence) -> Bool {
        isFinished(sequence) && !exhausted.contains(sequence)
    }

    /// Returns how often a message was delivered, or zero if it is finished.
    public func deliveries(of sequence: Sequence) -> UInt64 {
        UInt64(unfinished(sequence)?.deliveries ?? 0)
    }

    /// Whether a message has been reserved or delivered, and is not finished.
    public func isOpen(_ sequence: Sequence) -> Bool { open.position(of: sequence) != nil }

    /// Forgets what happened to the messages from `start` on, which are then delivered again.
    mutating func rewind(to start: Sequence) {
        if start < marks.scanFrom { marks.scanFrom = .zero }
        guard start < marks.cursor else { return }
        undone = nil
        open.remove(from: start, to: Sequence(.max)) { _ in }
        exhausted.remove(from: start, to: Sequence(.max))
        waiting.remove(from: start, to: Sequence(.max))
        retryTable.remove(from: start, to: Sequence(.max))
        (marks.cursor, marks.scanFrom, marks.watermark) = (start, .zero, .zero)
        marks.delivered.stream = min(marks.delivered.stream, start.previous)
        marks.ackFloor.stream = min(marks.ackFloor.stream, start.previous)
    }

    /// Whether a message has used up its deliveries without an acknowledgement.
    public func isExhausted(_ sequence: Sequence) -> Bool { exhausted.contains(sequence) }

    /// Applies a run of a consumer that may deliver `inEventTimeOrder`.
    mutating func apply(_ run: ProgressRun, inEventTimeOrder: Bool) {
        if !waiting.isEmpty, !run.kind.hasMask { waiting.remove(from: run.first, to: run.end) }
        if !retryTable.isEmpty { removeRetries(replacedBy: run) }
        // An open run without a delivery is a reservation that a consumer without keys has
        // released. Backups of commit c7260db3 also state waiting messages in this form.
        let isUndelivered = run.kind == .open && run.deliveries == 0 && run.wait == .ack
        switch isUndelivered && !inEventTimeOrder ? .waiting : run.kind {
        case .waiting:
            var start = run.first
            while let position = open.position(from: start), open[position].sequence < run.end {
                let sequence = open[position].sequence
                if run.mask & sequence.bit != 0 { open.remove(at: position) }
                start = sequence.next
            }
            _ = exhausted.remove(from: run.first, to: run.end) { _ in run.mask }
            run.forEachWord { waiting.insert($1, inWord: $0) }
        case .removed: _ = waiting.remove(from: run.first, to: run.end) { _ in run.mask }
        case .done:
            open.remove(from: run.first, to: run.end) { _ in }
            exhausted.remove(from: run.first, to: run.end)
        case .exhausted:
            open.remove(from: run.first, to: run.end) { _ in }
            for value in run.first.rawValue..<run.end.rawValue { exhausted.insert(Sequence(value)) }
        case .retrying:
            open.remove(from: run.first, to: run.end) { _ in }
            exhausted.remove(from: run.first, to: run.end)
            retryTable.insert(WaitingRetry(run))
            retryTable.firstDeliveries[run.first] = run.firstDeliveredAt
            retryTable.attemptLimits[run.first] = run.attemptsMax
        case .open, .late, .dead, .canceling:
            exhausted.remove(from: run.first, to: run.end)
            for offset in 0..<run.length {
                var message = OpenMessage(sequence: Sequence(run.first.rawValue + offset))
                message.firstDelivery = run.firstDelivery == 0 ? 0 : run.firstDelivery &+ offset
                message.deliveries = run.deliveries
                (message.wait, message.dueAt) = (run.wait, run.dueAt)
                message.mark =
                    run.kind == .canceling ? .canceling : run.kind == .late ? .late : .plain
                message.terms = run.terms
                open.insert(message)
                open.setRecipient(run.recipient?.advanced(by: offset), of: message.sequence)
                open.firstDeliveries[message.sequence] = run.firstDeliveredAt
                open.attemptLimits[message.sequence] = run.attemptsMax
                open.setError(run.error, of: message.sequence)
                if let cause = run.cause, let position = open.position(of: message.sequence) {
                    open.markDead(at: position, cause)
                }
            }
        }
    }

    private mutating func removeRetries(replacedBy run: ProgressRun) {
        guard run.kind != .retrying, run.kind != .removed else { return }
        guard run.mask != .max else { return retryTable.remove(from: run.first, to: run.end) }
        var start = run.first
        while let sequence = retryTable.first(from: start)?.sequence, sequence < run.end {
            start = sequence.next
            if run.mask & sequence.bit != 0 { retryTable.remove(from: sequence, to: start) }
        }
    }

    /// The runs that describe all open, waiting and exhausted messages.
    var allRuns: [ProgressRun] {
        var runs: [ProgressRun] = []
        open.visitAll { runs.appendMerging(ProgressRun($0, in: open)) }
        runs = addingWaiting(to: runs, from: .zero)
        exhausted.forEachRun { first, end in
            for start in stride(
                from: first.rawValue,
                to: end.rawValue,
                by: Int(ProgressRun.lengthMax)
            ) {
                let stop = min(end, Sequence(start + ProgressRun.lengthMax))
                runs.append(ProgressRun(.exhausted, first: Sequence(start), end: stop))
            }
        }
        return runs
    }
}
