import WiberBase
import WiberConsumer

/// A consumer in the committed log, from its creation until it is reset or deleted.
final class LoggedConsumer {
    let plan: PlannedConsumer
    let leases: LeaseChecker
    let rates: RateChecker
    private(set) var stored: StoredConsumer
    /// The messages before `latestBefore` that were the last of their subject, or of all matches.
    private var latest: Set<UInt64> = []
    /// The messages before the cursor that the consumer must still deliver.
    private var unfinished: [UInt64] = []
    /// The sequence up to which ``unfinished`` is known.
    private(set) var examined: UInt64
    private var lateness: EventTimeModel?
    private var outcomes: OutcomeChecker
    private var turns = TurnChecker()

    init(_ stored: StoredConsumer, _ plan: PlannedConsumer, _ messages: MessageLedger) {
        self.stored = stored
        self.plan = plan
        (leases, rates) = (LeaseChecker(plan), RateChecker(plan))
        let definition = stored.definition
        examined = definition.start.rawValue
        outcomes = OutcomeChecker(start: definition.start)
        var wanted = plan.subjects.certain
        for sequence in messages.existing(0..<definition.latestBefore.rawValue).reversed()
        where wanted.contains(messages[sequence].subject) {
            latest.insert(sequence)
            guard definition.configuration.deliverPolicy == .lastPerSubject else { break }
            wanted.remove(messages[sequence].subject)
        }
        if definition.configuration.reorderWindow > 0, definition.latestBefore == .zero {
            lateness = EventTimeModel(
                start: max(1, examined),
                window: definition.configuration.reorderWindow
            )
        }
    }

    /// Whether the consumer must deliver a message from its start on, unless it is deleted.
    func mustDeliver(_ sequence: UInt64, _ messages: MessageLedger) -> Bool {
        plan.subjects.certain.contains(messages[sequence].subject)
            && (sequence >= stored.definition.latestBefore.rawValue || latest.contains(sequence))
    }

    /// Whether the consumer may deliver a message from its start on.
    ///
    /// If a last message was deleted, an earlier one may have taken its place.
    func mayDeliver(_ sequence: UInt64, _ messages: MessageLedger) -> Bool {
        plan.subjects.possible.contains(messages[sequence].subject)
            && (sequence >= stored.definition.latestBefore.rawValue || latest.contains(sequence)
                || latest.contains { !messages[$0].isLive })
    }

    /// Whether a message is too late for event-time order, or `nil` if that is not known.
    func isLate(_ sequence: UInt64, in log: [EventTimeModel.Row]) -> Bool? {
        guard let start = lateness?.start, start <= sequence else { return nil }
        return lateness?.isLate(sequence, in: log)
    }

    /// Returns an earlier message that must keep this one from being delivered, in order by key.
    func unfinishedWithKey(of sequence: UInt64, _ messages: MessageLedger) -> UInt64? {
        guard plan.keepsKeyOrder else { return nil }
        return (unfinished + messages.existing(examined..<max(examined, sequence))).first {
            $0 < sequence && messages[$0].subject == messages[sequence].subject
                && messages[$0].isLive && mustDeliver($0, messages)
        }
    }

    /// The number of messages that the consumer must still deliver, or get acknowledged.
    ///
    /// It omits the `postponed` messages, and those that a limit keeps behind them.
    func remaining(_ messages: MessageLedger, postponed: [UInt64] = []) -> Int {
        let waiting = postponed.filter { messages[$0].isLive }
        return (unfinished + messages.existing(examined..<UInt64.max)).count {
            messages[$0].isLive && mustDeliver($0, messages) && !isHeld($0, by: waiting, messages)
        }
    }

    private func isHeld(
        _ sequence: UInt64,
        by postponed: [UInt64],
        _ messages: MessageLedger
    ) -> Bool {
        guard !postponed.isEmpty else { return false }
        if postponed.contains(sequence) { return true }
        // The limits apply only to first deliveries, and to retries that have given up their place.
        let progress = stored.progress
        guard progress.timer(of: Sequence(sequence)) == nil || !progress.isOpen(Sequence(sequence))
        else { return false }
        let open = postponed.filter { progress.isOpen(Sequence($0)) }
        let settings = stored.definition.configuration
        if settings.ackPendingMax > 0, open.count >= settings.ackPendingMax { return true }
        let placed = settings.scheduling.keepsKeyOrder ? postponed : open
        let sameKey = placed.count { messages[$0].subject == messages[sequence].subject }
        return sameKey >= settings.scheduling.keyInFlightMax ?? .max
    }

    /// Checks the counts of outcomes; a topic `isLimited` unless it deletes finished messages.
    func checkOutcomes(isLimited: Bool, _ messages: MessageLedger, _ checker: SafetyChecker) {
        guard checker.violation == nil else { return }
        var outcomes = self.outcomes
        outcomes.check(self, seesAllDeletions: isLimited && !plan.hadFilters, messages, checker)
        self.outcomes = outcomes
    }

    /// Notes the first entry of a term, which was committed at `now` in true time.
    func beginTerm(at now: UInt64) {
        leases.beginTerm(stored.progress)
        rates.beginTerm(at: now)
        turns = TurnChecker(inheriting: stored.progress)
    }

    /// Checks the messages in flight for each key, and the turns of the keys, after a state entry.
    func checkTurns(_ messages: MessageLedger, _ world: World) {
        guard world.checker.violation == nil else { return }
        var turns = self.turns
        turns.check(self, messages, world)
        self.turns = turns
    }

    /// Checks and takes over the consumer's state after a state entry.
    func advance(to new: StoredConsumer, _ messages: MessageLedger, _ checker: SafetyChecker) {
        let (before, progress) = (stored.progress, new.progress)
        stored = new
        var name: String { "\(plan.name) of \(plan.topic) at entry \(messages.lastEntry)" }
        checker.require(
            progress.cursor <= max(new.definition.start, Sequence(messages.end)),
            "committed deliveries",
            "\(name) has the cursor \(progress.cursor), but the log ends before \(messages.end)"
        )
        checker.require(
            progress.cursor >= before.cursor && progress.ackFloor.isAtLeast(before.ackFloor),
            "confirmed progress",
            "\(name) went back from the cursor \(before.cursor) and the floor \(before.ackFloor)"
                + " to \(progress.cursor) and \(progress.ackFloor)"
        )
        guard checker.violation == nil else { return }
        unfinished += messages.existing(examined..<progress.cursor.rawValue)
        examined = progress.cursor.rawValue
        unfinished.removeAll { sequence in
            guard messages[sequence].isLive, mustDeliver(sequence, messages) else { return true }
            guard progress.isFinished(Sequence(sequence)) else { return false }
            checker.require(
                progress.isExhausted(Sequence(sequence))
                    ? plan.configuration.deliveriesMax > 0
                        && plan.configuration.deadLetterTopic == nil : plan.mayBeDone(sequence),
                "consumer acknowledgements",
                "\(name) has finished message \(sequence), which no client has acknowledged"
            )
            return true
        }
    }
}

extension ConsumerPosition {
    func isAtLeast(_ other: ConsumerPosition) -> Bool {
        consumer >= other.consumer && stream >= other.stream
    }
}
