import WiberBase
import WiberShardContext

/// Lets clients take turns when their operations need more work than one turn allows.
///
/// A client that yields keeps its input, and waits behind the others that have yielded. They have a
/// budget of their own, so new input neither starves them nor waits for them.
///
/// Accounts take turns before their clients do. While several are active, each gets only a slice of
/// the budget, which keeps turns short. A client also waits here for its account's rate limit
/// (docs/design/accounts.md#limits-and-fairness).
///
/// One operation cannot yield. If it takes long in real time, the account's clients pause
/// afterwards for as long as it took (docs/design/resources.md#real-time).
package final class InputScheduler {
    /// The number of waiting clients that can use a full share in one turn.
    private static let sharesPerTurn = 8
    /// The number of accounts that can use a full slice in one turn.
    private static let slicesPerTurn = 512
    /// Throttled clients wait this much longer than necessary, so that they send several messages.
    private static let throttleSlack = Instant.Span.milliseconds(1)
    /// The real time without charges from which one piece of input pauses its account.
    private static let overrunMin = Instant.Span.milliseconds(25)
    private static let pauseMax = Instant.Span.seconds(1)

    private let shard: ShardContext
    private let work: WorkMeter
    private let waiting = FairQueue<Session>()
    /// The reading of the meter at which the current client must yield.
    @exclusivity(unchecked) private var limit: Int
    /// The work that ``extendShare(by:)`` can still add to ``limit``.
    @exclusivity(unchecked) private var extraMax: Int = 0
    /// Advances twice in a turn, so that an account has a slice for new input and one for old.
    private var round: UInt64 = 1
    /// The accounts with clients that wait for the rate limit.
    private var throttled: [AccountShare] = []
    /// The meter's uncharged time at the start of the current input, in nanoseconds.
    @exclusivity(unchecked) private var unchargedTime = 0
    /// The throttled client whose turn it is.
    private var resumed: Session?
    /// The time at which a throttled client can continue.
    private(set) var nextDeadline = Instant.distantFuture

    init(_ shard: ShardContext) {
        self.shard = shard
        work = shard.work
        limit = work.budget
    }

    var hasWaiting: Bool { !waiting.isEmpty }

    /// Returns whether a client's next operation must wait, and then puts the client in line.
    ///
    /// The caller pauses the client's input. `start` is the result of ``begin()``, which it
    /// passes to ``finish(_:since:)`` afterwards.
    @inline(__always)
    package func yields(_ session: Session, isPublish: Bool, since start: Int) -> Bool {
        if let share = session.share {
            shard.tenancy.noteWork(for: share.name, at: shard.now)
            if shard.now < share.overrunEnd
                || isPublish
                    && (shard.now < share.readyAt
                        || !share.throttled.isEmpty && resumed !== session)
            {
                throttle(session, share)
                return true
            }
            if work.used - start >= slice(of: share) {
                yield(session)
                return true
            }
        }
        guard work.used >= limit else { return false }
        yield(session)
        return true
    }

    /// Returns the reading of the meter at which a client's input begins.
    package func begin() -> Int {
        let start = work.used
        unchargedTime = work.unchargedTime
        return start
    }

    /// Charges a client's account for the work since the meter read `start`.
    package func finish(_ session: Session, since start: Int) {
        guard let share = session.share else { return }
        share.work = (round, (share.work.round == round ? share.work.used : 0) + work.used - start)
        let overrun = Instant.Span(
            nanoseconds: UInt64(clamping: work.unchargedTime &- unchargedTime)
        )
        guard overrun >= Self.overrunMin, shard.tenancy.hasTenants else { return }
        // The shard's time is still that of the start of the input.
        share.overrunEnd = shard.now + overrun + min(overrun, Self.pauseMax)
    }

    /// Lets the current waiting client do more work, because it has caused a write to a socket.
    ///
    /// The turn pays for that write however little it carries, so filling it at most doubles the
    /// cost. The client gets no more than an equal part of the budget.
    func extendShare(by cost: Int) {
        let extra: Int = min(cost, extraMax)
        limit += extra
        extraMax -= extra
    }

    /// Calls `resume` for the first waiting clients, as far as the budget allows.
    func resumeWaiting(_ resume: (Session) -> Void) {
        round += 1
        defer { round += 1 }
        guard hasWaiting || nextDeadline <= shard.now else { return }
        work.perform(.waitingClients) {
            if nextDeadline <= shard.now { resumeThrottled(resume) }
            let count: Int = waiting.count
            for _ in 0..<count {
                guard !work.isExhausted,
                    let session = waiting.popFirst(where: { ($0.share.map(slice) ?? .max) > 0 })
                else { break }
                extraMax = max(0, work.budget / count - work.budget / Self.sharesPerTurn)
                run(session, resume)
            }
        }
        (limit, extraMax) = (work.budget, 0)
    }

    /// Checks the throttled clients in this turn, because the limits may have been raised.
    func ratesChanged() { if !throttled.isEmpty { nextDeadline = shard.now } }

    /// The work that an account may still do in this round.
    private func slice(of share: AccountShare) -> Int {
        guard shard.tenancy.isContended(at: shard.now) else { return .max }
        return max(1, work.budget / Self.slicesPerTurn)
            - (share.work.round == round ? share.work.used : 0)
    }

    private func yield(_ session: Session) {
        guard !session.hasYielded else { return }
        session.hasYielded = true
        waiting.append(session, for: session.account)
    }

    private func throttle(_ session: Session, _ share: AccountShare) {
        guard !session.hasYielded else { return }
        session.hasYielded = true
        share.throttled.append(session)
        share.throttleCount += 1
        if !share.isListed { throttled.append(share) }
        share.isListed = true
        nextDeadline = min(nextDeadline, share.readyAt + Self.throttleSlack)
    }

    private func resumeThrottled(_ resume: (Session) -> Void) {
        for share in throttled {
            for _ in 0..<share.throttled.count {
                guard share.readyAt <= shard.now, slice(of: share) > 0, !work.isExhausted,
                    let session = share.throttled.popFirst()
                else { break }
                resumed = session
                run(session, resume)
            }
        }
        resumed = nil
        for share in throttled { share.isListed = !share.throttled.isEmpty }
        throttled.removeAll { !$0.isListed }
        nextDeadline = throttled.map { $0.readyAt + Self.throttleSlack }.min() ?? .distantFuture
    }

    private func run(_ session: Session, _ resume: (Session) -> Void) {
        session.hasYielded = false
        limit = work.used + max(1, work.budget / Self.sharesPerTurn)
        resume(session)
    }
}
