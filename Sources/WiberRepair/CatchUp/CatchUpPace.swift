import WiberBase

/// How much others may fetch while clients publish: as much as commits hardly feel.
///
/// What is too much for one disk is little for another. So at the end of each round nothing is offered,
/// and how long commits take then is compared with how long they took before. Who publishes with so many
/// messages under way gets slower as commits do. Entries of topics that other nodes lead are timed, too:
/// who leads what is fetched may lead nothing that is published to.
struct CatchUpPace {
    private static let round = Instant.Span.seconds(2)
    private static let offering = Instant.Span.milliseconds(1_600)
    /// By then what was offered has arrived as a rule.
    private static let quiet = Instant.Span.milliseconds(1_800)
    private static let percents: ClosedRange<UInt64> = 20...1_600
    /// What it begins with, before anything is known of the disks.
    private static let firstPercent: UInt64 = 50
    /// By how many percent commits may take longer while something is offered: publishers lose a tenth.
    private static let delayWanted: UInt64 = 14

    /// How much is offered, in percent of one step in each pause of ``NodeLimits``.
    private(set) var percent = Self.firstPercent
    private var since = Instant.zero
    private var offers = 0
    /// The entry whose commit is timed: one at a time.
    private var timed: (group: GroupID, index: LogIndex, at: Instant)?
    private var beside = Times()
    private var alone = Times()

    private struct Times {
        var sum: UInt64 = 0
        var count: UInt64 = 0
        var mean: UInt64 { sum / max(1, count) }

        mutating func add(_ span: Instant.Span) {
            sum &+= min(span, .seconds(1)).nanoseconds
            count += 1
        }
    }

    func mayOffer(at now: Instant) -> Bool { now.since(since) < Self.offering }

    /// Makes a pause longer below 100 percent: a step cannot be less than an entry.
    func stretched(_ amount: UInt64) -> UInt64 { amount &* 100 / min(100, percent) }

    mutating func offered() { offers += 1 }

    mutating func appended(_ index: LogIndex, of group: GroupID, at now: Instant) {
        if let timed, now.since(timed.at) < .seconds(1) { return }
        timed = (group, index, now)
    }

    /// - Returns: how long the entry took that was timed, if it is among these.
    @discardableResult
    mutating func committed(
        _ group: GroupID,
        through index: LogIndex,
        at now: Instant
    ) -> Instant.Span? {
        guard let timed, timed.group == group, timed.index <= index else { return nil }
        self.timed = nil
        if timed.at.since(since) >= Self.quiet {
            alone.add(now.since(timed.at))
        } else if mayOffer(at: now) {
            beside.add(now.since(timed.at))
        }
        return now.since(timed.at)
    }

    /// Begins the next round once its time has come.
    mutating func sweep(at now: Instant) {
        guard now.since(since) >= Self.round else { return }
        percent = min(max(Self.percents.lowerBound, wanted), Self.percents.upperBound)
        since = now
        offers = 0
        (beside, alone) = (Times(), Times())
    }

    /// Half the way to where the delay would be as wanted, since one round says little; at most twice
    /// or half as much.
    private var wanted: UInt64 {
        guard offers > 0 else { return Self.firstPercent }
        // Hardly anything is committed in time: that is slow, too.
        guard beside.count > 0, alone.count > 0 else {
            return min(percent, max(Self.firstPercent, percent / 2))
        }
        let delay = max(100, beside.mean * 100 / max(1, alone.mean)) - 100
        return max(percent / 2, percent * 2 * Self.delayWanted / (Self.delayWanted + delay))
    }
}
