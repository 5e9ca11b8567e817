import WiberBase

/// The leader's copy of a consumer's progress, and the changes that are not in the log yet.
struct ProgressTracker {
    private(set) var progress: ConsumerProgress
    private(set) var urgency = LogUrgency.none
    /// The marks of the last record.
    private var logged: ProgressMarks
    /// The changed messages before the logged cursor; later ones are all new.
    private var changed: [Sequence] = []
    private var changedRoom = CapacityEstimate()
    /// The messages after the logged cursor that are already exhausted.
    private var newlyExhausted: [Sequence] = []
    /// The messages that stopped being open since ``takeClosed()``; `nil` unless keys take turns.
    private var closed: [Sequence]?
    /// The keys that may have got their first waiting retry, or have lost their last.
    private var retryKeys: [Int] = []
    private var errorLog = ErrorLog()
    private var undoneLog = UndoneLog()
    /// The waiting messages before the logged cursor that were deleted in bulk.
    private var removedWaiting = SequenceBitmap()
    /// The number of waiting messages that this leader has seen deleted.
    private(set) var deletedWaitingCount: UInt64 = 0
    /// The messages that have become done, or `nil` unless the topic's retention needs to know.
    var finished: [FinishedMessage]?
    /// The dead messages that the dispatcher's owner does not know yet.
    private var newDeaths: [Sequence]
    private var loggedCounts: DeadLetterCounts
    private var loggedActivity: ConsumerActivity
    /// The keys whose pause or limits have changed.
    private var changedKeys: Set<ByteString> = []
    var counter: OutcomeCounter
    /// The attempts of jobs that this leader has seen fail.
    var failedAttempts: UInt64 = 0
    private let isOfQueue: Bool

    init(_ progress: ConsumerProgress, isOfQueue: Bool = false) {
        self.progress = progress
        self.isOfQueue = isOfQueue
        self.progress.retryTable.unlistAll()  // It may have the pages of an earlier term's leader.
        logged = progress.marks
        newDeaths = progress.open.deadSequences
        loggedCounts = progress.deadLetterCounts
        loggedActivity = progress.activity
        counter = OutcomeCounter(progress.outcomeCounts)
        if isOfQueue { undoneLog.begin(in: &self.progress) }
    }

    /// The consumer sequence of the last delivery that was written.
    var loggedDelivery: UInt64 { logged.delivered.consumer }

    /// The number of delivered messages that count toward `max_ack_pending`.
    var placeCount: Int {
        if Mutant.deadJobHoldsPlace.isOn { return progress.open.deliveredCount }
        return progress.open.deliveredCount - (isOfQueue ? progress.open.deadDeliveredCount : 0)
    }

    var memoryBytes: Int {
        progress.open.memoryBytes + progress.exhausted.memoryBytes + progress.waitingBytes
            + changedRoom.slots(for: changed.count) * 8 + progress.keyRecords.memoryBytes
            + progress.retryBytes
    }

    // MARK: Changes

    mutating func updateMarks(_ urgency: LogUrgency, _ change: (inout ProgressMarks) -> Void) {
        change(&progress.marks)
        raise(to: urgency)
    }

    mutating func raise(to urgency: LogUrgency) { self.urgency = max(self.urgency, urgency) }

    /// Moves the cursor past a message, which then waits for its turn.
    ///
    /// That needs no entry of its own, because a new leader reads the message again in any case.
    mutating func hold(_ sequence: Sequence) {
        progress.marks.cursor = sequence.next
        progress.waiting.insert(sequence)
        raise(to: .whenever)
    }

    /// Lets an open message that was never sent wait for its turn again.
    mutating func giveBack(at position: Int) {
        let message = progress.open[position]
        if message.sequence < logged.cursor, !message.isChanged { changed.append(message.sequence) }
        progress.open.remove(at: position)
        progress.waiting.insert(message.sequence)
        raise(to: .soon)
    }

    /// Opens a waiting message, or the next unread one.
    mutating func take(_ message: OpenMessage) {
        var message = message
        message.isChanged = pass(message.sequence)
        progress.open.insert(message)
    }

    /// Makes a waiting message done, or the next unread one.
    mutating func take(_ message: FinishedMessage, as outcome: Outcome) {
        _ = pass(message.sequence)
        counter.add(outcome)
        finished?.append(message.ending(as: outcome))
    }

    /// Moves the cursor past a message or ends its wait, and returns whether that is a listed change.
    private mutating func pass(_ sequence: Sequence) -> Bool {
        raise(to: .soon)
        guard sequence < progress.marks.cursor else {
            progress.marks.cursor = sequence.next
            return false
        }
        progress.waiting.remove(from: sequence, to: sequence.next)
        if sequence < logged.cursor { changed.append(sequence) }
        return sequence < logged.cursor
    }

    /// Changes an open message; with the urgency `none`, the change is only the leader's.
    mutating func update(
        at position: Int,
        _ urgency: LogUrgency,
        _ change: (inout OpenMessage) -> Void
    ) {
        let old = progress.open[position]
        let isListed = urgency > .none && old.sequence < logged.cursor
        if isListed, !old.isChanged { changed.append(old.sequence) }
        progress.open.update(at: position) { message in
            change(&message)
            if isListed { message.isChanged = true }
        }
        raise(to: urgency)
    }

    /// Makes an open message done.
    mutating func finish(at position: Int, as outcome: Outcome) {
        let message = progress.open[position]
        let wasFirst = progress.open.first?.sequence == message.sequence
        close(at: position, as: outcome)
        finished?.append(FinishedMessage(message).ending(as: outcome))
        if wasFirst || progress.open.deliveredCount == 0 { raiseFloor() }
    }

    /// Stops delivering an open message.
    ///
    /// The ack floor stays, as in nats-server.
    mutating func exhaust(at position: Int) {
        let sequence = progress.open[position].sequence
        close(at: position, as: .givenUp)
        progress.exhausted.insert(sequence)
        if sequence >= logged.cursor { newlyExhausted.append(sequence) }
    }

    /// Stops delivering an open message, which stays open until it has a copy.
    ///
    /// A job gives up its place at once, because a full disk can hold up its copy.
    mutating func markDead(at position: Int, _ cause: DeathCause) {
        update(at: position, .now) { ($0.wait, $0.dueAt) = (.ack, .zero) }
        progress.open.markDead(at: position, cause)
        newDeaths.append(progress.open[position].sequence)
        if Mutant.deadJobHoldsPlace.isOn { return }
        if isOfQueue { closed?.append(progress.open[position].sequence) }
    }

    mutating func takeNewDeaths() -> [Sequence] {
        defer { newDeaths = [] }
        return newDeaths
    }

    /// Updates the counts of outcomes; `unread` is `nil` for a consumer with filters.
    mutating func settle(_ start: Sequence, unread: UInt64?, _ host: any DispatchHost) {
        let uncommitted: UInt64 = uncommittedCount(start, host)
        let open: UInt64 = progress.unfinishedCount &- uncommitted
        // The topic has not counted the forms and remnants between uncommitted jobs yet.
        let passed: Sequence = uncommitted > 0 ? start : progress.cursor
        let ended = unread.map { max(host.nextSequence, passed).rawValue &- $0 &- open }
        counter.settle(ended: ended, first: progress.firstUnfinished ?? progress.cursor, host)
        if let logged = progress.outcomeCounts { raise(to: counter.urgency(after: logged)) }
    }

    /// Returns the number of uncommitted jobs between the consumer's `start` and its cursor.
    func uncommittedCount(_ start: Sequence, _ host: any DispatchHost) -> UInt64 {
        isOfQueue ? host.uncommittedJobCount(from: start, to: progress.cursor) : 0
    }

    /// Returns the number of committed messages before the cursor that have not been delivered yet.
    func committedHeldCount(_ start: Sequence, _ host: any DispatchHost) -> UInt64 {
        progress.heldCount - min(progress.heldCount, uncommittedCount(start, host))
    }

    /// Sets the times that the next record states, without asking for a record.
    mutating func setActivity(_ activity: ConsumerActivity) { progress.activity = activity }

    mutating func changeKey(_ entry: KeyRecords.Entry) {
        progress.keyRecords.apply(entry)
        changedKeys.insert(entry.key)
        raise(to: .now)
    }

    mutating func countCopiedDeadLetter() { progress.deadLetterCounts.copied &+= 1 }

    /// Moves the cursor past an unread message that will never be delivered.
    mutating func drop(unread sequence: Sequence) {
        take(FinishedMessage(sequence: sequence, length: 0), as: .deleted)
        progress.deadLetterCounts.lost &+= 1
    }

    /// Gives up on a message that was delivered, and is not acknowledged.
    mutating func drop(open sequence: Sequence) {
        guard finish(from: sequence, to: sequence.next, as: .deleted) else { return }
        progress.deadLetterCounts.lost &+= 1
    }

    /// Makes the open and exhausted messages in `start..<end` done.
    ///
    /// - Returns: Whether there were any.
    @discardableResult
    mutating func finish(from start: Sequence, to end: Sequence, as outcome: Outcome) -> Bool {
        if let first = finished?.count {
            listFinished(from: start, to: end)
            for index in first..<(finished?.count ?? first) {
                finished?[index].outcome = JobOutcome(outcome)
            }
        }
        return forget(from: start, to: end, as: outcome)
    }

    private mutating func listFinished(from start: Sequence, to end: Sequence) {
        var position = progress.open.position(from: start)
        while let found = position, progress.open[found].sequence < end {
            finished?.append(FinishedMessage(progress.open[found]))
            position = progress.open.position(after: found)
        }
        progress.retryTable.visit(from: start) { retry in
            if retry.sequence < end { finished?.append(FinishedMessage(OpenMessage(retry))) }
            return retry.sequence < end
        }
        var next = start
        while let sequence = progress.exhausted.first(from: next), sequence < end {
            finished?.append(FinishedMessage(sequence: sequence, length: 0))
            next = sequence.next
        }
    }

    /// Drops the unfinished and exhausted messages in `start..<end`, without listing them as finished.
    ///
    /// A dead message among them counts as lost.
    ///
    /// - Returns: Whether there were any.
    mutating func forget(from start: Sequence, to end: Sequence, as outcome: Outcome) -> Bool {
        let (count, first) = (progress.unfinishedCount, progress.firstUnfinished)
        let deadCount = progress.deadCount
        defer { progress.deadLetterCounts.lost &+= UInt64(deadCount - progress.deadCount) }
        progress.open.remove(from: start, to: end) { message in
            undoneLog.note(message, as: outcome, in: &progress.undone)
            closed?.append(message.sequence)
            if message.sequence < logged.cursor, !message.isChanged {
                changed.append(message.sequence)
            }
        }
        // A `done` run extends to the next message that is not done, so one sequence is enough.
        if !progress.waiting.isEmpty, let waiting = progress.waiting.first(from: start),
            waiting < end
        {
            let before = progress.waiting.count
            progress.waiting.remove(from: start, to: end)
            deletedWaitingCount += before - progress.waiting.count
            if waiting < logged.cursor { changed.append(waiting) }
        }
        undoneLog.noteRetries(from: start, to: end, as: outcome, in: &progress)
        if !progress.retryTable.isEmpty { removeRetries(from: start, to: end) }
        counter.add(outcome, count - progress.unfinishedCount)
        let exhausted = progress.exhausted.isEmpty ? nil : progress.exhausted.first(from: start)
        if let exhausted, exhausted < end {
            progress.exhausted.remove(from: start, to: end)
            if exhausted < logged.cursor { changed.append(exhausted) }
        } else if progress.unfinishedCount == count {
            return false
        }
        if first.map({ start <= $0 }) ?? true { raiseFloor() }
        raise(to: .soon)
        return true
    }

    /// Drops the messages in `range` that `deleted` lists for their word.
    ///
    /// - Returns: The number of words and messages that this has looked at.
    mutating func forget(in range: Range<Sequence>, deleted: (UInt64) -> UInt64) -> Int {
        var (steps, start) = (forgetWaiting(in: range, deleted: deleted), range.lowerBound)
        while let first = progress.firstNotDone(from: start), first < range.upperBound {
            let word = first.word
            let held = progress.bitsNotDone(inWord: word) & ~progress.waiting.bits(inWord: word)
            var bits = held == 0 ? 0 : held & deleted(word)
            steps += 4 + held.nonzeroBitCount
            while bits != 0 {
                let sequence = Sequence(word << 6 | UInt64(bits.trailingZeroBitCount))
                if Mutant.deletedStillOpen.isOn { break }
                _ = forget(from: sequence, to: sequence.next, as: .deleted)
                bits &= bits - 1
            }
            start = Sequence(word: word + 1)
        }
        return steps
    }

    private mutating func forgetWaiting(
        in range: Range<Sequence>,
        deleted: (UInt64) -> UInt64
    ) -> Int {
        var (gone, steps) = (SequenceBitmap(), 0)
        progress.waiting.forEachWord(from: range.lowerBound, to: range.upperBound) { word, bits in
            gone.insert(bits & deleted(word), inWord: word)
            steps += 1
        }
        guard !gone.isEmpty else { return steps }
        _ = progress.waiting.remove(from: range.lowerBound, to: range.upperBound, chosen: gone.bits)
        gone.forEachWord(from: .zero, to: logged.cursor) { removedWaiting.insert($1, inWord: $0) }
        counter.add(.deleted, gone.count)
        deletedWaitingCount += gone.count
        raiseFloor()
        raise(to: .soon)
        return steps
    }

    /// Starts a new list for ``takeClosed()``.
    mutating func listClosed() { closed = [] }

    /// Whether ``takeClosed()`` has messages to return.
    var hasClosed: Bool { closed?.isEmpty == false }

    /// Returns the messages that have stopped being open since the last call.
    mutating func takeClosed() -> [Sequence] {
        defer { closed?.removeAll() }
        return closed ?? []
    }

    /// Moves the ack floor up to the first open or waiting message.
    mutating func raiseFloor() { progress.raiseFloor(isInTurns: closed != nil) }

    private mutating func close(at position: Int, as outcome: Outcome) {
        let message = progress.open[position]
        if message.sequence < logged.cursor, !message.isChanged { changed.append(message.sequence) }
        closed?.append(message.sequence)
        undoneLog.note(message, as: outcome, in: &progress.undone)
        progress.open.remove(at: position)
        counter.add(outcome)
        raise(to: .soon)
    }

    // MARK: Retries

    mutating func addError(_ text: String, _ host: any DispatchHost) -> ErrorID {
        errorLog.add(text, to: &progress, host)
    }

    mutating func dropUnusedErrors() {
        errorLog.prune(&progress)
        raise(to: .now)
    }

    mutating func setError(_ text: String, at position: Int, _ host: any DispatchHost) {
        let error = addError(text, host)
        progress.open.setError(error, of: progress.open[position].sequence)
        update(at: position, .whenever) { _ in }
    }

    /// Sets the recipient of a job, which is logged with the next change of that job.
    mutating func setRecipient(_ recipient: Recipient?, of sequence: Sequence) {
        progress.open.setRecipient(recipient, of: sequence)
    }

    mutating func setFirstDelivery(_ time: Timestamp, of sequence: Sequence) {
        progress.open.firstDeliveries[sequence] = time
    }

    /// Sets the own limit of a job, which is logged with the next change of that job.
    mutating func setAttemptLimit(_ limit: UInt16, of sequence: Sequence) {
        progress.open.attemptLimits[sequence] = limit
    }

    mutating func noteLateSuccess(of sequence: Sequence) {
        undoneLog.noteDone(sequence, in: &progress.undone)
    }

    /// Makes an open message a waiting retry.
    mutating func moveToTable(at position: Int, _ key: MessageKey?, dueAt: Timestamp) {
        let retry = WaitingRetry(at: position, in: progress.open, key, dueAt: dueAt)
        var first = progress.open.firstDeliveries[retry.sequence]
        if Mutant.firstDeliveryForgotten.isOn { first = .zero }
        progress.retryTable.firstDeliveries[retry.sequence] = first
        progress.retryTable.attemptLimits[retry.sequence] =
            progress.open.attemptLimits[retry.sequence]
        progress.open.remove(at: position)
        closed?.append(retry.sequence)
        if let hash = key?.hash { retryKeys.append(hash) }
        store(retry)
    }

    /// Adds or replaces a waiting retry.
    mutating func store(_ retry: WaitingRetry) {
        progress.retryTable.insert(retry)
        if retry.sequence < logged.cursor { changed.append(retry.sequence) }
        raise(to: .soon)
    }

    /// Makes a waiting retry an open message without a timer, and returns its position.
    mutating func reopen(_ retry: WaitingRetry) -> Int? {
        let first = progress.retryTable.firstDeliveries[retry.sequence]
        let limit: UInt16 = progress.retryTable.attemptLimits[retry.sequence]
        removeRetries(from: retry.sequence, to: retry.sequence.next)
        take(OpenMessage(retry))
        setFirstDelivery(first, of: retry.sequence)
        setAttemptLimit(limit, of: retry.sequence)
        progress.open.setError(retry.error, of: retry.sequence)
        return progress.open.position(of: retry.sequence)
    }

    /// Lends the table for changes that are only the leader's.
    mutating func withRetryTable<Value>(_ body: (inout RetryTable) -> Value) -> Value {
        body(&progress.retryTable)
    }

    mutating func takeRetryKeys() -> [Int] { exchange(&retryKeys, with: []) }

    private mutating func removeRetries(from start: Sequence, to end: Sequence) {
        guard let first = progress.retryTable.first(from: start)?.sequence, first < end else {
            return
        }
        if first < logged.cursor { changed.append(first) }
        progress.retryTable.remove(from: start, to: end) {
            if closed != nil { retryKeys.append($0) }
        }
    }

    // MARK: Logging

    /// Makes the next record state the entire progress, for a log that knows nothing of it.
    ///
    /// - Precondition: All changes were written, and no message is exhausted.
    mutating func restartLogging(from start: Sequence) {
        (logged, loggedActivity) = (ProgressMarks(start: start), ConsumerActivity())
        raise(to: .soon)
    }

    /// Writes all changes since the last call.
    mutating func writeChanges(id: UInt64, to writer: inout RecordWriter) {
        guard urgency > .none else { return }
        errorLog.writeChanges(of: &progress, id: id, to: &writer)
        undoneLog.write(of: progress.undone, id: id, to: &writer)
        if !changedKeys.isEmpty { progress.keyRecords.write(changedKeys, id: id, to: &writer) }
        changedKeys = []
        // An old run and a new one must stay apart, for the cursor of a partial record.
        var runs = takeChangedRuns()
        runs += takeNewRuns()
        writer.append(id: id, progress.marks, runs) { [logged, marks = progress.marks] last in
            // The cursor must not pass an open message that only a later record lists.
            var partial = logged
            partial.cursor = max(logged.cursor, last.end)
            if Mutant.cursorAheadOfRuns.isOn { partial.cursor = marks.cursor }
            // The ack floor rises to the last delivery, which therefore must not pass the cursor.
            partial.delivered = marks.delivered
            partial.delivered.stream = min(marks.delivered.stream, partial.cursor.previous)
            partial.oldestTime = marks.oldestTime
            partial.scanFrom = .zero
            return partial
        }
        progress.outcomeCounts = counter.counts
        writer.appendToSamePiece(.outcomes(id: id, counter.counts))
        if loggedCounts != progress.deadLetterCounts {
            loggedCounts = progress.deadLetterCounts
            writer.append(.deadLetterCounts(id: id, loggedCounts))
        }
        if loggedActivity != progress.activity {
            loggedActivity = progress.activity
            writer.append(.activity(id: id, loggedActivity))
        }
        writer.sharedRetries.add(progress.retryTable, id: id)
        logged = progress.marks
        urgency = .none
    }

    /// Describes the messages from the logged cursor on that are not done, in order.
    private mutating func takeNewRuns() -> [ProgressRun] {
        var runs: [ProgressRun] = []
        progress.open.visitAll(from: logged.cursor) {
            runs.appendMerging(ProgressRun($0, in: progress.open))
        }
        let retries = progress.retries(from: logged.cursor, limit: .max)
        if !newlyExhausted.isEmpty || !retries.isEmpty {
            runs += retries.map { ProgressRun($0, in: progress.retryTable) }
            for sequence in newlyExhausted where progress.exhausted.contains(sequence) {
                runs.append(ProgressRun(.exhausted, first: sequence, end: sequence.next))
            }
            runs.sort { $0.first < $1.first }
            newlyExhausted = []
        }
        return progress.addingWaiting(to: runs, from: logged.cursor)
    }

    /// Describes the changed messages before the logged cursor.
    ///
    /// Those that are no longer open come first, so that the log never has a key's next message without the
    /// end of the one before.
    private mutating func takeChangedRuns() -> [ProgressRun] {
        var (ended, open) = ([ProgressRun](), [ProgressRun]())
        if !removedWaiting.isEmpty {
            ended = removedWaiting.runs(.removed, from: .zero, to: logged.cursor)
            removedWaiting = SequenceBitmap()
        }
        changed.sort()
        var end = Sequence.zero
        for sequence in changed where sequence >= end {
            end = sequence.next
            if let position = progress.open.position(of: sequence) {
                progress.open.update(at: position) { $0.isChanged = false }
                open.appendMerging(ProgressRun(progress.open[position], in: progress.open))
            } else if let retry = progress.retryTable[sequence] {
                ended.append(ProgressRun(retry, in: progress.retryTable))
            } else if !progress.waiting.isEmpty, progress.waiting.contains(sequence) {
                ended.appendMerging(ProgressRun(.waiting, first: sequence, end: end))
            } else if !progress.exhausted.isEmpty, progress.exhausted.contains(sequence) {
                ended.appendMerging(ProgressRun(.exhausted, first: sequence, end: end))
            } else {
                end = min(logged.cursor, progress.firstNotDone(from: sequence) ?? logged.cursor)
                ended.append(ProgressRun(.done, first: sequence, end: end))
            }
        }
        changedRoom.willShrink(from: changed.count)
        if changed.count > 4_096 { (changed, changedRoom) = ([], CapacityEstimate()) }
        changed.removeAll(keepingCapacity: true)
        ended += open
        return ended
    }
}
