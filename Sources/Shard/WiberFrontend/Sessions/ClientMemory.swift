package import WiberBase
import WiberPeerProtocol
import WiberShardContext

/// The budget for all memory that clients make a node hold (`client_memory`).
///
/// A client is measured after each read and at the end of each turn that touched it, never per
/// message. Over the limit, the shard disconnects the clients that ``victims(among:at:)`` names.
/// Disconnecting would not free publishes in flight or HTTP bodies, so those are throttled instead
/// (docs/design/resources.md#client-memory).
///
/// The numbers and flags that every turn uses skip the dynamic exclusivity check
/// (docs/design/publishing.md#fixed-costs).
package final class ClientMemory {
    /// A client is never throttled, and an HTTP body is never counted, below this many bytes.
    static let allowance = 64 << 10
    /// The publishes of one account that may be in flight while several are active, in bytes.
    ///
    /// All topics share the WAL and the peer links, so the other accounts wait for these bytes.
    private static let contendedPublishBytes = 512 << 10

    /// The budget, in bytes.
    @exclusivity(unchecked) package var limit: Int
    /// Bytes of `MSG` lines that this turn has produced for text-protocol subscribers.
    @exclusivity(unchecked) package var deliveredBytes = 0
    /// Bytes of output that this turn has copied and then discarded, which still count for it.
    @exclusivity(unchecked) var discardedBytes = 0
    /// The subscriptions that stand for the clients of other nodes, in bytes.
    @exclusivity(unchecked) var peerSubscriptionBytes = 0
    private var ownBytes = 0
    private var historyBytes = 0
    @exclusivity(unchecked) private(set) var publishBytes = 0
    private var httpBytes = 0
    private var httpBytesByAccount: [AccountName: Int] = [:]
    /// Payloads that several clients wait for count once in the shard, and once in the host.
    private var sharedBytes = 0
    private var hostSharedBytes = 0
    /// Output that waits for the I/O threads, with a shared payload counted for each recipient.
    @exclusivity(unchecked) private var transitBytes = 0
    private var transitWaiters: [() -> Void] = []
    private var shedCount: UInt64 = 0
    /// The highest use since the last release, and since the last call of ``shouldRelease()``.
    private var peak = 0
    private var recentPeak = 0
    private var releasesLeft = 0
    private var pauseEnd = Instant.zero
    /// The number of accounts that have a connection.
    private var accountCount = 0
    private let budgets: BudgetMonitor
    private let shard: ShardContext

    init(limit: Int, _ shard: ShardContext) {
        self.limit = limit
        self.shard = shard
        budgets = shard.budgets
    }

    /// The bytes in use.
    ///
    /// The memory that no disconnection would free counts up to half of the budget, so that it
    /// cannot displace all clients. Output in transit counts up to its own limit, which only the
    /// last turn can have exceeded.
    package var used: Int {
        let unsheddable =
            publishBytes + httpBytes + peerSubscriptionBytes + min(transitBytes, transitLimit)
        return ownBytes + sharedBytes + hostSharedBytes + min(unsheddable, limit / 2)
    }

    var isExceeded: Bool { used > limit }

    /// Whether a publisher must wait for its acknowledgements before it sends more.
    func throttlesPublishes(of ledger: MemoryLedger) -> Bool {
        guard let own = ledger.share?.memory.publishes else { return publishBytes > limit / 2 }
        return publishBytes > limit / 2 && own > equalShare(of: limit / 2)
            || own > Self.contendedPublishBytes && shard.tenancy.isContended(at: shard.now)
    }

    private func equalShare(of bytes: Int) -> Int { bytes / max(1, accountCount) }

    /// Whether a client's account holds more than its share of `bytes`, or no accounts share them.
    private func isOverShare(_ ledger: MemoryLedger, of bytes: Int) -> Bool {
        accountCount < 2 || ledger.share?.memory.held ?? .max > equalShare(of: bytes)
    }

    /// Whether further text-protocol subscribers must wait for the next turn.
    package var throttlesDelivery: Bool { deliveredBytes > min(limit / 8, 16 << 20) }

    /// Whether a `HISTORY` reply of this size must be refused because of the others in progress.
    package func refusesHistory(of bytes: Int) -> Bool {
        bytes > min(Self.allowance, limit / 256) && historyBytes > bytes && historyBytes > limit / 2
    }

    /// Whether the publisher of a message must pause for a subscriber whose socket is full.
    ///
    /// It must if half of the budget is used and the subscriber still reads. Otherwise a burst
    /// would disconnect subscribers that are only slower than the publisher.
    func beginsPause(
        of publisher: MemoryLedger,
        for subscriber: MemoryLedger,
        at now: Instant
    ) -> Bool {
        guard used > limit / 2, subscriber.isReading(at: now),
            isOverShare(subscriber, of: limit / 4)
        else { return false }
        pauseEnd = now + .milliseconds(100)
        publisher.share?.pauseEnd = pauseEnd
        return true
    }

    /// Whether a pause of ``beginsPause(of:for:at:)`` continues, in one account or else in any.
    func pausesPublishers(in share: AccountShare? = nil, at now: Instant) -> Bool {
        now < share?.pauseEnd ?? pauseEnd && used > limit / 2
    }

    // MARK: Output in transit

    private var transitLimit: Int { limit / 8 }

    /// Whether the I/O threads must catch up before the shard hands them more than short replies.
    ///
    /// Output then stays in the shard, where it counts for its client and can be discarded. Readers
    /// of topics produce none, so that a busy thread disconnects none of them.
    package var isTransitFull: Bool { transitBytes > transitLimit }

    /// Calls `resume` once ``isTransitFull`` has become `false`; it must only schedule work.
    ///
    /// A caller that polled instead could find the space taken by other output every time.
    package func awaitTransit(_ resume: @escaping () -> Void) { transitWaiters.append(resume) }

    /// Records the host's report of the output that waits for the I/O threads.
    package func chargeTransit(_ bytes: Int) {
        transitBytes = bytes
        recentPeak = max(recentPeak, used)
        guard !isTransitFull else { return }
        let waiters = transitWaiters
        transitWaiters = []
        for resume in waiters { resume() }
    }

    // MARK: Accounting

    /// Applies `change` to an ledger, and adjusts the totals.
    package func charge(_ ledger: MemoryLedger, _ change: (MemoryLedger) -> Void) {
        add(ledger, times: -1)
        change(ledger)
        add(ledger, times: 1)
        recentPeak = max(recentPeak, used)
    }

    /// Moves a ledger to an account, or out of its account.
    func assign(_ ledger: MemoryLedger, to share: AccountShare?) {
        if let old = ledger.share {
            old.sessionCount -= 1
            if old.sessionCount == 0 { accountCount -= 1 }
        }
        if let share {
            if share.sessionCount == 0 { accountCount += 1 }
            share.sessionCount += 1
        }
        charge(ledger) { $0.share = share }
    }

    /// Removes the ledger of a connection that has ended.
    func close(_ ledger: MemoryLedger) { add(ledger, times: -1) }

    @inline(__always)
    private func add(_ ledger: MemoryLedger, times sign: Int) {
        ownBytes += sign * ledger.ownBytes
        historyBytes += sign * ledger.usage.history
        publishBytes += sign * ledger.usage.publishes
        guard let share = ledger.share else { return }
        share.memory.held += sign * ledger.byteCount
        share.memory.publishes += sign * ledger.usage.publishes
    }

    /// Counts a new shared payload, or a released one if `bytes` is negative.
    func chargeShared(_ bytes: Int) { sharedBytes += bytes }

    /// Records the host's report of unwritten output; `session` is `nil` if it has closed.
    func charge(_ backlog: WriteBacklog, to session: Session?, at now: Instant) {
        hostSharedBytes = backlog.sharedByAll
        guard let session else { return }
        charge(session.ledger) { $0.update(backlog: backlog.own, shared: backlog.shared, at: now) }
    }

    /// Reserves memory for an HTTP request or response, all of which share a quarter of the budget.
    package func reserveForHTTP(_ bytes: Int, in account: AccountName) -> Bool {
        guard httpBytes == 0 || hasSpaceForHTTP(bytes, in: account) else {
            budgets.noteRefusal(by: .clientMemory)
            return false
        }
        httpBytes += bytes
        httpBytesByAccount[account, default: 0] += bytes
        recentPeak = max(recentPeak, used)
        return true
    }

    /// Releases memory that ``reserveForHTTP(_:in:)`` reserved.
    package func releaseForHTTP(_ bytes: Int, in account: AccountName) {
        httpBytes -= bytes
        httpBytesByAccount[account, default: 0] -= bytes
        if httpBytesByAccount[account] == 0 { httpBytesByAccount[account] = nil }
    }

    /// One body can be larger than the whole space.
    ///
    /// Only a part of it counts against other accounts, which is still too much for a second one.
    private func hasSpaceForHTTP(_ bytes: Int, in account: AccountName) -> Bool {
        let space = limit / 4
        guard shard.tenancy.hasTenants else { return httpBytes + bytes <= space }
        let own = httpBytesByAccount[account].map { $0 + bytes } ?? min(bytes, space / 2)
        var free = space - own
        for (other, use) in httpBytesByAccount where other != account {
            free -= min(use, space / 4 * 3)
        }
        return shard.tenancy.isFair(own: own, free: free)
    }

    // MARK: Shedding

    /// Chooses and counts the clients to disconnect, worst first.
    ///
    /// They free an eighth of the budget beyond the excess, so that the next search is far off.
    func victims(among sessions: [ConnectionID: Session], at now: Instant) -> [Session] {
        var ranked = sessions.values.filter { $0.ledger.byteCount > 0 }
            .map { (badness: $0.ledger.badness(at: now), session: $0) }
            .sorted { one, other in
                guard one.badness == other.badness else { return one.badness > other.badness }
                return one.session.connection.rawValue > other.session.connection.rawValue
            }
        if shard.tenancy.hasTenants { ranked = Self.largestAccountFirst(ranked) }
        var excess = used - limit
        var margin = limit / 8
        var victims: [Session] = []
        for (badness, session) in ranked {
            // Do not disconnect a client that is much better than the worst only to gain the
            // margin.
            let isAsBad =
                badness * 4 >= ranked[0].badness && session.account == ranked[0].session.account
            guard excess > 0 || margin > 0 && isAsBad else { break }
            victims.append(session)
            margin -= max(0, session.ledger.byteCount - max(0, excess))
            excess -= session.ledger.byteCount
        }
        shedCount += UInt64(victims.count)
        budgets.noteRefusal(by: .clientMemory)
        return victims
    }

    private typealias Candidate = (badness: Double, session: Session)

    /// Reorders clients, so that each is the worst one of the account that then holds the most.
    private static func largestAccountFirst(_ ranked: [Candidate]) -> [Candidate] {
        var totals: [AccountName: Int] = [:]
        var remaining = [Int](repeating: 0, count: ranked.count)
        for index in ranked.indices.reversed() {
            let session = ranked[index].session
            remaining[index] = (totals[session.account] ?? 0) + session.ledger.byteCount
            totals[session.account] = remaining[index]
        }
        return ranked.indices.sorted { (remaining[$1], $0) < (remaining[$0], $1) }.map {
            ranked[$0]
        }
    }

    /// Whether a client that a message is being copied for must be disconnected now; counts it if so.
    ///
    /// It must if the budget is exceeded by a quarter, and the client uses more than an equal share.
    /// A smaller excess waits for the end of the turn, when the worst clients can be chosen.
    func shedsAtOnce(_ ledger: MemoryLedger, among clients: Int) -> Bool {
        guard used + discardedBytes > limit + limit / 4,
            ledger.usage.output > limit / max(1, clients), isOverShare(ledger, of: limit)
        else {
            return false
        }
        shedCount += 1
        budgets.noteRefusal(by: .clientMemory)
        discardedBytes += ledger.usage.output
        return true
    }

    /// The log lines for one round of victims: one each for the first ten, and one for the rest.
    func report(_ victims: [Session], label: (Session) -> String) -> [TraceEvent] {
        var events = victims.prefix(10).map { session in
            TraceEvent(
                level: .warning,
                message: "client disconnected: client_memory is full",
                metadata: [
                    ("client", label(session)), ("bytes", "\(session.ledger.byteCount)"),
                    ("cause", session.ledger.cause), ("client_memory", "\(limit)"),
                ]
            )
        }
        guard victims.count > events.count else { return events }
        events.append(
            TraceEvent(
                level: .warning,
                message: "more clients disconnected: client_memory is full",
                metadata: [("clients", "\(victims.count - events.count)")]
            )
        )
        return events
    }

    /// Whether free memory should go back to the operating system now; asked once a second.
    ///
    /// It should when the use has stayed below half of its peak for a second. The answer stays the
    /// same twice more, because closing sockets and large sets of subscriptions are freed late.
    package func shouldRelease() -> Bool {
        peak = max(peak, recentPeak)
        if peak - recentPeak >= min(4 << 20, limit / 4), recentPeak <= peak / 2 {
            peak = recentPeak
            releasesLeft = 3
        }
        recentPeak = used
        guard releasesLeft > 0 else { return false }
        releasesLeft -= 1
        return true
    }

    var metrics: [Metric] {
        [
            Metric(
                name: "wiber_clients_shed_total",
                help: "Clients disconnected because client_memory was full.",
                kind: .counter,
                labels: [],
                value: Double(shedCount)
            ),
            .gauge(
                "wiber_peer_subscription_bytes",
                "Memory used for the subscriptions of other nodes' clients, in bytes.",
                peerSubscriptionBytes
            ),
        ]
    }
}
