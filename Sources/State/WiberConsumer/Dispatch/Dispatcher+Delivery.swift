import WiberBase

/// Sending messages, and the timers.
extension Dispatcher {
    /// Runs the timers that are due, and delivers as much as the clients and the limits allow.
    ///
    /// The results are in ``stop`` and ``deadline``.
    public mutating func run(_ host: any DispatchHost) {
        let now = host.now
        if !pulls.isEmpty || push?.isBound == true { inactivity.restart(at: now) }
        if pulls.deadline <= now || push != nil { skipUnmatched(host) }
        let last = tracker.progress.marks.heartbeatPosition
        if redelivery.ackDeadline <= now { redelivery.expireLeases(&tracker, host) }
        if pulls.deadline <= now { pulls.runTimers(host, last: last) }
        if priority.deadline <= now { priority.unpin(isTimeout: true, &pulls, host) }
        guard isStarted else {
            deadline = min(redelivery.ackDeadline, pulls.deadline)
            return
        }
        if push != nil { tendSubscriber(host) }
        if keys != nil { updateKeys(host) }
        redelivery.schedule.run(&tracker, keys, host)
        let pauseEnd = pauseEnd(host)
        if pauseEnd != nil, jobs != nil { releaseReservations(at: now) }
        stop = pauseEnd == nil ? deliver(host) : .paused
        if stop == .ackPendingFull, case let most = definition.configuration.ackPendingMax,
            redelivery.repeatInherited(at: now, ackPendingMax: most, &tracker)
        {
            if keys != nil { updateKeys(host) }
            stop = deliver(host)
        }
        let tokenTime = reservations.isEmpty ? .distantFuture : awaitReservations(at: now)
        if !pulls.isEmpty,
            stop == .caughtUp || stop == .standingBy || isRateLimited
                || stop == .paused && (jobs != nil || !hasMessages(host))
                || jobs != nil && stop == .ackPendingFull
        {
            pulls.endNoWait(host)
        }
        deadline = min(redelivery.ackDeadline, pulls.deadline, push?.deadline ?? priority.deadline)
        deadline = min(deadline, redelivery.schedule.deadline)
        if case .throttled(let until) = stop { deadline = min(deadline, until) }
        deadline = min(deadline, tokenTime, keys?.deadline ?? .distantFuture)
        if stop == .ackPendingFull {
            deadline = min(deadline, redelivery.inheritedDeadline ?? .distantFuture)
        }
        if !reservations.isEmpty { expireReservations(at: now) }
        let next = pauseEnd ?? inactivity.deadline(tracker.progress, push, &pulls, host)
        if next <= now { stop = .inactive } else { deadline = min(deadline, next) }
    }

    /// Keeps the requests waiting for the reserved messages, and returns when a token is next due.
    private mutating func awaitReservations(at now: Instant) -> Instant {
        let token = tokenTime(after: now)
        var next = token ?? .distantFuture
        guard jobs == nil else { return next }  // Each reserved job already has its request.
        if case .throttled(let until) = stop, !reservations.awaitsCommit { next = min(next, until) }
        if stop == .caughtUp || stop == .ackPendingFull
            || isRateLimited && (reservations.awaitsCommit || token != nil)
        {
            stop = .committing
        }
        return next
    }

    /// Whether the last run has stopped at a limit, and the consumer has one on messages per second.
    var isRateLimited: Bool {
        guard case .throttled = stop else { return false }
        return pacer?.limitsMessages == true
    }

    /// Returns the end of the pause, or `nil` if the consumer is not paused.
    private mutating func pauseEnd(_ host: any DispatchHost) -> Instant? {
        guard let until = definition.configuration.pauseUntil, until > host.time else {
            if wasPaused {
                inactivity.restart(at: host.now)
                host.report(.paused(until: nil))
            }
            wasPaused = false
            return nil
        }
        wasPaused = true
        return host.now.adding(limit: until.rawValue - host.time.rawValue)
    }

    // MARK: Choosing the next message

    private mutating func deliver(_ host: any DispatchHost) -> DeliveryStop {
        guard push?.isBound ?? !pulls.isEmpty || jobs != nil && reservations.granted != nil else {
            return .noClient
        }
        runCount += 1
        var pass = DeliveryPass(
            now: host.now,
            time: host.time,
            end: host.nextSequence,
            hasMemory: host.hasMemory,
            readsAhead: backlog?.candidates.isDense(64, within: 256) ?? true,
            unread: unreadCount(host),
            doubt: backlog?.counted.doubt ?? 0
        )
        if let jobs {
            if let stop = jobs.sendGranted(&self, &pass, host) { return stop }
            pass.demand = Reservations.countMax
        } else if logsFirst, case let most = Reservations.countMax {
            pass.demand =
                push == nil ? max(1, pulls.servableDemand(most: most, rank: rank(pass))) : most
        }
        while pass.stop == nil {
            guard pass.budget > 0 else { return .yielded }
            let steps = pulls.steps
            if let stop = obstacle(pass, host) { return stop }
            pass.budget -= 16 * (pulls.steps - steps)
            if spare != nil, SpareMatch.send(from: &self, &pass, host) { continue }
            let step = nextStep(&pass, host)
            if !perform(step, &pass, host) { return .reading }
        }
        return pass.stop ?? .yielded
    }

    /// Returns why no client can take a message now, or `nil` if one can.
    private mutating func obstacle(_ pass: DeliveryPass, _ host: any DispatchHost) -> DeliveryStop?
    {
        if push?.isStalled == true { return .stalled }
        switch push?.reach ?? findPull(pass, host) {
        case .none: return pulls.isEmpty ? .noClient : .standingBy
        case .congested: return .congested
        case .open: return nil
        }
    }

    private mutating func findPull(_ pass: DeliveryPass, _ host: any DispatchHost) -> Reach {
        guard let rank = rank(pass) else { return pulls.findReachable(host, run: runCount) }
        return pulls.findReachable(host, run: runCount, rank: rank)
    }

    /// Returns the order in which a priority policy serves the requests, if there is one.
    private func rank(_ pass: DeliveryPass) -> ((PullRequest) -> UInt8?)? {
        let policy = definition.configuration.priority.policy
        guard policy != .none else { return nil }
        let pending = pass.unread + tracker.progress.heldCount
        let ackPending = UInt64(tracker.progress.open.deliveredCount)
        return { [priority] in
            priority.rank(of: $0, policy, pending: pending, ackPending: ackPending)
        }
    }

    /// Redeliveries are exempt from `max_ack_pending`, and go first unless keys take turns.
    private mutating func nextStep(
        _ pass: inout DeliveryPass,
        _ host: any DispatchHost
    ) -> DeliveryStep {
        if !reservations.isEmpty {
            if jobs == nil, let position = nextGranted(at: pass.now) {
                return .deliverOpen(position)
            }
            if reservations.count >= max(1, pass.demand) { return .stop(.committing) }
        }
        if let keys { return nextTurn(keys, obstacle: limitOnFirstDeliveries(pass), &pass, host) }
        if redelivery.hasDue, let position = redelivery.nextDue(in: tracker.progress.open) {
            return .deliverOpen(position)
        }
        if let stop = limitOnFirstDeliveries(pass) { return .stop(stop) }
        if dueRetryCount > 0,
            let retry = redelivery.schedule.popDue(in: tracker.progress.retryTable)
        {
            return .readmit(retry)
        }
        if order != nil { return nextOrderedStep(pass, host) }
        return nextUnread(pass, host).map { .deliver($0) } ?? .stop(catchUp(pass))
    }

    private func limitOnFirstDeliveries(_ pass: DeliveryPass) -> DeliveryStop? {
        var ackPending = UInt64(tracker.progress.open.deliveredCount) + reservations.count
        // A job can expire without a delivery, and then needs a place until it has moved.
        if jobs != nil { ackPending = max(ackPending, UInt64(progress.deadCount)) }
        if JobMutant.retryHoldsPlace.isOn, dueRetryCount == 0 {
            ackPending += UInt64(progress.retryingCount)
        }
        guard ackPending > 0, pass.unread > 0 || tracker.progress.heldCount > 0 || dueRetryCount > 0
        else { return nil }
        let most = definition.configuration.ackPendingMax
        return most > 0 && ackPending >= most ? .ackPendingFull : pass.hasMemory ? nil : .memoryFull
    }

    private mutating func nextOrderedStep(
        _ pass: DeliveryPass,
        _ host: any DispatchHost
    ) -> DeliveryStep {
        if let start = order?.resumeFrom {
            if let message = tracker.progress.open.first(from: start, where: { $0.deliveries == 0 })
            {
                return .resume(message)
            }
            order?.finishResuming()
        }
        if let position = nextReleased() { return .deliverOpen(position) }
        if let sequence = nextUnread(pass, host) { return .hold(sequence) }
        guard backlog?.isComplete != false else { return .stop(.scanning) }
        order?.advance(to: host.logTime, unread: max(pass.end, tracker.progress.marks.cursor))
        guard let position = nextReleased() else { return .stop(catchUp(pass)) }
        noteWatermark()
        return .deliverOpen(position)
    }

    private mutating func nextReleased() -> Int? {
        while let sequence = order?.next {
            if let position = heldPosition(of: sequence) { return position }
            order?.removeNext()  // It was delivered or reserved, or the topic has deleted it.
        }
        return nil
    }

    /// Returns the position of a message that waits for its turn in event-time order.
    private func heldPosition(of sequence: Sequence) -> Int? {
        guard let position = tracker.progress.open.position(of: sequence) else { return nil }
        let open = tracker.progress.open[position]
        return open.deliveries == 0 && open.stage == .waiting ? position : nil
    }

    private mutating func noteWatermark() {
        guard let watermark = order?.watermark(unread: tracker.progress.marks.cursor) else {
            return
        }
        tracker.updateMarks(.soon) { $0.watermark = watermark }
    }

    private func nextUnread(_ pass: DeliveryPass, _ host: any DispatchHost) -> Sequence? {
        guard pass.unread > 0 else { return nil }
        guard backlog == nil else { return backlog?.next }
        let cursor = tracker.progress.marks.cursor
        let hasGaps = pass.end.rawValue - cursor.rawValue > pass.unread
        return hasGaps ? host.firstKept(from: cursor) : cursor
    }

    /// Moves the cursor past the messages of other subjects, which a later filter must not revive.
    mutating func catchUp(_ pass: DeliveryPass) -> DeliveryStop {
        guard backlog?.isComplete != false else { return .scanning }
        if backlog != nil, pass.unread == 0, tracker.progress.marks.cursor < pass.end {
            tracker.updateMarks(.whenever) { $0.cursor = pass.end }
        }
        return .caughtUp
    }

    // MARK: Sending

    /// Performs a step, or returns `false` if its message must first be read from disk.
    private mutating func perform(
        _ step: DeliveryStep,
        _ pass: inout DeliveryPass,
        _ host: any DispatchHost
    ) -> Bool {
        switch step {
        case .stop(let stop):
            pass.stop = stop
            return true
        case .none:
            pass.budget -= 64
            return true
        case .readmit(let retry):
            readmit(retry, host)
            pass.budget -= 64
            return true
        case .deliver(let sequence):
            let readsAhead = keys?.readsAhead(for: sequence) ?? pass.readsAhead
            return host.withMessage(at: sequence, readsAhead: readsAhead) {
                send($0, at: nil, &pass, host)
            }
        case .deliverOpen(let position):
            let open = tracker.progress.open[position]
            let readsAhead =
                keys?.readsAhead(for: open.sequence)
                ?? (open.deliveries == 0 || redelivery.dueCount > 8)
            return host.withMessage(at: open.sequence, readsAhead: readsAhead) {
                send($0, at: position, &pass, host)
            }
        case .hold(let sequence):
            return host.withMessage(at: sequence, readsAhead: pass.readsAhead) { message in
                var open = OpenMessage(sequence: sequence)
                if order?.hold(message) == true { open.mark = .late }
                take(open, &pass)
                noteWatermark()
                pass.budget -= message.holdingCost
            }
        case .resume(let open):
            return host.withMessage(at: open.sequence, readsAhead: true) { message in
                order?.resume(message, isLate: open.isLate)
                pass.budget -= message.holdingCost
            }
        }
    }

    mutating func take(_ open: OpenMessage, _ pass: inout DeliveryPass) {
        noteRead(open.sequence, &pass)
        tracker.take(open)
    }

    private mutating func take(
        _ done: FinishedMessage,
        as outcome: Outcome,
        _ pass: inout DeliveryPass
    ) {
        noteRead(done.sequence, &pass)
        tracker.take(done, as: outcome)
    }

    private mutating func noteRead(_ sequence: Sequence, _ pass: inout DeliveryPass) {
        guard sequence >= tracker.progress.marks.cursor else { return }
        backlog?.remove(from: .zero, to: sequence.next)
        pass.unread -= 1
    }

    /// Sends a message, which is open at `position` or else is waiting or the next unread one.
    private mutating func send(
        _ message: Message,
        at position: Int?,
        _ pass: inout DeliveryPass,
        _ host: any DispatchHost
    ) {
        if message.body.internalID != nil, host.isForAnotherConsumer(message) {
            return skip(message, at: position, &pass)
        }
        let open = position.map { tracker.progress.open[$0] }
        let count = UInt64(open?.deliveries ?? 0) + 1
        var notes = DeliveryNotes(isLate: open?.isLate ?? false)
        if definition.configuration.priority.policy == .pinnedClient {
            notes.pin = priority.pinID(at: pass.time)
        }
        let isReserved = open?.stage == .reserved
        if pacer != nil, let until = paceEnd(for: message, open, pass), until > pass.now {
            pass.stop = .throttled(until: until)
            return
        }
        if message.length > MessageSize.large, !host.hasSpace(forLarge: message) {
            pass.stop = .congested
            return
        }
        if let jobs { return jobs.reserve(message, at: position, &self, &pass, host) }
        if pass.demand > 0, !isReserved {
            return reserve(message.sequence, storedFrom: message.time, at: position, &pass)
        }
        let delivery = pass.delivery(of: message, count: count, tracker.progress)
        if delivery.pending == 0, count == 1, open != nil || keys != nil,
            backlog?.isComplete == false
        {
            // Clients take 0 to mean that they have caught up.
            pass.stop = .scanning
            return
        }
        if push == nil, pulls.bytesLeft > 0,
            case let size = host.size(of: message, delivery, notes: notes), size > pulls.bytesLeft
        {
            pass.budget -= 256 + (message.body.headers?.count ?? 0)
            return pulls.refuseForSize(host)
        }
        if let id = notes.pin {
            let timeout = definition.configuration.priority.timeout
            priority.pinCurrent(of: &pulls, id: id, timeout: timeout, host)
        }
        let size = host.send(message, delivery, notes: notes, to: push?.subject ?? pulls.inbox)
        record(delivery, length: UInt32(clamping: message.length), at: position, &pass)
        pacer?.didDeliver(message, size: size, isFirstDelivery: count == 1, at: pass.now)
        didSend(delivery, size: size, wasReserved: isReserved, &pass, host)
    }

    /// Returns the time from which the pacer lets a message be reserved, or else be sent.
    func paceEnd(
        for message: Message,
        _ open: OpenMessage?,
        _ pass: DeliveryPass
    ) -> Instant? {
        let isReserved = open?.stage == .reserved
        return pacer?.earliest(
            for: message,
            isFirstDelivery: open?.deliveries ?? 0 == 0,
            after: isReserved ? 0 : reservations.count,
            lead: isReserved || pass.demand == 0 ? RateLimiter.Lead() : lead
        )
    }

    mutating func didSend(
        _ delivery: Delivery,
        size: Int,
        wasReserved: Bool,
        _ pass: inout DeliveryPass,
        _ host: any DispatchHost
    ) {
        pass.budget -= size + 32
        lastDelivery = pass.now
        if let kept = spare?.sequence, kept <= delivery.sequence { spare = nil }
        if wasReserved {
            reservations.popFirst()
            reservations.lastUse = pass.now
            // The demand stays above 0, so that no message goes out without a reservation.
            if push == nil, pass.demand > 1 { pass.demand -= 1 }
        }
        keys?.didSend(delivery.sequence, size: size, wasReserved: wasReserved, now: pass.now)
        if push == nil {
            // Consecutive messages for one client cost less, and the others get theirs in any case.
            let isCovered = wasReserved && reservations.count + 1 >= pulls.demand
            pulls.didDeliver(size: size, keepsTurn: isCovered, at: pass.now, host)
        } else {
            push?.didDeliver(size: size, number: delivery.consumerSequence, at: pass.now, host)
            requestFlowAcknowledgement(isIdle: false, host)
        }
    }

    /// Makes a message done without a delivery.
    private mutating func skip(_ message: Message, at position: Int?, _ pass: inout DeliveryPass) {
        pass.budget -= 64
        if let position {
            tracker.finish(at: position, as: .unknown)
            keys?.scheduler.close(message.sequence, now: pass.now)
        } else {
            let length = UInt32(clamping: message.length)
            take(FinishedMessage(sequence: message.sequence, length: length), as: .unknown, &pass)
        }
    }

    mutating func record(
        _ delivery: Delivery,
        length: UInt32,
        at position: Int?,
        _ pass: inout DeliveryPass
    ) {
        var urgency = LogUrgency.soon
        if let position { urgency = redelivery.noteDelivery(of: tracker.progress.open[position]) }
        tracker.updateMarks(urgency) { marks in
            marks.delivered.consumer = delivery.consumerSequence
            marks.delivered.stream = max(marks.delivered.stream, delivery.sequence)
            marks.oldestTime = min(marks.oldestTime, delivery.time)
        }
        guard definition.configuration.ackPolicy != .none else {
            if let position { return tracker.finish(at: position, as: .acknowledged) }
            let done = FinishedMessage(sequence: delivery.sequence, length: length)
            take(done, as: .acknowledged, &pass)
            return tracker.raiseFloor()
        }
        var open =
            position.map { tracker.progress.open[$0] } ?? OpenMessage(sequence: delivery.sequence)
        if open.deliveries == 0 {
            (open.firstDelivery, open.firstSent) = (
                delivery.consumerSequence, CoarseInstant(pass.now)
            )
        }
        open.countDelivery()
        open.deadline = redelivery.beginLease(of: open, at: pass.now)
        open.dueAt = Timestamp(deadline: open.deadline, now: pass.now, time: pass.time)
        (open.time, open.length, open.wait, open.stage) = (delivery.time, length, .ack, .waiting)
        guard let position else { return take(open, &pass) }
        tracker.update(at: position, urgency) { $0 = open }
    }
}

extension Message {
    /// The work of holding a message, whose subject and headers are decoded.
    fileprivate var holdingCost: Int {
        64 + (body.subject?.count ?? 0) + (body.headers?.count ?? 0)
    }
}
