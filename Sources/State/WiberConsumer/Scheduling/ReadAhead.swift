import WiberBase

/// Reads the keys of a consumer's messages for its ``FairScheduler``, whether or not a client waits.
///
/// The consumer's cursor follows the end of the topic, and the messages that it passes are waiting.
/// The log has no keys, so a new leader first reads those of the open and the waiting messages again.
///
/// This is a class so that a consumer without keys or priorities pays only for a reference.
final class ReadAhead {
    /// The reason why the reading has stopped.
    private enum State {
        case complete
        /// The run has used its budget.
        case unfinished
        /// The next message is being read from disk.
        case reading
        /// There is no space for another key, or for another waiting message.
        case full
    }

    /// The most keys of one consumer, and the number that it may have however short memory is.
    private static let keyCounts = 1_024...262_144
    /// The words of waiting messages that a consumer may have however short memory is.
    private static let waitingWordsMin = 1_024
    /// The number of messages that one run reads for new keys, and again for a sweep.
    private static let stepsMax = 8_192
    /// The time for which a new leader delivers nothing new while it looks for urgent messages.
    private static let headStart = Instant.Span.milliseconds(250)

    var scheduler: FairScheduler
    private var state = State.unfinished
    /// The turn of the message that the dispatcher is about to send.
    private var turn: FairScheduler.Turn?
    /// The sequence from which the keys of open messages must still be read.
    private var openFrom: Sequence? = .zero
    /// The sequence from which the scheduler does not know the waiting messages.
    private var knownEnd = Sequence.zero
    private var isSweepReading = false
    /// The number of messages that the sweep has read since it last skipped some.
    private var sweepStreak = (count: 0, next: Sequence.zero)
    /// The number of deleted messages that the scheduler has been searched for.
    private var prunedCount: UInt64 = 0
    private var headStartEnd: Instant?
    private var retryAt = Instant.distantFuture
    /// The last message that was sent, and its size in bytes.
    private var lastSent = (sequence: Sequence.zero, size: 0)
    /// No waiting message that the scheduler knows was stored before this time.
    private(set) var oldestTime = Timestamp(.max)
    /// No later job has its own limit of attempts, for which its reservation must read it.
    private(set) var lastWithLimit = Sequence.zero
    /// The number of messages that were read since the last one with a key.
    private var keylessStreak: UInt64 = 0
    private var hasSeenKey = false

    init(_ settings: Scheduling, _ tracker: borrowing ProgressTracker, _ host: any DispatchHost) {
        let now = host.now
        scheduler = FairScheduler(settings, isJobQueue: host.isJobQueue, isFIFO: host.isFIFOQueue)
        prunedCount = tracker.deletedWaitingCount
        for record in tracker.progress.keyRecords.all {
            if Mutant.keyRecordsForgotten.isOn { break }
            scheduler.setLimits(record.limits, of: record.key, now: now)
        }
        if settings.hasPriorities { headStartEnd = now + Self.headStart }
    }

    /// Whether a disk read must finish before further messages can have a turn.
    private var isReading: Bool { state == .reading || isSweepReading }
    /// Whether the scheduler has the keys of all messages in flight.
    var knowsOpenKeys: Bool { openFrom == nil }
    /// The reason to stop while a step needs keys that are still unknown.
    var stopForKeys: DeliveryStop { isReading ? .reading : .yielded }
    /// Whether another run would find something to read.
    var hasWork: Bool { state == .unfinished || scheduler.isSweeping && !isSweepReading }
    var deadline: Instant { min(scheduler.deadline, retryAt, headStartEnd ?? .distantFuture) }

    /// Whether most of the memory is for keys that are gone, and starting again would cost little.
    func isOversized(_ progress: borrowing ConsumerProgress, _ host: any DispatchHost) -> Bool {
        let (keys, slots, count) = (scheduler.keyCount, scheduler.slotCount, progress.waiting.count)
        guard slots > 4_096, count < slots / 4, state == .complete, progress.open.heldCount == 0,
            progress.retryTable.listedCount == 0
        else { return false }
        if keys < slots / 16, keys == 0 || !scheduler.hasRates { return true }
        // Without memory there are no turns, which would remove the keys of deleted messages.
        guard !host.hasMemory, progress.open.count < slots / 16 else { return false }
        let settings = scheduler.settings
        return settings.keyRate == nil
            && scheduler.ownLimits.values.allSatisfy { $0.rate(in: settings) == nil }
    }

    /// Tells the scheduler of the messages that have ended, and reads as much as one run may.
    func run(_ tracker: inout ProgressTracker, _ backlog: inout Backlog?, _ host: any DispatchHost)
    {
        let now = host.now
        noteEnded(&tracker, now: now)
        scheduler.runTimers(at: now)
        scheduler.limitQueues(toShareOf: host.hasSpareMemory ? host.memoryLimit : 0)
        prune(tracker.progress, deletedCount: tracker.deletedWaitingCount, now)
        sweep(tracker.progress, host)
        state = readOpen(tracker.progress, host)
        if state == .complete { state = readWaiting(&tracker, host) }
        if state == .complete { state = readNew(&tracker, &backlog, host) }
        retryAt = state == .full ? now + .seconds(1) : .distantFuture
        let isBehind =
            state == .unfinished || state == .reading || backlog?.scanPosition != nil
            || backlog?.needsRefill == true
        if let end = headStartEnd, end <= now || !isBehind { headStartEnd = nil }
    }

    /// Applies other settings, or returns `false` if the keys must be read again for them.
    func changeLimits(to new: Scheduling, now: Instant) -> Bool {
        guard new.hasPriorities == scheduler.settings.hasPriorities else { return false }
        scheduler.changeLimits(to: new, now: now)
        return true
    }

    /// Tells the scheduler of the messages that have ended, or that have begun to wait for a retry.
    func noteEnded(_ tracker: inout ProgressTracker, now: Instant) {
        for hash in tracker.takeRetryKeys() {
            let hasAny = tracker.progress.retryTable.count(ofKey: hash) > 0
            scheduler.setHasWaitingRetries(
                hasAny,
                for: MessageKey(hash: hash, priority: .normal),
                now: now
            )
        }
        for sequence in tracker.takeClosed() {
            let next = scheduler.batch(with: sequence).first { $0 > sequence }
            scheduler.close(sequence, now: now)
            if let next, let position = tracker.progress.open.position(of: next),
                tracker.progress.open[position].stage == .due
            {
                scheduler.retry(next, now: now)
            }
        }
    }

    // MARK: Waiting retries

    /// Gives the scheduler a due entry of the table, or returns `false` if its key has no space.
    func add(due retry: WaitingRetry, _ host: any DispatchHost) -> Bool {
        guard hasSpace(for: retry.key, host) else { return false }
        scheduler.add(due: retry, now: host.now)
        return true
    }

    /// Notes that an entry of the table is in flight again, unless the reading will find it.
    func add(reopened retry: WaitingRetry, now: Instant) {
        guard retry.sequence < openFrom ?? Sequence(.max) else { return }
        scheduler.add(inFlight: retry.sequence, retry.key, now: now)
    }

    /// Ends a step that has opened an entry of the table, whose key keeps the turn.
    func endReadmission(_ tracker: inout ProgressTracker, now: Instant) {
        if let turn = turn.take() { scheduler.discard(turn, now: now) }
        noteEnded(&tracker, now: now)
    }

    /// Ends a step in which a job has died instead of having its turn.
    func dropTurn(_ tracker: inout ProgressTracker, now: Instant) {
        turn = nil
        noteEnded(&tracker, now: now)
    }

    /// Moves the job of a redelivery to the table, and returns `true`, if its key has no place for it.
    ///
    /// A revived lease can exceed the key's limit, but the next delivery must not.
    func postpones(
        _ step: DeliveryStep,
        _ tracker: inout ProgressTracker,
        _ host: any DispatchHost
    ) -> Bool {
        guard case .deliverOpen(let position) = step, host.isJobQueue,
            case let sequence = tracker.progress.open[position].sequence,
            scheduler.exceedsLimit(sequence)
        else { return false }
        tracker.moveToTable(at: position, scheduler.key(ofInFlight: sequence), dueAt: host.time)
        endReadmission(&tracker, now: host.now)
        return true
    }

    // MARK: Turns

    /// Returns the next step, or `nil` if all messages have been read, and none may have a turn.
    ///
    /// An `obstacle` allows only redeliveries.
    func nextStep(
        _ progress: borrowing ConsumerProgress,
        obstacle: DeliveryStop?,
        now: Instant
    ) -> DeliveryStep? {
        // Without the keys of all messages in flight, a turn could exceed a limit.
        guard knowsOpenKeys else { return .stop(stopForKeys) }
        scheduler.passOverBusyKeys()
        guard let turn = scheduler.next(allowsFirst: obstacle == nil && headStartEnd == nil) else {
            if let obstacle { return .stop(obstacle) }
            if hasWork || isReading { return .stop(hasWork ? .yielded : .reading) }
            return state == .full ? .stop(.caughtUp) : nil
        }
        self.turn = turn
        if turn.isFromTable {
            if let retry = progress.retryTable[turn.sequence], retry.isListed {
                return .readmit(retry)
            }
        } else if !turn.isRetry {
            if progress.waiting.contains(turn.sequence) { return .deliver(turn.sequence) }
        } else if let position = progress.open.position(of: turn.sequence) {
            if progress.open[position].stage == .due { return .deliverOpen(position) }
        }
        scheduler.discard(turn, now: now)
        return DeliveryStep.none
    }

    /// Returns the step for the job that follows `last` in its key, or `nil` if it cannot go now.
    func nextStep(
        after last: Sequence,
        _ progress: borrowing ConsumerProgress,
        obstacle: DeliveryStop?,
        now: Instant
    ) -> DeliveryStep? {
        guard let turn = scheduler.turn(after: last, allowsFirst: obstacle == nil, now: now) else {
            return nil
        }
        self.turn = turn
        guard !turn.isRetry else {
            guard let position = progress.open.position(of: turn.sequence),
                progress.open[position].stage == .due
            else { return nil }
            return .deliverOpen(position)
        }
        if progress.waiting.contains(turn.sequence) { return .deliver(turn.sequence) }
        scheduler.discard(turn, now: now)
        return DeliveryStep.none
    }

    /// Ends the turn of the last step, because its message is reserved or sent.
    func endTurn(now: Instant) {
        if let turn = turn.take() { scheduler.take(turn, now: now) }
    }

    /// Lets an open message that was never sent wait again, in the reverse order of the turns.
    func giveBack(at position: Int, _ tracker: inout ProgressTracker, now: Instant) {
        let sequence = tracker.progress.open[position].sequence
        tracker.giveBack(at: position)
        if sequence < knownEnd {
            scheduler.giveBack(sequence, now: now)
        } else {
            scheduler.close(sequence, now: now)
        }
    }

    /// Takes over a message that is due, which is a retry unless it has never been sent.
    func take(due sequence: Sequence, _ tracker: inout ProgressTracker, now: Instant) {
        guard let position = tracker.progress.open.position(of: sequence) else { return }
        guard tracker.progress.open[position].deliveries == 0 else {
            return scheduler.retry(sequence, now: now)
        }
        guard tracker.progress.open[position].stage != .dead else { return }  // It has expired.
        giveBack(at: position, &tracker, now: now)
    }

    func didSend(_ sequence: Sequence, size: Int, wasReserved: Bool, now: Instant) {
        if !wasReserved { endTurn(now: now) }
        scheduler.didSend(sequence, now: now)
        lastSent = (sequence, size)
    }

    /// Returns whether the messages after this one will be sent before the cache drops them.
    ///
    /// That holds if a few keys are served from anywhere, or if the turns follow the log closely.
    /// Turns that skip the rest of each key's burst would read the whole log in every round.
    func readsAhead(for sequence: Sequence) -> Bool {
        let distance = sequence.rawValue &- lastSent.sequence.rawValue
        let size = max(1, lastSent.size)
        let isClose = distance <= max((8 << 10) / size, min(4, (64 << 10) / size))
        return scheduler.keyCount <= 16 || isClose
    }

    // MARK: Reporting

    /// Returns why the keys give a client nothing, or `nil` if they may give it a message.
    ///
    /// Here and below, `unread` is the number of matching messages from the cursor on.
    func condition(
        _ progress: borrowing ConsumerProgress,
        unread: UInt64,
        now: Instant
    ) -> ConsumerCondition? {
        guard !hasWork, !isReading, headStartEnd == nil, unread == 0 || state == .full,
            scheduler.next(allowsFirst: true) == nil
        else { return nil }
        let held = unread + progress.heldCount
        return scheduler.isThrottling(at: now) ? .throttled : .keysBusy(held: held)
    }

    /// Returns the number of messages that get no turns, because there is no space for their keys.
    func unscheduledCount(_ progress: borrowing ConsumerProgress, unread: UInt64) -> UInt64 {
        guard state == .full else { return 0 }
        return unread + progress.waiting.count(from: knownEnd, to: Sequence(.max))
    }

    /// The number of the newest messages that all lack a key, or 0 if they are too few to matter.
    ///
    /// Publishers may mix messages with and without keys, so one key raises the threshold.
    var keylessCount: UInt64 {
        guard scheduler.settings.keySource != nil else { return 0 }
        return keylessStreak >= (hasSeenKey ? 100 : 5) ? keylessStreak : 0
    }

    /// Describes the keys, of which those without a limit of their own are held by `limit`.
    func report(
        _ progress: borrowing ConsumerProgress,
        unread: UInt64,
        _ limit: KeyBacklog.Limit,
        _ host: any DispatchHost
    ) -> KeyReport {
        let known = progress.waiting.count(from: .zero, to: knownEnd)
        if scheduler.waitingCount > known {
            let steps = scheduler.slotCount + Self.stepsMax
            scheduler.prune(steps: steps, isWaiting: progress.waiting.contains, now: host.now)
        }
        var report = scheduler.report(now: host.now, time: host.time)
        (report.unread, report.isFull) = (unread + progress.waiting.count - known, state == .full)
        report.includesDeleted = scheduler.waitingCount > known
        let records = progress.keyRecords.all
        let listed = records.filter(\.limits.isPaused) + records.filter { !$0.limits.isPaused }
        func completed(_ backlog: KeyBacklog) -> KeyBacklog {
            var backlog = backlog
            backlog.waiting = min(backlog.waiting, known)
            if backlog.limit == .none { backlog.limit = limit }
            return backlog
        }
        (report.largest, report.oldest) = (
            report.largest.map(completed), report.oldest.map(completed)
        )
        report.overrideCount = UInt64(records.count)
        report.overrides = listed.prefix(KeyReport.overridesMax).map {
            completed(scheduler.backlog(of: $0.key, now: host.now, time: host.time))
        }
        return report
    }

    // MARK: Reading

    private func readOpen(_ progress: borrowing ConsumerProgress, _ host: any DispatchHost) -> State
    {
        for _ in 0..<Self.stepsMax {
            if Mutant.keysForgottenOnFailover.isOn { openFrom = nil }
            guard let start = openFrom, let position = progress.open.position(from: start) else {
                openFrom = nil
                return .complete
            }
            let open = progress.open[position]
            var hasNoKey = open.stage == .dead && host.isJobQueue
            if Mutant.deadJobHoldsPlace.isOn { hasNoKey = false }
            if hasNoKey {
                openFrom = open.sequence.next
                continue
            }
            let isRead = host.withKey(at: open.sequence, readsAhead: false) {
                scheduler.add(inFlight: open.sequence, $0, now: host.now)
                if $0.hasAttemptLimit { lastWithLimit = max(lastWithLimit, open.sequence) }
            }
            guard isRead else { return .reading }
            if open.stage == .due { scheduler.retry(open.sequence, now: host.now) }
            openFrom = open.sequence.next
        }
        return .unfinished
    }

    private func readWaiting(_ tracker: inout ProgressTracker, _ host: any DispatchHost) -> State {
        for _ in 0..<Self.stepsMax {
            guard let sequence = tracker.progress.waiting.first(from: knownEnd) else {
                knownEnd = tracker.progress.cursor
                return .complete
            }
            // The topic may have deleted messages before the earlier leader could log that.
            if case let kept = host.firstKept(from: sequence), kept > sequence {
                let outcome: Outcome = host.deletions.explainsGaps ? .deleted : .unknown
                _ = tracker.forget(from: sequence, to: kept, as: outcome)
            } else if let obstacle = add(
                sequence,
                readsAhead: true,
                tracker.progress.retryTable,
                host
            ) {
                return obstacle
            }
        }
        return .unfinished
    }

    private func readNew(
        _ tracker: inout ProgressTracker,
        _ backlog: inout Backlog?,
        _ host: any DispatchHost
    ) -> State {
        let (end, cursor) = (host.nextSequence, tracker.progress.cursor)
        let hasGaps =
            backlog == nil && cursor < end
            && host.liveCount(from: cursor) < end.rawValue - cursor.rawValue
        let readsAhead = backlog?.candidates.isDense(64, within: 256) ?? true
        // Unlike the unread messages, the waiting ones cannot be replaced with counts.
        let hasSpace =
            tracker.progress.waiting.wordCount(from: .zero) < Self.waitingWordsMin
            || host.hasSpareMemory
        for _ in 0..<Self.stepsMax {
            let cursor = tracker.progress.cursor
            var next: Sequence? =
                backlog == nil ? (hasGaps ? host.firstKept(from: cursor) : cursor) : backlog?.next
            if next ?? end >= end {
                next = backlog == nil ? host.firstUncommittedJob(from: cursor) : nil
            }
            guard let sequence = next else { return .complete }
            guard hasSpace else { return .full }
            if let obstacle = add(
                sequence,
                readsAhead: readsAhead,
                tracker.progress.retryTable,
                host
            ) {
                return obstacle
            }
            tracker.hold(sequence)
            backlog?.remove(from: .zero, to: sequence.next)
        }
        return .unfinished
    }

    /// Gives the scheduler a waiting message, or returns why that is not possible.
    private func add(
        _ sequence: Sequence,
        readsAhead: Bool,
        _ retries: RetryTable,
        _ host: any DispatchHost
    ) -> State? {
        var obstacle: State? = .reading
        _ = host.withKey(at: sequence, readsAhead: readsAhead) { key in
            guard hasSpace(for: key, host) else {
                obstacle = .full
                return
            }
            scheduler.add(sequence, key, now: host.now)
            if key.hasAttemptLimit { lastWithLimit = max(lastWithLimit, sequence) }
            if let hash = key.hash, retries.count(ofKey: hash) > 0 {
                scheduler.setHasWaitingRetries(true, for: key, now: host.now)
            }
            keylessStreak = key.hash == nil ? keylessStreak + 1 : 0
            hasSeenKey = hasSeenKey || key.hash != nil
            (knownEnd, oldestTime, obstacle) = (sequence.next, min(oldestTime, key.time), nil)
        }
        return obstacle
    }

    private func hasSpace(for key: MessageKey, _ host: any DispatchHost) -> Bool {
        let count = scheduler.slotCount
        return count < Self.keyCounts.lowerBound || scheduler.hasSlot(for: key)
            || count < Self.keyCounts.upperBound && host.hasSpareMemory
    }

    private func sweep(_ progress: borrowing ConsumerProgress, _ host: any DispatchHost) {
        isSweepReading = false
        let now = host.now
        for _ in 0..<Self.stepsMax {
            guard let start = scheduler.sweepStart() else { return }
            guard let sequence = progress.waiting.first(from: start), sequence < knownEnd else {
                scheduler.endSweep(now: now)
                continue
            }
            if start != sweepStreak.next { sweepStreak.count = 0 }
            isSweepReading = !host.withKey(at: sequence, readsAhead: sweepStreak.count > 256) {
                scheduler.sweep(sequence, $0, now: now)
            }
            if isSweepReading { return }
            sweepStreak = (sweepStreak.count + 1, sequence.next)
        }
    }

    /// Searches the scheduler for deleted messages, with an effort that follows their number.
    private func prune(_ progress: borrowing ConsumerProgress, deletedCount: UInt64, _ now: Instant)
    {
        guard prunedCount < deletedCount else { return }
        let count = min(deletedCount - prunedCount, UInt64(Self.stepsMax / 4))
        prunedCount = max(prunedCount + count, deletedCount - min(deletedCount, 1 << 20))
        scheduler.prune(steps: 4 * Int(count), isWaiting: progress.waiting.contains, now: now)
    }
}
