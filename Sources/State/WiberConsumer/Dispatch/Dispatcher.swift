public import WiberBase

/// A consumer on its topic's leader: decides which message goes to which client, and when.
///
/// The dispatcher delivers first and logs afterwards, unless it serves one worker at a time or has
/// limits for keys or rates (docs/design/consumers.md#deadlines-and-reservations). Its owner calls
/// ``run(_:)`` after every input and at ``deadline``, and writes the changes by their ``urgency``
/// (docs/design/consumers.md#state-in-the-log).
public struct Dispatcher {
    /// The way in which a consumer came to this leader.
    public enum Origin: Sendable {
        /// A client has just created or reset it.
        case created
        /// It is in the log, and the earlier leader may have lost acknowledgements.
        case failover
        /// It is in the log, and the earlier leader has just logged everything.
        case handover
        /// It is volatile, and this is a copy that may be out of date.
        case copy
    }

    /// The amount by which a new leader raises the consumer sequence of a volatile consumer.
    ///
    /// The copy may be behind or ahead of the client. An ordered client sees the jump as a gap,
    /// and creates a new consumer.
    static let copyJump: UInt64 = 1 << 32

    /// The consumer's settings and start.
    public private(set) var definition: ConsumerDefinition
    /// The time at which ``run(_:)`` is next due without any input.
    public internal(set) var deadline = Instant.distantFuture
    /// The result of the last run.
    public internal(set) var stop = DeliveryStop.notStarted
    /// The message to deliver if a scan ends without a match that still exists.
    public var spare: SpareMatch?

    var tracker: ProgressTracker
    /// The matching messages, or `nil` without a filter.
    var backlog: Backlog?
    var pulls = PullQueue()
    var push: PushTarget?
    var pacer: Pacer?
    var order: EventTimeOrder?
    /// `nil` unless the consumer has, or has had, a key or priorities.
    var keys: ReadAhead?
    /// `nil` unless the topic is a job queue.
    let jobs: JobLeases?
    var priority = PriorityGroup()
    /// `nil` unless the unread messages are being measured against a limit.
    var sizes: BacklogSizes?
    var redelivery: Redelivery
    var reservations = Reservations()
    /// Whether a message was acknowledged since the changes were last written.
    var hasUnloggedAcks = false
    var isStarted: Bool
    var wasPaused = false
    var runCount: UInt64 = 0
    var inactivity: InactivityTimer
    var lastDelivery: Instant?
    var lastAck: Instant?
    var sampler = AckSampler()
    var checkPacer = CheckPacer()
    private var isDefinitionLogged: Bool

    /// Takes charge of a consumer.
    public init(_ stored: StoredConsumer, origin: Origin, _ host: any DispatchHost) {
        let configuration = stored.definition.configuration
        definition = stored.definition
        tracker = ProgressTracker(stored.progress, isOfQueue: host.isJobQueue)
        jobs = host.isJobQueue ? JobLeases(stored.progress, host) : nil
        isStarted = origin != .created
        isDefinitionLogged = origin == .failover || origin == .handover
        redelivery = Redelivery(RetryPolicy(configuration, host))
        inactivity = InactivityTimer(threshold: configuration.inactiveThreshold, now: host.now)
        push = configuration.isPush ? PushTarget(configuration) : nil
        pacer = Pacer(configuration, end: host.nextSequence, now: host.now)
        if configuration.reorderWindow > 0 {
            order = EventTimeOrder(window: configuration.reorderWindow, stored.progress)
        }
        restartScan(host)
        restartScheduling(host)
        redelivery.inherit(isHandover: origin == .handover, isOrdered: order != nil, &tracker, host)
        releaseDeadLetters()
        if !host.deletions.explainsGaps { tracker.counter.restart() }
        settleOutcomes(host)
        // Even after a handover, a leader may have delivered more than it has logged.
        if origin != .created, configuration.ackPolicy == .flowControl {
            push?.announcesItself = true
        }
        guard origin != .created, configuration.isVolatile else { return }
        push?.announcesItself = true
        if Mutant.copyWithoutJump.isOn { return }
        tracker.updateMarks(.soon) { $0.delivered.consumer &+= Self.copyJump }
    }

    /// The consumer's settings.
    public var configuration: ConsumerConfiguration { definition.configuration }

    /// The progress, including changes that are not in the log yet.
    public var progress: ConsumerProgress { tracker.progress }

    /// An estimate of the memory that the consumer uses, in bytes.
    public var memoryBytes: Int {
        let own = tracker.memoryBytes + pulls.memoryBytes + redelivery.schedule.memoryBytes
        let spareBytes = spare?.memoryBytes ?? 0
        return own + (backlog?.memoryBytes ?? 0)
            + (order?.memoryBytes ?? 0) + (keys?.scheduler.memoryBytes ?? 0) + redelivery.dueCount
            * 8
            + Int(reservations.count) * 8 + (sizes?.memoryBytes ?? 0) + spareBytes
            + (jobs?.memoryBytes(reservedCount: Int(reservations.count)) ?? 0)
    }

    /// Returns the number of waiting pull requests that were looked at since the last call.
    public mutating func takeSteps() -> Int { pulls.takeSteps() }

    // MARK: Commands

    /// Allows deliveries, once the client has the response to its create request.
    public mutating func start(at now: Instant) {
        isStarted = true
        inactivity.restart(at: now)
    }

    /// Replaces the settings, which must differ only in ways that an update allows.
    ///
    /// Other filters apply from the cursor on.
    public mutating func update(_ new: ConsumerConfiguration, _ host: any DispatchHost) {
        skipUnmatched(host)
        settleOutcomes(host)
        let old = configuration
        definition.configuration = new
        isDefinitionLogged = false
        inactivity.restart(at: host.now)
        if new.filters != old.filters {
            tracker.updateMarks(.soon) { $0.scanFrom = .zero }
            restartScan(host)
            tracker.counter.restart()
            settleOutcomes(host)
        }
        redelivery.update(RetryPolicy(new, host), &tracker, host)
        if new.push != old.push { push = new.isPush ? PushTarget(new) : nil }
        if new.push.subject != old.push.subject { redelivery.abandonLeases(&tracker, host) }
        if new.push.rateMax != old.push.rateMax || new.scheduling.rate != old.scheduling.rate {
            pacer = Pacer(new, end: host.nextSequence, now: host.now)
        }
        if new.scheduling != old.scheduling {
            releaseReservations(at: host.now)
            if keys?.changeLimits(to: new.scheduling, now: host.now) != true {
                restartScheduling(host)
            }
        }
        if new.priority != old.priority { unpin(host) }
        // A pull without a valid group could take the pin, and its worker could never use it.
        if !new.priority.admitsPulls(of: old.priority) {
            if jobs != nil { releaseReservations(at: host.now) }
            pulls.endAll(with: .leadershipChange, host)
        }
        inactivity.setThreshold(new.inactiveThreshold)
        releaseDeadLetters()
    }

    /// Moves the waiting pull requests of a consumer that was reset to its replacement.
    public mutating func takePulls(from old: Dispatcher) {
        (pulls, priority) = (old.pulls, old.priority)
    }

    /// Ends the pin of the pinned client, if there is one.
    public mutating func unpin(_ host: any DispatchHost) {
        priority.unpin(isTimeout: false, &pulls, host)
    }

    /// Ends the requests that have ``PullRequest/resumeAfter``, so that their reader asks again.
    ///
    /// If that reader `hasLeft`, its unacknowledged messages are due again at once.
    public mutating func endResumingPulls(hasLeft: Bool, _ host: any DispatchHost) {
        pulls.endResuming(host)
        if hasLeft { redelivery.abandonLeases(&tracker, host) }
    }

    /// Tells the waiting clients that the consumer no longer exists.
    public mutating func close(_ host: any DispatchHost) {
        if jobs != nil { releaseReservations(at: host.now) }
        pulls.endAll(with: .consumerDeleted, host)
    }

    /// Handles the client's reply to the flow control request with this number.
    public mutating func confirmFlow(_ number: UInt64, at now: Instant) {
        push?.confirm(number, at: now)
    }

    /// Queues a pull request, or refuses it with a status.
    ///
    /// `horizon` is the topic's next sequence, including uncommitted messages. A no-wait request
    /// does not end before the messages that were published ahead of it are applied.
    public mutating func pull(
        _ request: PullRequest,
        inbox: [UInt8],
        horizon: Sequence,
        _ host: any DispatchHost
    ) {
        inactivity.restart(at: host.now)
        if request.resumeAfter != nil, jobs == nil { pulls.endAll(with: .leadershipChange, host) }
        if let status = refusal(of: request, host) {
            // A client with heartbeats notices the silence, and would retry at once after a status.
            // A queue's worker would blame the leader, and not the limit.
            let isSilent = status == .tooManyWaiting && request.heartbeat > 0 && jobs == nil
            if !isSilent { host.send(status, to: inbox) }
            return
        }
        if let last = request.resumeAfter {
            pulls.add(steps: redelivery.resume(after: last, &tracker, host))
            // The heartbeat tells the reader which delivery precedes the repeated ones.
            host.send(.heartbeat(last: tracker.progress.marks.delivered, stalledOn: nil), to: inbox)
        }
        let pull = PullQueue.Pull(request, inbox: inbox, horizon: horizon, now: host.now)
        if jobs?.repeatJobs(for: pull, &self, host) != true { pulls.append(pull) }
    }

    private mutating func refusal(
        of request: PullRequest,
        _ host: any DispatchHost
    ) -> ConsumerStatus? {
        let limits = definition.configuration.pull
        guard push == nil else { return .pushBased }
        if let status = limits.refusal(of: request) { return status }
        if let status = JobLeases.admit(request, to: &self) { return status }
        if let status = priority.admit(request, definition.configuration.priority, at: host.now) {
            return status
        }
        guard pulls.makeSpace(limit: host.hasMemory ? limits.waitingMax : 1, host) else {
            return .tooManyWaiting
        }
        guard request.isNoWait, request.expiry == 0, !pulls.isEmpty, request.id.isEmpty,
            definition.configuration.priority.policy == .none
        else { return nil }
        return areAllRequested(host) ? .requestsPending : nil
    }

    /// Whether there are messages to deliver, and the waiting requests ask for all of them.
    func areAllRequested(_ host: any DispatchHost) -> Bool {
        let available =
            pendingCount(host)
            + UInt64(redelivery.dueCount + dueRetryCount + (keys?.scheduler.retryCount ?? 0))
        return available > 0 && available <= pulls.demand
    }

    // MARK: The topic

    /// The first sequence that must still be searched for matching messages, if any.
    public var scanPosition: Sequence? { backlog?.scanPosition }

    /// Whether any commit can change the outcome of a run, and not only one with a match.
    public var followsEveryCommit: Bool { backlog == nil || order != nil || pulls.hasNoWait }

    /// Moves the cursor of a consumer that waits for a match, as a run after each commit would have.
    public mutating func skipUnmatched(_ host: any DispatchHost) {
        guard stop == .caughtUp, let backlog, backlog.scanPosition == nil, order == nil else {
            return
        }
        let next = backlog.start ?? host.nextSequence
        if tracker.progress.marks.cursor < next {
            tracker.updateMarks(.whenever) { $0.cursor = next }
        }
    }

    /// Adds a message that matches the filters.
    ///
    /// `subject` is `nil` if the caller has already chosen the latest messages.
    ///
    /// - Precondition: The message is not deleted. During a scan, it is at or after the position.
    public mutating func addMatch(_ sequence: Sequence, subject: UnsafeRawBufferPointer?) {
        if sequence >= tracker.progress.marks.cursor { backlog?.add(sequence, subject: subject) }
    }

    /// Records that all matching messages before `position` have been added.
    public mutating func advanceScan(to position: Sequence, _ host: any DispatchHost) {
        guard backlog?.scanPosition != nil else { return }
        backlog?.advanceScan(to: position, end: host.nextSequence)
        let marks = tracker.progress.marks
        guard backlog?.scanPosition == nil, definition.latestBefore > marks.cursor,
            marks.cursor == definition.start
        else { return }
        // The scan has found the start of a consumer that begins with the latest messages.
        let start = backlog?.candidates.first ?? definition.latestBefore
        tracker.updateMarks(.whenever) { marks in
            marks.cursor = min(start, definition.latestBefore)
            marks.delivered.stream = marks.cursor.previous
            marks.ackFloor.stream = marks.cursor.previous
        }
    }

    /// Forgets the messages in `start..<end`, which the topic has deleted.
    ///
    /// - Returns: Whether the dispatcher must run.
    public mutating func didDelete(from start: Sequence, to end: Sequence) -> Bool {
        if Mutant.deletedStillPending.isOn {
            return tracker.forget(from: start, to: end, as: .deleted)
        }
        let bytes = backlog?.memoryBytes
        tracker.counter.add(.deleted, backlog?.didDelete(from: start, to: end) ?? 0)
        if Mutant.deletedStillOpen.isOn { return false }
        return tracker.forget(from: start, to: end, as: .deleted) || backlog?.memoryBytes != bytes
            || backlog?.needsRefill == true
    }

    /// Moves the reported positions up to the stream's first message after a purge, as nats-server
    /// does.
    ///
    /// If the purge had the subjects `ofAllFilters`, they move up to the first matching message.
    public mutating func skipPurged(ofAllFilters: Bool, _ host: any DispatchHost) {
        guard backlog?.isChoosingLatest != true else { return }
        var start = min(host.firstKept(from: .zero), host.nextSequence)
        if ofAllFilters, let backlog, backlog.scanPosition == nil {
            start = max(start, backlog.start ?? host.nextSequence)
        }
        tracker.skip(to: start)
    }

    private mutating func restartScan(_ host: any DispatchHost) {
        let marks = tracker.progress.marks
        sizes = nil
        spare = nil
        guard !configuration.filters.isEmpty else {
            backlog = nil
            return
        }
        let start = host.firstKept(from: max(marks.cursor, marks.scanFrom))
        backlog = Backlog(definition, from: start)
        advanceScan(to: start, host)
    }

    // MARK: Logging

    /// How soon the changes must be written.
    public var urgency: LogUrgency {
        isDefinitionLogged ? tracker.urgency : max(.soon, tracker.urgency)
    }

    /// Whether the settings have changed since they were last written.
    public var hasNewDefinition: Bool { !isDefinitionLogged }

    /// Records that a delivery has crossed a leaf node connection.
    public mutating func serveLeaves() {
        (definition.servesLeaves, isDefinitionLogged) = (true, false)
    }

    /// Turns a volatile consumer into a logged one with this ID.
    ///
    /// - Precondition: The changes were written since the last one.
    public mutating func beginLogging(id: UInt64) {
        definition.id = id
        isDefinitionLogged = false
        tracker.restartLogging(from: definition.start)
    }

    /// Writes the records for all changes since the last call.
    ///
    /// If the records are not `isFinal`, because nothing waits for them, they may leave the leases of
    /// the newest deliveries to the next ones. The ``urgency`` then stays above `none`.
    public mutating func writeChanges(
        to writer: inout RecordWriter,
        isFinal: Bool = true,
        _ host: any DispatchHost
    ) {
        if !isDefinitionLogged {
            writer.append(.define(definition))
            // After a reset, the definition replaces a consumer whose pauses must not be lost.
            for record in KeyRecords.records(of: progress.keyRecords.all, id: definition.id) {
                writer.appendToSamePiece(record)
            }
        }
        // A consumer that stays idle needs counts in the log, from which to find its losses.
        if !isDefinitionLogged { tracker.raise(to: .whenever) }
        isDefinitionLogged = true
        guard tracker.urgency > .none else { return }
        refreshMarks(host)
        settleOutcomes(host)
        let recentFrom = isFinal ? 0 : firstRecentDelivery
        tracker.updateMarks(.none) { $0.recentFrom = recentFrom }
        tracker.writeChanges(id: definition.id, to: &writer)
        hasUnloggedAcks = false
        if recentFrom > 0 { tracker.raise(to: .soon) }
    }

    /// Writes the consumer's entire state.
    ///
    /// - Precondition: The changes were written since the last one, unless the reader discards
    ///   what it knew.
    public mutating func writeCheckpoint(to writer: inout RecordWriter, _ host: any DispatchHost) {
        refreshMarks(host)
        writer.restate(definition, tracker.progress)
    }

    /// Updates the marks that only the log needs.
    private mutating func refreshMarks(_ host: any DispatchHost) {
        let activity = tracker.progress.activity.updated(with: (lastDelivery, lastAck), host)
        tracker.setActivity(activity.inWholeSeconds)
        guard let backlog, !backlog.isChoosingLatest else { return }
        let first = backlog.start ?? host.nextSequence
        tracker.updateMarks(.none) { $0.scanFrom = first }
    }
}
