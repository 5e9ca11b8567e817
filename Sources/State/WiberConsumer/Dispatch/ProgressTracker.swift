import WiberBase

/// How soon a consumer's changes must be in the log.
public enum LogUrgency: Comparable, Sendable {
    /// Nothing has changed.
    case none
    /// The changes need no entry of their own, so that an idle topic's log stops growing.
    case whenever
    /// The changes belong into the next periodic entry.
    case soon
    /// The changes belong into an entry at the end of the turn.
    case now
}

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
    /// The messages that stopped being open since ``takeClosed()``; `nil` without order by key.
    private var closed: [Sequence]?
    /// The messages that have become done, or `nil` unless the topic's retention needs to know.
    var finished: [FinishedMessage]?
    /// The dead messages that the dispatcher's owner does not know yet.
    private var newDeaths: [Sequence]
    private var loggedCounts: DeadLetterCounts
    private var loggedActivity: ConsumerActivity
    var counter: OutcomeCounter

    init(_ progress: ConsumerProgress, ordersByKey: Bool) {
        self.progress = progress
        closed = ordersByKey ? [] : nil
        logged = progress.marks
        newDeaths = progress.open.deadSequences
        loggedCounts = progress.deadLetterCounts
        loggedActivity = progress.activity
        counter = OutcomeCounter(progress.outcomeCounts)
    }

    /// The consumer sequence of the last delivery that was written.
    var loggedDelivery: UInt64 { logged.delivered.consumer }

    var memoryBytes: Int {
        progress.open.memoryBytes + progress.exhausted.memoryBytes
            + changedRoom.slots(for: changed.count) * 8
    }

    // MARK: Changes

    mutating func updateMarks(_ urgency: LogUrgency, _ change: (inout ProgressMarks) -> Void) {
        change(&progress.marks)
        raise(to: urgency)
    }

    mutating func raise(to urgency: LogUrgency) { self.urgency = max(self.urgency, urgency) }

    /// Moves the cursor past a message, which stays open.
    mutating func take(_ message: OpenMessage) {
        progress.marks.cursor = message.sequence.next
        progress.open.insert(message)
        raise(to: .soon)
    }

    /// Moves the cursor past a message, which is done at once.
    mutating func take(_ message: FinishedMessage, as outcome: Outcome) {
        progress.marks.cursor = message.sequence.next
        counter.add(outcome)
        finished?.append(message)
        raise(to: .soon)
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
        finished?.append(FinishedMessage(message))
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
    mutating func markDead(at position: Int, _ cause: DeathCause) {
        update(at: position, .now) { ($0.wait, $0.dueAt) = (.ack, .zero) }
        progress.open.markDead(at: position, cause)
        newDeaths.append(progress.open[position].sequence)
    }

    mutating func takeNewDeaths() -> [Sequence] {
        defer { newDeaths = [] }
        return newDeaths
    }

    /// Updates the counts of outcomes; `unread` is `nil` for a consumer with filters.
    mutating func settleOutcomes(unread: UInt64?, _ host: any DispatchHost) {
        let (cursor, open) = (progress.marks.cursor, UInt64(progress.open.count))
        let ended = unread.map { max(host.nextSequence, cursor).rawValue &- $0 &- open }
        counter.settle(ended: ended, first: progress.open.first?.sequence ?? cursor, host)
        if let logged = progress.outcomeCounts { raise(to: counter.urgency(after: logged)) }
    }

    /// Sets the times that the next record states, without asking for a record.
    mutating func setActivity(_ activity: ConsumerActivity) { progress.activity = activity }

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
        if finished != nil { listFinished(from: start, to: end) }
        return forget(from: start, to: end, as: outcome)
    }

    private mutating func listFinished(from start: Sequence, to end: Sequence) {
        var position = progress.open.position(from: start)
        while let found = position, progress.open[found].sequence < end {
            finished?.append(FinishedMessage(progress.open[found]))
            position = progress.open.position(after: found)
        }
        var next = start
        while let sequence = progress.exhausted.first(from: next), sequence < end {
            finished?.append(FinishedMessage(sequence: sequence, length: 0))
            next = sequence.next
        }
    }

    /// Drops the open and exhausted messages in `start..<end`, without listing them as finished.
    ///
    /// A dead message among them counts as lost.
    ///
    /// - Returns: Whether there were any.
    mutating func forget(from start: Sequence, to end: Sequence, as outcome: Outcome) -> Bool {
        let (count, first) = (progress.open.count, progress.open.first?.sequence)
        let deadCount = progress.deadCount
        defer { progress.deadLetterCounts.lost &+= UInt64(deadCount - progress.deadCount) }
        progress.open.remove(from: start, to: end) { message in
            closed?.append(message.sequence)
            if message.sequence < logged.cursor, !message.isChanged {
                changed.append(message.sequence)
            }
        }
        counter.add(outcome, UInt64(count - progress.open.count))
        // A `done` run extends to the next open or exhausted message, so one sequence is enough.
        let exhausted = progress.exhausted.isEmpty ? nil : progress.exhausted.first(from: start)
        if let exhausted, exhausted < end {
            progress.exhausted.remove(from: start, to: end)
            if exhausted < logged.cursor { changed.append(exhausted) }
        } else if progress.open.count == count {
            return false
        }
        if first.map({ start <= $0 }) ?? true { raiseFloor() }
        raise(to: .soon)
        return true
    }

    /// Returns the messages that have stopped being open since the last call.
    mutating func takeClosed() -> [Sequence] {
        defer { closed?.removeAll() }
        return closed ?? []
    }

    /// Moves the ack floor up to the first open message.
    mutating func raiseFloor() {
        let marks = progress.marks
        guard let first = progress.open.first else {
            progress.marks.ackFloor = marks.delivered
            return
        }
        let stream = min(first.sequence.previous, marks.delivered.stream)
        progress.marks.ackFloor.stream = max(marks.ackFloor.stream, stream)
        if progress.open.deliveredCount == 0 {
            progress.marks.ackFloor.consumer = marks.delivered.consumer
        } else if marks.watermark == .zero, closed == nil, first.firstDelivery > 0 {
            // In event-time or key order, the lowest sequence need not be the earliest delivery.
            progress.marks.ackFloor.consumer = max(marks.ackFloor.consumer, first.firstDelivery - 1)
        }
    }

    private mutating func close(at position: Int, as outcome: Outcome) {
        let message = progress.open[position]
        if message.sequence < logged.cursor, !message.isChanged { changed.append(message.sequence) }
        closed?.append(message.sequence)
        progress.open.remove(at: position)
        counter.add(outcome)
        raise(to: .soon)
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
        var runs = takeChangedRuns()
        let oldCount = runs.count
        progress.open.visitAll(from: logged.cursor) { message in
            // An old run and a new one must stay apart, for the cursor of a partial record.
            let run = ProgressRun(message, in: progress.open)
            if runs.count == oldCount { runs.append(run) } else { runs.appendMerging(run) }
        }
        if !newlyExhausted.isEmpty {
            for sequence in newlyExhausted where progress.exhausted.contains(sequence) {
                runs.append(ProgressRun(.exhausted, first: sequence, end: sequence.next))
            }
            runs.sort { $0.first < $1.first }
            newlyExhausted = []
        }
        writer.append(id: id, progress.marks, runs) { [logged, marks = progress.marks] last in
            // The cursor must not pass an open message that only a later record lists.
            var partial = logged
            partial.cursor = max(logged.cursor, last.end)
            if Mutant.cursorAheadOfRuns.isOn { partial.cursor = marks.cursor }
            partial.delivered = marks.delivered
            partial.oldestTime = marks.oldestTime
            partial.scanFrom = .zero
            return partial
        }
        // A leader that has just started may not know the feature level yet.
        if writer.statesOutcomes || progress.outcomeCounts != nil {
            progress.outcomeCounts = counter.counts
            writer.appendToSamePiece(.outcomes(id: id, counter.counts))
        }
        if loggedCounts != progress.deadLetterCounts {
            loggedCounts = progress.deadLetterCounts
            writer.append(.deadLetterCounts(id: id, loggedCounts))
        }
        if loggedActivity != progress.activity {
            loggedActivity = progress.activity
            writer.append(.activity(id: id, loggedActivity))
        }
        logged = progress.marks
        urgency = .none
    }

    /// Describes the changed messages before the logged cursor, in order.
    private mutating func takeChangedRuns() -> [ProgressRun] {
        var runs: [ProgressRun] = []
        changed.sort()
        for sequence in changed where runs.last.map({ $0.end <= sequence }) ?? true {
            let next = progress.open.position(from: sequence)
            let exhausted = progress.exhausted.first(from: sequence)
            if let next, progress.open[next].sequence == sequence {
                progress.open.update(at: next) { $0.isChanged = false }
                runs.appendMerging(ProgressRun(progress.open[next], in: progress.open))
            } else if exhausted == sequence {
                runs.appendMerging(ProgressRun(.exhausted, first: sequence, end: sequence.next))
            } else {
                let open = next.map { progress.open[$0].sequence }
                let end = min(logged.cursor, open ?? logged.cursor, exhausted ?? logged.cursor)
                runs.append(ProgressRun(.done, first: sequence, end: end))
            }
        }
        changedRoom.willShrink(from: changed.count)
        if changed.count > 4_096 { (changed, changedRoom) = ([], CapacityEstimate()) }
        changed.removeAll(keepingCapacity: true)
        return runs
    }
}
