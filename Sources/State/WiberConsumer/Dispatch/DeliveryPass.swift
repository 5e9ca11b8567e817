import WiberBase

/// The next step of a run.
enum DeliveryStep {
    /// Delivers the next unread message, or a waiting one.
    case deliver(Sequence)
    /// Delivers the open message at this position.
    case deliverOpen(Int)
    /// Opens a waiting retry that is due.
    case readmit(WaitingRetry)
    /// Reads a message to order it by event time.
    case hold(Sequence)
    /// Reads a message that an earlier leader had opened.
    case resume(OpenMessage)
    /// Does nothing more, because the scheduler has reserved a message or dropped a deleted one.
    case none
    case stop(DeliveryStop)
}

/// One pass of a ``Dispatcher``'s run, which chooses the messages and sends them.
///
/// The topic does not change during a pass, so the pass reads its figures only once.
struct DeliveryPass {
    /// The number of the consumer's passes so far, including this one.
    let number: UInt64
    let now: Instant
    let time: Timestamp
    let end: Sequence
    let hasMemory: Bool
    let readsAhead: Bool
    /// The number of matching messages from the cursor on.
    var unread: UInt64
    /// The maximum number of deleted messages among these.
    let doubt: UInt64
    /// The number of uncommitted jobs before the cursor, which no client may count yet.
    var uncommitted: UInt64 = 0
    /// The number of messages that may be reserved; 0 unless deliveries are logged first.
    var demand: UInt64 = 0
    /// The bytes that the run may still send, because Raft shares the connections between nodes.
    var budget = 256 << 10
    var stop: DeliveryStop?

    /// Delivers messages until something stops the pass, and returns that reason.
    mutating func deliver(_ consumer: inout Dispatcher, _ host: any DispatchHost) -> DeliveryStop {
        if let jobs = consumer.jobs {
            uncommitted = consumer.tracker.uncommittedCount(consumer.definition.start, host)
            if let stop = jobs.sendGranted(&consumer, &self, host) { return stop }
            demand = Reservations.countMax
        } else if consumer.logsFirst, case let most = Reservations.countMax {
            demand =
                consumer.push == nil
                ? max(1, consumer.pulls.servableDemand(most: most, rank: rank(consumer))) : most
        }
        while stop == nil {
            guard budget > 0 else { return .yielded }
            let steps = consumer.pulls.steps
            if let stop = obstacle(&consumer, host) { return stop }
            budget -= 16 * (consumer.pulls.steps - steps)
            if consumer.spare != nil, SpareMatch.send(from: &consumer, &self, host) { continue }
            let step = nextStep(&consumer, host)
            if !perform(step, &consumer, host) { return .reading }
        }
        return stop ?? .yielded
    }

    /// Returns the numbers with which a message would be sent now.
    func delivery(
        of message: Message,
        count: UInt64,
        _ progress: borrowing ConsumerProgress
    ) -> Delivery {
        let pending = unread - doubt + progress.heldCount - min(progress.heldCount, uncommitted)
        return Delivery(
            count: count,
            sequence: message.sequence,
            consumerSequence: progress.marks.delivered.consumer &+ 1,
            time: message.time,
            pending: pending - min(pending, count == 1 ? 1 : 0)
        )
    }

    // MARK: Choosing a client

    /// Returns why no client can take a message now, or `nil` if one can.
    private func obstacle(_ consumer: inout Dispatcher, _ host: any DispatchHost) -> DeliveryStop? {
        if consumer.push?.isStalled == true { return .stalled }
        switch consumer.push?.reach ?? findPull(&consumer, host) {
        case .none: return consumer.pulls.isEmpty ? .noClient : .standingBy
        case .congested: return .congested
        case .open: return nil
        }
    }

    private func findPull(_ consumer: inout Dispatcher, _ host: any DispatchHost) -> Reach {
        guard let rank = rank(consumer) else {
            return consumer.pulls.findReachable(host, run: number)
        }
        return consumer.pulls.findReachable(host, run: number, rank: rank)
    }

    /// Returns the order in which a priority policy serves the requests, if there is one.
    private func rank(_ consumer: Dispatcher) -> ((PullRequest) -> UInt8?)? {
        let policy = consumer.definition.configuration.priority.policy
        guard policy != .none else { return nil }
        let pending = unread + consumer.tracker.progress.heldCount
        let ackPending = UInt64(consumer.tracker.progress.open.deliveredCount)
        return { [priority = consumer.priority] in
            priority.rank(of: $0, policy, pending: pending, ackPending: ackPending)
        }
    }

    // MARK: Choosing the next message

    /// Redeliveries are exempt from `max_ack_pending`, and go first unless keys take turns.
    private mutating func nextStep(
        _ consumer: inout Dispatcher,
        _ host: any DispatchHost
    ) -> DeliveryStep {
        if !consumer.reservations.isEmpty {
            if consumer.jobs == nil, let position = nextGranted(&consumer) {
                return .deliverOpen(position)
            }
            if consumer.reservations.count >= max(1, demand) { return .stop(.committing) }
        }
        if let keys = consumer.keys {
            let obstacle: DeliveryStop? = limitOnFirstDeliveries(consumer, hasUnread: unread > 0)
            return nextTurn(keys, obstacle: obstacle, &consumer, host)
        }
        if consumer.redelivery.hasDue,
            let position = consumer.redelivery.nextDue(in: consumer.tracker.progress.open)
        {
            return .deliverOpen(position)
        }
        let newJob: Sequence? = unread == 0 ? nextUncommittedJob(consumer, host) : nil
        if let stop = limitOnFirstDeliveries(consumer, hasUnread: unread > 0 || newJob != nil) {
            return .stop(stop)
        }
        if consumer.dueRetryCount > 0,
            let retry = consumer.redelivery.schedule.popDue(
                in: consumer.tracker.progress.retryTable
            )
        {
            return .readmit(retry)
        }
        if consumer.order != nil { return nextOrderedStep(&consumer, host) }
        let next: Sequence? = newJob ?? nextUnread(consumer, host)
        return next.map { .deliver($0) } ?? .stop(catchUp(&consumer))
    }

    /// Returns the job that follows the applied ones, whose reservation can share its commit.
    private func nextUncommittedJob(_ consumer: Dispatcher, _ host: any DispatchHost) -> Sequence? {
        guard consumer.jobs != nil, consumer.backlog == nil, consumer.order == nil else {
            return nil
        }
        return host.firstUncommittedJob(from: consumer.tracker.progress.marks.cursor)
    }

    /// Returns the position of the oldest reserved message, if it may be sent.
    private func nextGranted(_ consumer: inout Dispatcher) -> Int? {
        while let sequence = consumer.reservations.granted?.sequence {
            if let position = consumer.reservedPosition(of: sequence) {
                return consumer.tokenTime(after: now) == nil ? position : nil
            }
            consumer.reservations.popFirst()
        }
        return nil
    }

    /// Returns the next step, which is a redelivery if an `obstacle` keeps other messages back.
    private mutating func nextTurn(
        _ keys: ReadAhead,
        obstacle: DeliveryStop?,
        _ consumer: inout Dispatcher,
        _ host: any DispatchHost
    ) -> DeliveryStep {
        guard
            let step = consumer.jobs?.continueBatch(consumer, obstacle: obstacle, now: now)
                ?? keys.nextStep(consumer.tracker.progress, obstacle: obstacle, now: now)
        else { return .stop(catchUp(&consumer)) }
        if keys.postpones(step, &consumer.tracker, host) { return .none }
        guard demand > 0, consumer.pacer == nil, case .deliver(let sequence) = step else {
            return step
        }
        // The message is read only once, when it is sent.
        if let jobs = consumer.jobs {
            guard consumer.pulls.bytesLeft == 0, sequence > keys.lastWithLimit else { return step }
            jobs.reserve(
                sequence,
                storedFrom: keys.oldestTime,
                size: 0,
                at: nil,
                &consumer,
                &self,
                host
            )
            return .none
        }
        reserve(sequence, storedFrom: keys.oldestTime, at: nil, &consumer)
        return .none
    }

    private func limitOnFirstDeliveries(_ consumer: Dispatcher, hasUnread: Bool) -> DeliveryStop? {
        var ackPending = UInt64(consumer.tracker.placeCount) + consumer.reservations.count
        if Mutant.retryHoldsPlace.isOn, consumer.dueRetryCount == 0 {
            ackPending += UInt64(consumer.progress.retryingCount)
        }
        guard ackPending > 0,
            hasUnread || consumer.tracker.progress.heldCount > 0 || consumer.dueRetryCount > 0
        else { return nil }
        let most = consumer.definition.configuration.ackPendingMax
        return most > 0 && ackPending >= most ? .ackPendingFull : hasMemory ? nil : .memoryFull
    }

    private func nextOrderedStep(
        _ consumer: inout Dispatcher,
        _ host: any DispatchHost
    ) -> DeliveryStep {
        if let start = consumer.order?.resumeFrom {
            if let message = consumer.tracker.progress.open.first(
                from: start,
                where: { $0.deliveries == 0 }
            ) {
                return .resume(message)
            }
            consumer.order?.finishResuming()
        }
        if let position = nextReleased(&consumer) { return .deliverOpen(position) }
        if let sequence = nextUnread(consumer, host) { return .hold(sequence) }
        guard consumer.backlog?.isComplete != false else { return .stop(.scanning) }
        consumer.order?.advance(
            to: host.logTime,
            unread: max(end, consumer.tracker.progress.marks.cursor)
        )
        guard let position = nextReleased(&consumer) else { return .stop(catchUp(&consumer)) }
        noteWatermark(&consumer)
        return .deliverOpen(position)
    }

    private func nextReleased(_ consumer: inout Dispatcher) -> Int? {
        while let sequence = consumer.order?.next {
            if let position = heldPosition(of: sequence, consumer) { return position }
            // It was delivered or reserved, or the topic has deleted it.
            consumer.order?.removeNext()
        }
        return nil
    }

    /// Returns the position of a message that waits for its turn in event-time order.
    private func heldPosition(of sequence: Sequence, _ consumer: Dispatcher) -> Int? {
        guard let position = consumer.tracker.progress.open.position(of: sequence) else {
            return nil
        }
        let open = consumer.tracker.progress.open[position]
        return open.deliveries == 0 && open.stage == .waiting ? position : nil
    }

    func noteWatermark(_ consumer: inout Dispatcher) {
        guard
            let watermark = consumer.order?.watermark(
                unread: consumer.tracker.progress.marks.cursor
            )
        else {
            return
        }
        consumer.tracker.updateMarks(.soon) { $0.watermark = watermark }
    }

    private func nextUnread(_ consumer: Dispatcher, _ host: any DispatchHost) -> Sequence? {
        guard unread > 0 else { return nil }
        guard consumer.backlog == nil else { return consumer.backlog?.next }
        let cursor = consumer.tracker.progress.marks.cursor
        let hasGaps = end.rawValue - cursor.rawValue > unread
        return hasGaps ? host.firstKept(from: cursor) : cursor
    }

    /// Moves the cursor past the messages of other subjects, which a later filter must not revive.
    func catchUp(_ consumer: inout Dispatcher) -> DeliveryStop {
        guard consumer.backlog?.isComplete != false else { return .scanning }
        if consumer.backlog != nil, unread == 0, consumer.tracker.progress.marks.cursor < end {
            consumer.tracker.updateMarks(.whenever) { $0.cursor = end }
        }
        return .caughtUp
    }
}
