import WiberBase

/// Reserving and sending a message, and recording its delivery.
extension DeliveryPass {
    /// Performs a step, or returns `false` if its message must first be read from disk.
    mutating func perform(
        _ step: DeliveryStep,
        _ consumer: inout Dispatcher,
        _ host: any DispatchHost
    ) -> Bool {
        switch step {
        case .stop(let stop):
            self.stop = stop
            return true
        case .none:
            budget -= 64
            return true
        case .readmit(let retry):
            consumer.readmit(retry, host)
            budget -= 64
            return true
        case .deliver(let sequence):
            let readsAhead = consumer.keys?.readsAhead(for: sequence) ?? self.readsAhead
            return host.withMessage(at: sequence, readsAhead: readsAhead) {
                send($0, at: nil, &consumer, host)
            }
        case .deliverOpen(let position):
            let open = consumer.tracker.progress.open[position]
            if consumer.redelivery.policy.diesAtNextPull(open, in: consumer.tracker.progress) {
                consumer.redelivery.giveUp(at: position, &consumer.tracker, host)
                consumer.keys?.dropTurn(&consumer.tracker, now: now)
                budget -= 64
                return true
            }
            let readsAhead =
                consumer.keys?.readsAhead(for: open.sequence)
                ?? (open.deliveries == 0 || consumer.redelivery.dueCount > 8)
            return host.withMessage(at: open.sequence, readsAhead: readsAhead) {
                send($0, at: position, &consumer, host)
            }
        case .hold(let sequence):
            return host.withMessage(at: sequence, readsAhead: readsAhead) { message in
                var open = OpenMessage(sequence: sequence)
                if consumer.order?.hold(message) == true { open.mark = .late }
                take(open, &consumer)
                noteWatermark(&consumer)
                budget -= message.holdingCost
            }
        case .resume(let open):
            return host.withMessage(at: open.sequence, readsAhead: true) { message in
                consumer.order?.resume(message, isLate: open.isLate)
                budget -= message.holdingCost
            }
        }
    }

    /// Reserves a message, which is open at `position` or else is waiting or the next unread one.
    mutating func reserve(
        _ sequence: Sequence,
        storedFrom oldest: Timestamp,
        at position: Int?,
        claim: JobLeases.Claim? = nil,
        _ consumer: inout Dispatcher
    ) {
        func mark(_ open: inout OpenMessage) {
            (open.stage, open.wait, open.dueAt) = (.reserved, .send, .zero)
            open.terms.adopt(claim?.pull.request)
        }
        // The next leader must accept the acknowledgement.
        consumer.tracker.updateMarks(.now) { $0.oldestTime = min($0.oldestTime, oldest) }
        if let position {
            consumer.tracker.update(at: position, .now, mark)
        } else {
            var open = OpenMessage(sequence: sequence)
            mark(&open)
            take(open, &consumer)
        }
        consumer.keys?.endTurn(now: now)
        consumer.reservations.append(Reservations.Entry(sequence: sequence, claim: claim), at: now)
        budget -= 64
        if Mutant.sentBeforeReserved.isOn {
            consumer.reservations.grant(before: consumer.reservations.end, after: .seconds(0))
        }
        if Mutant.uncommittedJobSent.isOn, sequence >= end {
            consumer.reservations.grant(before: consumer.reservations.end, after: .seconds(0))
            stop = .yielded
        }
    }

    private mutating func take(_ open: OpenMessage, _ consumer: inout Dispatcher) {
        noteRead(open.sequence, &consumer)
        consumer.tracker.take(open)
    }

    private mutating func take(
        _ done: FinishedMessage,
        as outcome: Outcome,
        _ consumer: inout Dispatcher
    ) {
        noteRead(done.sequence, &consumer)
        consumer.tracker.take(done, as: outcome)
    }

    private mutating func noteRead(_ sequence: Sequence, _ consumer: inout Dispatcher) {
        guard sequence >= consumer.tracker.progress.marks.cursor else { return }
        consumer.backlog?.remove(from: .zero, to: sequence.next)
        if sequence < end { unread -= 1 } else { uncommitted += 1 }
    }

    /// Sends a message, which is open at `position` or else is waiting or the next unread one.
    private mutating func send(
        _ message: Message,
        at position: Int?,
        _ consumer: inout Dispatcher,
        _ host: any DispatchHost
    ) {
        if message.body.internalID != nil, host.isForAnotherConsumer(message) {
            return skip(message, at: position, &consumer)
        }
        let open = position.map { consumer.tracker.progress.open[$0] }
        let count = UInt64(open?.deliveries ?? 0) + 1
        var notes = DeliveryNotes(isLate: open?.isLate ?? false)
        if consumer.definition.configuration.priority.policy == .pinnedClient {
            notes.pin = consumer.priority.pinID(at: time)
        }
        let isReserved = open?.stage == .reserved
        if consumer.pacer != nil, let until = paceEnd(for: message, open, consumer), until > now {
            stop = .throttled(until: until)
            return
        }
        if message.length > MessageSize.large, !host.hasSpace(forLarge: message) {
            stop = .congested
            return
        }
        if let jobs = consumer.jobs {
            return jobs.reserve(message, at: position, &consumer, &self, host)
        }
        if demand > 0, !isReserved {
            return reserve(message.sequence, storedFrom: message.time, at: position, &consumer)
        }
        let delivery = self.delivery(of: message, count: count, consumer.tracker.progress)
        if delivery.pending == 0, count == 1, open != nil || consumer.keys != nil,
            consumer.backlog?.isComplete == false
        {
            // Clients take 0 to mean that they have caught up.
            stop = .scanning
            return
        }
        if consumer.push == nil, consumer.pulls.bytesLeft > 0,
            case let size = host.size(of: message, delivery, notes: notes),
            size > consumer.pulls.bytesLeft
        {
            budget -= 256 + (message.body.headers?.count ?? 0)
            return consumer.pulls.refuseForSize(host)
        }
        if let id = notes.pin {
            let timeout = consumer.definition.configuration.priority.timeout
            consumer.priority.pinCurrent(of: &consumer.pulls, id: id, timeout: timeout, host)
        }
        let size = host.send(
            message,
            delivery,
            notes: notes,
            to: consumer.push?.subject ?? consumer.pulls.inbox
        )
        record(delivery, length: UInt32(clamping: message.length), at: position, &consumer)
        consumer.pacer?.didDeliver(message, size: size, isFirstDelivery: count == 1, at: now)
        didSend(delivery, size: size, wasReserved: isReserved, &consumer, host)
    }

    /// Returns the time from which the pacer lets a message be reserved, or else be sent.
    func paceEnd(for message: Message, _ open: OpenMessage?, _ consumer: Dispatcher) -> Instant? {
        let isReserved = open?.stage == .reserved
        return consumer.pacer?.earliest(
            for: message,
            isFirstDelivery: open?.deliveries ?? 0 == 0,
            after: isReserved ? 0 : consumer.reservations.count,
            lead: isReserved || demand == 0 ? RateLimiter.Lead() : consumer.lead
        )
    }

    mutating func didSend(
        _ delivery: Delivery,
        size: Int,
        wasReserved: Bool,
        _ consumer: inout Dispatcher,
        _ host: any DispatchHost
    ) {
        budget -= size + 32
        consumer.lastDelivery = now
        if let kept = consumer.spare?.sequence, kept <= delivery.sequence { consumer.spare = nil }
        if wasReserved {
            consumer.reservations.popFirst()
            consumer.reservations.lastUse = now
            // The demand stays above 0, so that no message goes out without a reservation.
            if consumer.push == nil, demand > 1 { demand -= 1 }
        }
        consumer.keys?.didSend(delivery.sequence, size: size, wasReserved: wasReserved, now: now)
        if consumer.push == nil {
            // Consecutive messages for one client cost less, and the others get theirs in any case.
            let isCovered = wasReserved && consumer.reservations.count + 1 >= consumer.pulls.demand
            consumer.pulls.didDeliver(size: size, keepsTurn: isCovered, at: now, host)
        } else {
            consumer.push?.didDeliver(size: size, number: delivery.consumerSequence, at: now, host)
            consumer.requestFlowAcknowledgement(isIdle: false, host)
        }
    }

    /// Makes a message done without a delivery.
    private mutating func skip(_ message: Message, at position: Int?, _ consumer: inout Dispatcher)
    {
        budget -= 64
        if let position {
            consumer.tracker.finish(at: position, as: .unknown)
            consumer.keys?.scheduler.close(message.sequence, now: now)
        } else {
            let length = UInt32(clamping: message.length)
            take(
                FinishedMessage(sequence: message.sequence, length: length),
                as: .unknown,
                &consumer
            )
        }
    }

    mutating func record(
        _ delivery: Delivery,
        length: UInt32,
        at position: Int?,
        _ consumer: inout Dispatcher
    ) {
        var urgency = LogUrgency.soon
        if let position {
            urgency = consumer.redelivery.noteDelivery(of: consumer.tracker.progress.open[position])
        }
        consumer.tracker.updateMarks(urgency) { marks in
            marks.delivered.consumer = delivery.consumerSequence
            marks.delivered.stream = max(marks.delivered.stream, delivery.sequence)
            marks.oldestTime = min(marks.oldestTime, delivery.time)
        }
        guard consumer.definition.configuration.ackPolicy != .none else {
            if let position { return consumer.tracker.finish(at: position, as: .acknowledged) }
            let done = FinishedMessage(sequence: delivery.sequence, length: length)
            take(done, as: .acknowledged, &consumer)
            return consumer.tracker.raiseFloor()
        }
        var open =
            position.map { consumer.tracker.progress.open[$0] }
            ?? OpenMessage(sequence: delivery.sequence)
        if open.deliveries == 0 {
            (open.firstDelivery, open.firstSent) = (
                delivery.consumerSequence, CoarseInstant(now)
            )
        }
        open.countDelivery()
        open.deadline = consumer.redelivery.beginLease(of: open, at: now)
        open.dueAt = Timestamp(deadline: open.deadline, now: now, time: time)
        (open.time, open.length, open.wait, open.stage) = (delivery.time, length, .ack, .waiting)
        guard let position else { return take(open, &consumer) }
        consumer.tracker.update(at: position, urgency) { $0 = open }
    }
}

extension Message {
    /// The work of holding a message, whose subject and headers are decoded.
    fileprivate var holdingCost: Int {
        64 + (body.subject?.count ?? 0) + (body.headers?.count ?? 0)
    }
}
