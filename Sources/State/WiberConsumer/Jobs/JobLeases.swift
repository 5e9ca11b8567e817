import WiberBase

/// Gives a queue's jobs to its pulls, on the leader (docs/design/jobs.md#answers-and-leases).
///
/// A job is charged to its pull when it is reserved, so the log can name the pull and its lease.
/// The job is sent after the commit, and the pull's final status follows it.
///
/// This is a class so that other consumers pay only for a reference.
final class JobLeases {
    /// The pull that a reserved job goes to.
    struct Claim {
        let pull: PullQueue.Pull
        /// The ``Recipient/number``.
        let number: UInt64
        /// The bytes that are charged to the pull.
        let size: Int
        let pin: UInt64?
    }

    /// The time for which a worker with a full connection can hold up the jobs of the others.
    private static let patience = Instant.Span.milliseconds(20)
    /// The most channels that the leader tracks before it clears its table of them.
    private static let channelsMax = 4_096

    private(set) var starts = JobStarts()
    var runTimes = RunTimes()
    /// A random start keeps the numbers of different leaders apart.
    private var lastNumber: UInt64
    /// The number of the last job that was sent on each channel.
    private var lastSent: [ChannelID: UInt64] = [:]
    private var named: NamedPulls
    private let logsFirstDeliveries: Bool
    private let isFIFO: Bool
    let workers: WorkerRoster

    init(_ progress: ConsumerProgress, _ host: any DispatchHost) {
        lastNumber = host.random() >> 2
        named = NamedPulls(progress.open)
        logsFirstDeliveries = host.logsFirstDeliveries
        isFIFO = host.isFIFOQueue
        workers = WorkerRoster(at: host.now)
    }

    func memoryBytes(reservedCount: Int) -> Int {
        64 * reservedCount + 32 * lastSent.count + named.memoryBytes + workers.memoryBytes
            + runTimes.memoryBytes
    }

    // MARK: Reserving

    /// Reserves a job for the pull whose turn it is, unless it exceeds that pull's `max_bytes`.
    func reserve(
        _ job: Message,
        at position: Int?,
        _ queue: inout Dispatcher,
        _ pass: inout DeliveryPass,
        _ host: any DispatchHost
    ) {
        var size = 0
        if queue.pulls.bytesLeft > 0 {
            var open =
                position.map { queue.tracker.progress.open[$0] } ?? .init(sequence: job.sequence)
            open.countDelivery()
            var delivery = pass.delivery(
                of: job,
                count: UInt64(open.deliveries),
                queue.tracker.progress
            )
            delivery.consumerSequence &+= queue.reservations.count
            var notes = DeliveryNotes(for: open, pin: pin(of: queue, at: pass.time))
            if queue.pulls.current.request.wantsTimes { notes.firstDelivery = pass.time }
            notes.follows = queue.pulls.current.batchEnd
            size = host.size(of: job, delivery, notes: notes)
            pass.budget -= 256 + (job.body.headers?.count ?? 0)
            guard size <= queue.pulls.bytesLeft else { return queue.pulls.refuseForSize(host) }
        }
        reserve(job.sequence, storedFrom: job.time, size: size, at: position, &queue, &pass, host)
        guard let limit = host.attemptLimit(of: job) else { return }
        queue.tracker.setAttemptLimit(limit, of: job.sequence)
    }

    /// Reserves a job for the pull whose turn it is, and charges that pull `size` bytes.
    func reserve(
        _ sequence: Sequence,
        storedFrom time: Timestamp,
        size: Int,
        at position: Int?,
        _ queue: inout Dispatcher,
        _ pass: inout DeliveryPass,
        _ host: any DispatchHost
    ) {
        let pin = pin(of: queue, at: pass.time)
        if let pin {
            let timeout = queue.definition.configuration.priority.timeout
            queue.priority.pinCurrent(of: &queue.pulls, id: pin, timeout: timeout, host)
        }
        let claim = claim(queue.pulls.current, size: size, pin: pin)
        pass.reserve(sequence, storedFrom: time, at: position, claim: claim, &queue)
        assign(sequence, to: claim, &queue)
        noteFirstDelivery(of: sequence, claim.pull, at: pass.time, &queue)
        if isFIFO, claim.pull.request.takesKeyBatches, !claim.pull.request.id.isEmpty {
            claim.pull.batchEnd = sequence
            return queue.pulls.didDeliver(size: size, keepsTurn: true, at: pass.now, host)
        }
        // Consecutive jobs for one worker cost less, if the others get theirs in any case.
        let demand = queue.pulls.demand
        let most = queue.definition.configuration.ackPendingMax
        let keepsTurn =
            queue.keys == nil && queue.pacer == nil && pass.unread >= demand
            && (most == 0 || UInt64(queue.tracker.progress.open.count) + demand <= most)
        queue.pulls.didDeliver(size: size, keepsTurn: keepsTurn, at: pass.now, host)
    }

    private func pin(of queue: borrowing Dispatcher, at time: Timestamp) -> UInt64? {
        guard queue.definition.configuration.priority.policy == .pinnedClient else { return nil }
        return queue.priority.pinID(at: time)
    }

    private func claim(_ pull: PullQueue.Pull, size: Int, pin: UInt64?) -> Claim {
        lastNumber += 1
        pull.reservedCount += 1
        if pull.firstNumber == nil { pull.firstNumber = lastNumber }
        return Claim(pull: pull, number: lastNumber, size: size, pin: pin)
    }

    private func assign(_ sequence: Sequence, to claim: Claim, _ queue: inout Dispatcher) {
        let request = claim.pull.request
        var channel = request.origin.channel?.rawValue ?? 0
        // Another copy of the pull may have delivered the job, so no node may return it.
        if queue.tracker.progress.unfinished(sequence)?.terms.isRepeat == true { channel = 0 }
        if Mutant.repeatedJobReturned.isOn { channel = request.origin.channel?.rawValue ?? 0 }
        let recipient = Recipient(pull: request.digest, channel: channel, number: claim.number)
        queue.tracker.setRecipient(recipient, of: sequence)
        workers.assign(sequence, to: request.worker, queue.tracker.progress.open)
        guard recipient.pull != 0 else { return }
        named.add(sequence, to: recipient.pull)
        named.prune(queue.tracker.progress.open)
    }

    /// Gives a job that was just reserved the time of its first delivery, unless it has one.
    ///
    /// The time is logged with the reservation, so no worker sees a time that a leader can lose.
    private func noteFirstDelivery(
        of sequence: Sequence,
        _ pull: PullQueue.Pull,
        at time: Timestamp,
        _ queue: inout Dispatcher
    ) {
        guard logsFirstDeliveries || pull.request.wantsTimes,
            let position = queue.tracker.progress.open.position(of: sequence),
            queue.tracker.progress.open[position].deliveries == 0
                || queue.tracker.progress.open.firstDeliveries[sequence] == .zero
        else { return }
        queue.tracker.setFirstDelivery(time, of: sequence)
    }

    /// Returns the position of a reserved job, unless it has ended or gone to another pull.
    private func position(of entry: Reservations.Entry, _ queue: borrowing Dispatcher) -> Int? {
        let number = queue.tracker.progress.open.recipient(of: entry.sequence)?.number
        return number == entry.claim?.number ? queue.reservedPosition(of: entry.sequence) : nil
    }

    /// Lets reserved jobs wait again or resume their leases, and their pulls ask for others.
    func undo(_ entries: [Reservations.Entry], _ queue: inout Dispatcher, at now: Instant) {
        for entry in entries {
            if let claim = entry.claim { queue.pulls.refund(claim.pull, size: claim.size) }
        }
        for entry in entries.reversed() {
            guard let position = position(of: entry, queue) else { continue }
            if queue.redelivery.resumeLease(at: position, &queue.tracker) { continue }
            queue.tracker.setRecipient(nil, of: entry.sequence)
            guard !queue.redelivery.overdue.expire(at: position, &queue.tracker) else { continue }
            queue.unreserve(at: position, now)
        }
    }

    // MARK: Sending

    /// Sends the jobs whose reservations are committed, and returns why the run must stop, if so.
    func sendGranted(
        _ queue: inout Dispatcher,
        _ pass: inout DeliveryPass,
        _ host: any DispatchHost
    ) -> DeliveryStop? {
        var reached: PullQueue.Pull?
        var stop: DeliveryStop?
        while stop == nil, let entry = queue.reservations.granted, let claim = entry.claim {
            guard pass.budget > 0 else { return .yielded }
            guard let position = position(of: entry, queue) else {
                queue.reservations.popFirst()
                queue.pulls.refund(claim.pull, size: claim.size)
                pass.budget -= 64
                continue
            }
            let reach = claim.pull === reached ? .open : reach(of: claim.pull, host)
            guard reach == .open else {
                if reach == .congested, awaits(claim.pull, at: pass.now) { return .congested }
                undoUnreachable(&queue, host)
                return .yielded  // The scheduler of keys learns of those jobs in the next run.
            }
            guard queue.tokenTime(after: pass.now) == nil else { break }
            if isFIFO, let stop = checkOrder(of: entry.sequence, claim.pull, &queue, host) {
                return stop
            }
            reached = claim.pull
            stop = .reading
            _ = host.withMessage(at: entry.sequence, readsAhead: readsAhead(position, queue)) {
                stop = send($0, at: position, claim, &queue, &pass, host)
            }
        }
        return stop
    }

    private func reach(of pull: PullQueue.Pull, _ host: any DispatchHost) -> Reach {
        pull.isWithdrawn ? .none : host.reach(of: pull.inbox, .anyone)
    }

    /// Undoes the reservations of all pulls that cannot take their jobs, and those of `refused`.
    ///
    /// The others wait for another commit. The next job on a channel tells its node that no earlier
    /// one is missing, which must still be true if this leader fails.
    private func undoUnreachable(
        and refused: PullQueue.Pull? = nil,
        _ queue: inout Dispatcher,
        _ host: any DispatchHost
    ) {
        var unsent: [Reservations.Entry] = []
        let entries = queue.reservations.removeAll()
        for entry in entries {
            if let pull = entry.claim?.pull, pull !== refused, reach(of: pull, host) == .open {
                queue.reservations.append(entry, at: host.now)
            } else {
                unsent.append(entry)
            }
        }
        queue.pulls.add(steps: entries.count)
        undo(unsent, &queue, at: host.now)
    }

    private func readsAhead(_ position: Int, _ queue: borrowing Dispatcher) -> Bool {
        let open = queue.tracker.progress.open[position]
        return queue.keys?.readsAhead(for: open.sequence) ?? (open.deliveries == 0)
    }

    private func awaits(_ pull: PullQueue.Pull, at now: Instant) -> Bool {
        let since = pull.congestedSince ?? now
        pull.congestedSince = since
        return now < since + Self.patience
    }

    private func send(
        _ job: Message,
        at position: Int,
        _ claim: Claim,
        _ queue: inout Dispatcher,
        _ pass: inout DeliveryPass,
        _ host: any DispatchHost
    ) -> DeliveryStop? {
        guard !host.isExpired(job) else {
            if !queue.redelivery.resumeLease(at: position, &queue.tracker) {
                queue.tracker.expire(at: position)
            }
            return nil  // The next step finds the reservation without its job.
        }
        var open = queue.tracker.progress.open[position]
        if let until = pass.paceEnd(for: job, open, queue), until > pass.now {
            return .throttled(until: until)
        }
        guard job.length <= MessageSize.large || host.hasSpace(forLarge: job) else {
            return .congested
        }
        let isFirst = open.deliveries == 0
        if isFirst { starts.add(due: job.time, at: pass.time, now: pass.now) }
        open.countDelivery()
        var delivery = pass.delivery(
            of: job,
            count: UInt64(open.deliveries),
            queue.tracker.progress
        )
        if !isFirst, delivery.count == 1 { delivery.pending = queue.pendingCount(host) }
        var notes = DeliveryNotes(for: open, pin: claim.pin)
        if claim.pull.request.wantsTimes {
            notes.firstDelivery = queue.tracker.progress.open.firstDeliveries[job.sequence]
        }
        if isFIFO, claim.pull.request.takesKeyBatches {
            notes.follows = unfinishedJobs(before: job.sequence, queue).last {
                claim.pull.sentJobs.contains($0)
            }
            claim.pull.sentJobs = claim.pull.sentJobs.suffix(KeyBatches.lengthMax) + [job.sequence]
        }
        notes.position = claim.pull.request.origin.channel.map { advance($0, to: claim.number) }
        let size = host.send(job, delivery, notes: notes, to: claim.pull.inbox)
        pass.record(delivery, length: UInt32(clamping: job.length), at: position, &queue)
        queue.pacer?.didDeliver(job, size: size, isFirstDelivery: isFirst, at: pass.now)
        queue.keys?.didSend(job.sequence, size: size, wasReserved: true, now: pass.now)
        queue.reservations.popFirst()
        queue.lastDelivery = pass.now
        pass.budget -= size + 32
        claim.pull.didSendReserved(host)
        return nil
    }

    private func advance(_ channel: ChannelID, to number: UInt64) -> ChannelPosition {
        if lastSent.count > Self.channelsMax { lastSent = [:] }
        let previous = lastSent.updateValue(number, forKey: channel) ?? number - 1
        return ChannelPosition(channel, previous: previous, number: number)
    }

    // MARK: Batches of one key

    /// Returns the step that gives the current pull the next job of its last key, if it may have it.
    func continueBatch(
        _ queue: borrowing Dispatcher,
        obstacle: DeliveryStop?,
        now: Instant
    ) -> DeliveryStep? {
        guard isFIFO, let last = queue.pulls.current.batchEnd, let keys = queue.keys,
            keys.knowsOpenKeys, holds(last, queue.pulls.current, queue),
            holdsJobs(before: last, queue.pulls.current, queue)
        else { return nil }
        return keys.nextStep(after: last, queue.tracker.progress, obstacle: obstacle, now: now)
    }

    /// Returns why a job of a FIFO queue must not be sent now, or `nil` if it may.
    ///
    /// A new leader repeats a pull before it knows the keys. The lease of an earlier job may have
    /// ended since it was sent, but any other pull gets that job only after this one.
    private func checkOrder(
        of sequence: Sequence,
        _ pull: PullQueue.Pull,
        _ queue: inout Dispatcher,
        _ host: any DispatchHost
    ) -> DeliveryStop? {
        guard let keys = queue.keys else { return nil }
        guard keys.knowsOpenKeys else { return keys.stopForKeys }
        if Mutant.sqsGroupShared.isOn { return nil }
        let earlier = unfinishedJobs(before: sequence, queue)
        guard !earlier.allSatisfy(pull.sentJobs.contains) else { return nil }
        undoUnreachable(and: pull, &queue, host)
        return .yielded
    }

    /// Returns whether a pull has all known jobs that precede one in its key.
    private func holdsJobs(
        before sequence: Sequence,
        _ pull: PullQueue.Pull,
        _ queue: borrowing Dispatcher
    ) -> Bool {
        for earlier in unfinishedJobs(before: sequence, queue) where !holds(earlier, pull, queue) {
            return false
        }
        return true
    }

    /// Returns the jobs in flight that precede one in its key, without the dead ones.
    private func unfinishedJobs(before job: Sequence, _ queue: borrowing Dispatcher) -> [Sequence] {
        let open = queue.tracker.progress.open
        return (queue.keys?.scheduler.batch(with: job) ?? []).filter { earlier in
            earlier < job && open.position(of: earlier).map { open[$0].stage != .dead } == true
        }
    }

    /// Returns whether a job is reserved for a pull or was sent to it, and is untouched since.
    private func holds(
        _ sequence: Sequence,
        _ pull: PullQueue.Pull,
        _ queue: borrowing Dispatcher
    ) -> Bool {
        guard let recipient = queue.tracker.progress.open.recipient(of: sequence),
            let first = pull.firstNumber
        else { return false }
        return (first...lastNumber).contains(recipient.number)
            && recipient.pull == pull.request.digest
    }

    // MARK: Repeated pulls

    /// Ends the incomplete pull with the same ID and user, or returns why the request is refused.
    static func admit(_ request: PullRequest, to queue: inout Dispatcher) -> ConsumerStatus? {
        guard let jobs = queue.jobs else {
            if request.wantsTimes { return .badRequest("only a job queue accepts wiber_times") }
            guard request.lease != nil || !request.id.isEmpty else { return nil }
            return .badRequest("only a job queue accepts a lease or an ID for a pull")
        }
        // It would take the running jobs of all other workers.
        guard request.resumeAfter == nil else {
            return .badRequest("a job queue cannot resume after a delivery")
        }
        guard let old = jobs.named.pull(request.digest), old.isWaiting || old.reservedCount > 0
        else { return nil }
        // Each repeat reserves the jobs again, and the earlier reservations stay until the commit.
        guard old.reservedCount == 0 || queue.reservations.count < 2 * Reservations.countMax else {
            return .tooManyWaiting
        }
        old.isWithdrawn = true
        if old.isWaiting { queue.pulls.withdraw { $0 === old } }
        return nil
    }

    /// Reserves the untouched jobs of an earlier pull with the same ID, if there are any.
    ///
    /// - Returns: Whether there were any. The pull then gets no other jobs.
    func repeatJobs(
        for pull: PullQueue.Pull,
        _ queue: inout Dispatcher,
        _ host: any DispatchHost
    )
        -> Bool
    {
        let digest = pull.request.digest
        guard digest != 0 else { return false }
        let earlier = named.replace(digest, with: pull, queue.tracker.progress.open)
        queue.pulls.add(steps: earlier.count)
        for sequence in earlier {
            guard pull.remainder.messages > 0,
                let position = queue.tracker.progress.open.position(of: sequence),
                case let open = queue.tracker.progress.open[position],
                isRepeatable(open, queue.redelivery.policy, at: host.now),
                !isFIFO || holdsJobs(before: sequence, pull, queue)
            else {
                named.add(sequence, to: digest)
                continue
            }
            queue.tracker.update(at: position, .now) { job in
                if job.stage != .reserved { job.terms.isRepeat = true }
                job.terms.adopt(pull.request)
                job.stage = .reserved
                job.wait = .send
            }
            let claim = claim(pull, size: 0, pin: pull.request.pin)
            queue.reservations.append(.init(sequence: sequence, claim: claim), at: host.now)
            assign(sequence, to: claim, &queue)
            noteFirstDelivery(of: sequence, pull, at: host.time, &queue)
            _ = pull.take(size: 0, at: host.now)
        }
        guard pull.isServed else { return false }
        if pull.remainder.messages > 0 || pull.remainder.bytes > 0 {
            pull.end(with: pull.request.isNoWait ? .noMessages : .timeout(pull.remainder), host)
        }
        return true
    }

    private func isRepeatable(_ job: OpenMessage, _ policy: RetryPolicy, at now: Instant) -> Bool {
        guard job.mark != .canceling else { return false }
        guard job.isLeased else { return job.stage == .reserved }
        return policy.elapsed(of: job, at: now) <= NamedPulls.lifetime
    }

    // MARK: Channels

    /// Releases a job that its node could not pass on, unless it has gone to another pull since.
    func takeBack(
        _ sequence: Sequence,
        from position: ChannelPosition,
        _ queue: inout Dispatcher,
        _ host: any DispatchHost
    ) {
        guard let recipient = queue.tracker.progress.open.recipient(of: sequence),
            recipient.channel == position.channel.rawValue, recipient.number == position.number,
            let place = queue.tracker.progress.open.position(of: sequence),
            queue.tracker.progress.open[place].isLeased
        else { return }
        Self.release(at: place, after: 0, &queue, host)
    }

    /// Releases the jobs of a closed channel that its node has not passed on, and drops its pulls.
    func close(_ report: ChannelReport, _ queue: inout Dispatcher, _ host: any DispatchHost) {
        lastSent[report.channel] = nil
        queue.pulls.withdraw { $0.request.origin.channel == report.channel }
        queue.reservations.forEachClaim { claim in
            if claim.pull.request.origin.channel == report.channel { claim.pull.isWithdrawn = true }
        }
        var lost: [Sequence] = []
        let open = queue.tracker.progress.open
        open.visitAll { job in
            guard job.isLeased, let recipient = open.recipient(of: job.sequence),
                recipient.channel == report.channel.rawValue, !report.contains(recipient.number)
            else { return }
            lost.append(job.sequence)
        }
        queue.pulls.add(steps: open.count)
        for sequence in lost {
            guard let position = queue.tracker.progress.open.position(of: sequence) else {
                continue
            }
            Self.release(at: position, after: 0, &queue, host)
        }
    }
}

extension DeliveryNotes {
    fileprivate init(for job: OpenMessage, pin: UInt64?) {
        self.init()
        self.pin = pin
        if job.terms.releases > 0 { attempt = UInt64(job.attempts) }
    }
}
