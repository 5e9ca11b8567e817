import WiberBase

/// The pull requests that wait for messages.
///
/// They are served in turn, one message each.
struct PullQueue {
    /// A request, which is a class so that reading one field does not copy the others.
    final class Pull {
        let inbox: [UInt8]
        var request: PullRequest
        /// The topic's next sequence when the request arrived, including uncommitted messages.
        let horizon: Sequence
        let expiry: Instant
        var remainder: ConsumerStatus.Remainder
        var nextHeartbeat: Instant
        /// The run in which the inbox was last found reachable.
        var checkedIn: UInt64 = 0
        /// The number of jobs that are charged to the request, and wait for their commit.
        var reservedCount = 0
        /// Whether the request is among those that wait.
        fileprivate(set) var isWaiting = false
        /// The status with which the request has ended, which must follow its reserved jobs.
        fileprivate var lastStatus: ConsumerStatus?
        /// Whether nothing more may be sent for the request.
        var isWithdrawn = false
        /// The time since which a reserved job has waited for a full connection.
        var congestedSince: Instant?
        /// The ``Recipient/number`` of the first job that was reserved for the request.
        var firstNumber: UInt64?
        /// The last job that was reserved for the request, if the next one of its key may follow.
        var batchEnd: Sequence?
        /// The last jobs of a FIFO queue that were sent for the request.
        var sentJobs: [Sequence] = []

        /// Whether the request has received a message.
        var isServed: Bool { remainder.messages < request.batch }
        /// Whether the request ends once the consumer has no more messages.
        ///
        /// A no-wait request with an expiry waits for its first message, as in nats-server.
        fileprivate var isImpatient: Bool { request.isNoWait && (isServed || request.expiry == 0) }

        init(_ request: PullRequest, inbox: [UInt8], horizon: Sequence, now: Instant) {
            self.inbox = inbox
            self.request = request
            self.horizon = horizon
            expiry = now.adding(limit: request.expiry)
            nextHeartbeat = now.adding(limit: request.heartbeat)
            remainder = .init(messages: max(1, request.batch), bytes: request.bytesMax)
        }

        /// Sends the request's final status, as soon as its reserved jobs are sent.
        func end(with status: ConsumerStatus, _ host: any DispatchHost) {
            if reservedCount > 0 { lastStatus = status } else { host.send(status, to: inbox) }
        }

        /// Notes that a reserved job was sent.
        func didSendReserved(_ host: any DispatchHost) {
            reservedCount -= 1
            congestedSince = nil
            if let status = lastStatus.take() { end(with: status, host) }
        }

        /// Counts a delivery of `size` bytes, and returns what is left.
        func take(
            size: Int,
            at now: Instant
        ) -> (ConsumerStatus.Remainder, hasByteLimit: Bool) {
            remainder.messages -= 1
            remainder.bytes -= min(remainder.bytes, UInt64(size))
            nextHeartbeat = now.adding(limit: request.heartbeat)
            return (remainder, request.bytesMax > 0)
        }
    }

    private static let countMax = ConsumerConfiguration.Pull.waitingCeiling
    /// The number of messages up to which one request counts in ``demand``.
    private static let demandMax: UInt64 = 1 << 32
    /// The number of requests above which a job queue runs their timers in batches.
    private static let exactTimersMax = 512

    /// The requests, starting with the one whose turn it is.
    private var pulls = RingBuffer<Pull>()
    private var noWaitCount = 0
    private var impatientCount = 0
    private var byteLimitedCount = 0
    /// The size of the last delivery in bytes, from which the demand of a byte limit is estimated.
    private var lastSize = UInt64.max
    /// No request expires or needs a heartbeat before this time.
    private(set) var deadline = Instant.distantFuture
    private(set) var memoryBytes = 0
    /// The number of messages that all requests still ask for.
    private(set) var demand: UInt64 = 0
    /// The number of requests that were looked at since ``takeSteps()``.
    private(set) var steps = 0
    /// The time before which a full queue is not checked for abandoned requests again.
    private var nextSpaceCheck = Instant.zero
    /// The time before which the timers do not run again.
    private var nextTimerRun = Instant.zero

    var count: Int { pulls.count }
    var isEmpty: Bool { pulls.isEmpty }

    /// The request whose turn it is.
    var current: Pull { pulls[0] }
    /// The inbox of the request whose turn it is.
    var inbox: [UInt8] { pulls[0].inbox }
    /// The bytes that this request may still receive, or 0 if it has no limit.
    var bytesLeft: UInt64 { pulls[0].remainder.bytes }

    /// Estimates how many messages the requests can take now, up to `most`.
    ///
    /// With a `rank`, only the requests that have one are served.
    mutating func servableDemand(most: UInt64, rank: ((PullRequest) -> UInt8?)?) -> UInt64 {
        guard rank != nil || byteLimitedCount > 0 else { return min(most, demand) }
        var sum: UInt64 = 0
        for index in 0..<pulls.count {
            guard sum < most else { break }
            steps += 1
            if let rank, rank(pulls[index].request) == nil { continue }
            let left = pulls[index].remainder
            let fitting = pulls[index].request.bytesMax > 0 ? max(1, left.bytes / lastSize) : most
            sum += min(left.messages, fitting, most)
        }
        return min(sum, most)
    }

    /// Adds a request behind all others.
    mutating func append(_ pull: Pull) {
        pulls.append(pull)
        pull.isWaiting = true
        tally(pull, 1)
        deadline = max(nextTimerRun, min(deadline, pull.expiry, pull.nextHeartbeat))
    }

    /// Gives a request back its place for a reserved job of `size` bytes that was not sent.
    mutating func refund(_ pull: Pull, size: Int) {
        pull.reservedCount -= 1
        guard !pull.isWithdrawn else { return }
        if pull.isWaiting { tally(pull, -1) }
        pull.remainder.messages += 1
        if pull.request.bytesMax > 0 {
            pull.remainder.bytes = min(pull.request.bytesMax, pull.remainder.bytes + UInt64(size))
        }
        pull.lastStatus = nil
        if pull.isWaiting { tally(pull, 1) } else { append(pull) }
    }

    /// Drops the requests that `isEnded` selects, without a status.
    mutating func withdraw(where isEnded: (Pull) -> Bool) {
        removeAll { pull in
            if isEnded(pull) { pull.isWithdrawn = true }
            return pull.isWithdrawn
        }
    }

    /// Returns whether another request may wait, after dropping abandoned ones if necessary.
    ///
    /// A `limit` of 0 stands for ``countMax``.
    mutating func makeSpace(limit: UInt64, _ host: any DispatchHost) -> Bool {
        let most = limit == 0 ? Self.countMax : min(limit, Self.countMax)
        guard count >= most else { return true }
        guard nextSpaceCheck <= host.now else { return false }
        dropAbandoned(host)
        // The check visits every request, so it may take only a small share of the time.
        let pause = Instant.Span(nanoseconds: 2_000 * UInt64(count))
        if count > 64 { nextSpaceCheck = host.now + pause }
        return count < most
    }

    func forEachPull(_ visit: (Pull) -> Void) {
        for index in 0..<pulls.count { visit(pulls[index]) }
    }

    mutating func add(steps count: Int) { steps += count }

    mutating func takeSteps() -> Int {
        defer { steps = 0 }
        return steps
    }

    /// Gives the turn to the next request that can be reached, and drops those without a subscriber.
    ///
    /// Each inbox is checked once in the run with the number `run`.
    mutating func findReachable(_ host: any DispatchHost, run: UInt64) -> Reach {
        var congested = 0
        while congested < pulls.count {
            let pull = pulls[0]
            if pull.checkedIn == run { return .open }
            switch host.reach(of: pull.inbox, .anyone) {
            case .open:
                pull.checkedIn = run
                return .open
            case .none: removeCurrent()
            case .congested:
                (congested, steps) = (congested + 1, steps + 1)
                passTurn()
            }
        }
        return pulls.isEmpty ? .none : .congested
    }

    /// Gives the turn to the reachable request with the lowest rank, and skips those without one.
    ///
    /// Requests of the same rank take turns.
    mutating func findReachable(
        _ host: any DispatchHost,
        run: UInt64,
        rank: (PullRequest) -> UInt8?
    ) -> Reach {
        var result = Reach.none
        for wanted in UInt8(0)...9 {
            var (unvisited, hasLater) = (pulls.count, false)
            while unvisited > 0 {
                unvisited -= 1
                let place = rank(pulls[0].request)
                hasLater = hasLater || place ?? 0 > wanted
                if place == wanted {
                    if pulls[0].checkedIn == run { return .open }
                    switch host.reach(of: inbox, .anyone) {
                    case .open:
                        pulls[0].checkedIn = run
                        return .open
                    case .congested: result = .congested
                    case .none:
                        removeCurrent()
                        continue
                    }
                }
                steps += 1
                passTurn()
            }
            guard hasLater else { break }
        }
        return result
    }

    /// Gives the current request a pin, and returns its group.
    mutating func pinCurrent(_ id: UInt64) -> ByteString {
        pulls[0].request.pin = id
        return pulls[0].request.group
    }

    /// Ends the requests that carry a pin.
    mutating func endPinned(_ host: any DispatchHost) {
        removeAll { pull in
            if pull.request.pin != nil { pull.end(with: .pinLost(pull.remainder), host) }
            return pull.request.pin != nil
        }
    }

    /// Charges a delivery of `size` bytes to the current request, and passes the turn on.
    mutating func didDeliver(size: Int, keepsTurn: Bool, at now: Instant, _ host: any DispatchHost)
    {
        let wasImpatient = pulls[0].isImpatient
        let (remainder, hasByteLimit) = pulls[0].take(size: size, at: now)
        if !wasImpatient, pulls[0].isImpatient { impatientCount += 1 }
        lastSize = UInt64(max(1, size))
        if remainder.messages < Self.demandMax { demand -= 1 }
        if remainder.messages == 0 {
            if remainder.bytes > 0 { current.end(with: .batchCompleted(remainder), host) }
            removeCurrent()
        } else if hasByteLimit, remainder.bytes == 0 {
            removeCurrent()
        } else if !keepsTurn {
            passTurn()
        }
    }

    /// Ends the current request, because the next message exceeds its remaining bytes.
    mutating func refuseForSize(_ host: any DispatchHost) {
        current.end(with: .messageTooLarge(current.remainder), host)
        removeCurrent()
    }

    /// Ends the requests that have expired, and sends the heartbeats that are due.
    mutating func runTimers(_ host: any DispatchHost, last: ConsumerPosition) {
        let now = host.now
        removeAll { pull in
            if pull.expiry <= now {
                pull.end(with: .timeout(pull.remainder), host)
                return true
            }
            guard pull.nextHeartbeat <= now else { return false }
            // As in nats-server, a no-wait request that has stalled ends with the messages it has.
            if pull.request.isNoWait, pull.isServed {
                pull.end(with: .noMessages, host)
                return true
            }
            return host.reach(of: pull.inbox, .anyone) == .none
        }
        deadline = .distantFuture
        for index in 0..<pulls.count {
            if pulls[index].nextHeartbeat <= now {
                host.send(.heartbeat(last: last, stalledOn: nil), to: pulls[index].inbox)
                pulls[index].nextHeartbeat = now.adding(limit: pulls[index].request.heartbeat)
            }
            deadline = min(deadline, pulls[index].expiry, pulls[index].nextHeartbeat)
        }
        guard count > Self.exactTimersMax, host.isJobQueue else { return }
        // This visits every request, so it may take only a small share of the time.
        nextTimerRun = now + min(.milliseconds(250), .init(nanoseconds: 20_000 * UInt64(count)))
        deadline = max(deadline, nextTimerRun)
    }

    /// Ends the no-wait requests, because the consumer has no more messages.
    ///
    /// They have the turn, or have just arrived or passed it on. Only the two ends of the line are
    /// therefore searched, and thousands of idle requests between them cost nothing.
    mutating func endNoWait(_ host: any DispatchHost) {
        guard impatientCount > 0 else { return }
        let next = host.nextSequence
        while let pull = pulls.first, pull.isImpatient, pull.horizon <= next {
            pull.end(with: .noMessages, host)
            removeCurrent()
        }
        var tail: [Pull] = []
        var missing = impatientCount
        while missing > 0, let pull = pulls.popLast() {
            tail.append(pull)
            if pull.isImpatient { missing -= 1 }
        }
        steps += tail.count
        for pull in tail.reversed() {
            guard pull.isImpatient, pull.horizon <= next else {
                pulls.append(pull)
                continue
            }
            pull.end(with: .noMessages, host)
            pull.isWaiting = false
            tally(pull, -1)
        }
        if pulls.isEmpty { deadline = .distantFuture }
    }

    /// Whether a request ends as soon as the messages that were published before it are applied.
    var hasNoWait: Bool { noWaitCount > 0 }

    /// Ends the requests of a consumer's only reader, as if they had expired.
    mutating func endResuming(_ host: any DispatchHost) {
        // Such a request has replaced all others.
        guard pulls.first?.request.resumeAfter != nil else { return }
        removeAll { pull in
            guard pull.request.resumeAfter != nil else { return false }
            pull.end(with: .timeout(pull.remainder), host)
            return true
        }
    }

    /// Drops the requests whose inbox has no subscriber.
    mutating func dropAbandoned(_ host: any DispatchHost) {
        removeAll { host.reach(of: $0.inbox, .anyone) == .none }
    }

    /// Ends all requests with a status.
    mutating func endAll(with status: ConsumerStatus, _ host: any DispatchHost) {
        while let pull = pulls.popFirst() {
            pull.isWaiting = false
            pull.isWithdrawn = true
            host.send(status, to: pull.inbox)
        }
        self = PullQueue()
    }

    func checkConsistency() {
        var found = PullQueue()
        for index in 0..<pulls.count { found.tally(pulls[index], 1) }
        checkCount("requested messages", kept: demand, found: found.demand)
        checkCount("no-wait pulls", kept: noWaitCount, found: found.noWaitCount)
        checkCount("impatient pulls", kept: impatientCount, found: found.impatientCount)
        checkCount("pulls with a byte limit", kept: byteLimitedCount, found: found.byteLimitedCount)
        checkCount("bytes of pulls", kept: memoryBytes, found: found.memoryBytes)
    }

    private mutating func passTurn() {
        if pulls.count > 1, let pull = pulls.popFirst() { pulls.append(pull) }
    }

    private mutating func removeCurrent() {
        if let pull = pulls.popFirst() {
            pull.isWaiting = false
            tally(pull, -1)
        }
        if pulls.isEmpty { deadline = .distantFuture }
    }

    private mutating func removeAll(where isEnded: (Pull) -> Bool) {
        steps += pulls.count
        for _ in 0..<pulls.count {
            if isEnded(pulls[0]) { removeCurrent() } else { passTurn() }
        }
    }

    private mutating func tally(_ pull: Pull, _ step: Int) {
        if pull.request.bytesMax > 0 { byteLimitedCount += step }
        let messages = min(pull.remainder.messages, Self.demandMax)
        demand = step > 0 ? demand + messages : demand - messages
        if pull.request.isNoWait { noWaitCount += step }
        if pull.isImpatient { impatientCount += step }
        memoryBytes += step * (320 + pull.inbox.count + pull.request.id.utf8.count)
    }
}

extension Instant {
    /// The shortest interval of a repeating timer, so that a client cannot keep a node busy.
    private static let intervalMin: UInt64 = 1_000_000

    /// The time at which a limit of so many nanoseconds is reached; never if it is 0.
    func adding(limit nanoseconds: UInt64) -> Instant {
        nanoseconds == 0
            ? .distantFuture : self + Span(nanoseconds: max(nanoseconds, Self.intervalMin))
    }
}
