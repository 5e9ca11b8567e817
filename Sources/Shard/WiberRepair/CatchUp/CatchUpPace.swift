import WiberBase
import WiberShardContext

/// Adapts the catch-up rate so that it barely slows down commits.
///
/// No fixed rate suits every disk. Each round therefore ends with a quiet period without offers,
/// and compares the commit latency in that period with the latency before it. The throughput of a
/// publisher with a fixed window falls as that latency rises.
///
/// Commits in topics that other nodes lead are timed too, because the leader of the fetched topic
/// may lead no topic that is being published to.
struct CatchUpPace {
    private static let round = Instant.Span.seconds(2)
    /// The first part of each round, during which offers are made.
    private static let offerSpan = Instant.Span.milliseconds(1_600)
    /// The start of the quiet period in a round.
    ///
    /// Offered entries have normally arrived by then.
    private static let quietStart = Instant.Span.milliseconds(1_800)
    private static let percentRange: ClosedRange<UInt64> = 20...1_600
    /// The rate before anything has been measured.
    private static let initialPercent: UInt64 = 50
    /// The accepted increase in commit latency.
    ///
    /// It costs publishers about a tenth of their throughput.
    private static let targetDelayPercent: UInt64 = 14

    /// The rate, in percent of one `catchUpStepBytes` per `catchUpPause`.
    private(set) var percent = Self.initialPercent
    private var roundStart = Instant.zero
    /// The number of offers made in this round.
    private var offers = 0
    /// The entry whose commit is being timed.
    ///
    /// Only one is timed at once.
    private var timed: (group: GroupID, index: LogIndex, at: Instant)?
    private var whileOffering = Latencies()
    private var whileQuiet = Latencies()

    private struct Latencies {
        var sum: UInt64 = 0
        var count: UInt64 = 0
        var mean: UInt64 { sum / max(1, count) }

        mutating func add(_ span: Instant.Span) {
            sum &+= min(span, .seconds(1)).nanoseconds
            count += 1
        }
    }

    /// Whether the current round is still in the part in which offers are made.
    func mayOffer(at now: Instant) -> Bool { now.since(roundStart) < Self.offerSpan }

    /// Scales up a pause if the rate is below 100 percent.
    ///
    /// Low rates lengthen the pause instead of shrinking the step, which cannot be less than one
    /// entry.
    func stretched(_ pause: UInt64) -> UInt64 { pause &* 100 / min(100, percent) }

    mutating func offered() { offers += 1 }

    /// Starts timing an entry, unless another has been timed for less than a second.
    mutating func appended(_ index: LogIndex, of group: GroupID, at now: Instant) {
        if let timed, now.since(timed.at) < .seconds(1) { return }
        timed = (group, index, now)
    }

    /// Records a commit, and returns the latency of the timed entry if the commit includes it.
    @discardableResult
    mutating func committed(
        _ group: GroupID,
        through index: LogIndex,
        at now: Instant
    ) -> Instant.Span? {
        guard let timed, timed.group == group, timed.index <= index else { return nil }
        self.timed = nil
        if timed.at.since(roundStart) >= Self.quietStart {
            whileQuiet.add(now.since(timed.at))
        } else if mayOffer(at: now) {
            whileOffering.add(now.since(timed.at))
        }
        return now.since(timed.at)
    }

    /// Adjusts the rate and starts the next round, if the current one is over.
    mutating func sweep(at now: Instant) {
        guard now.since(roundStart) >= Self.round else { return }
        percent = min(max(Self.percentRange.lowerBound, nextPercent), Self.percentRange.upperBound)
        roundStart = now
        offers = 0
        (whileOffering, whileQuiet) = (Latencies(), Latencies())
    }

    /// The last entry of the next throttled step through `gap`.
    ///
    /// Each step costs two round trips. A distant follower gets proportionally larger steps, or it
    /// would never catch up.
    func stepEnd(
        of gap: (through: LogIndex, bytes: UInt64),
        from first: LogIndex,
        over roundTrip: Instant.Span?,
        _ limits: NodeLimits
    ) -> LogIndex {
        let pause = limits.catchUpPause
        let trip = min(roundTrip ?? .milliseconds(0), .seconds(1)).nanoseconds
        let minimum = UInt64(limits.catchUpStepBytes) * (1 + 2 * trip / max(1, pause.nanoseconds))
        let stepBytes = max(minimum, UInt64(limits.catchUpStepBytes) * percent / 100)
        guard gap.bytes > stepBytes, gap.through > first else { return gap.through }
        // Assume that entries have similar sizes. If they do not, catch-up takes a few more steps.
        let entries = (gap.through.rawValue - first.rawValue) / max(1, gap.bytes / stepBytes)
        return min(gap.through, LogIndex(first.rawValue + entries))
    }

    /// The rate for the next round, between half and twice the current one.
    ///
    /// It moves only halfway towards the target, because a single round is a noisy measurement.
    private var nextPercent: UInt64 {
        guard offers > 0 else { return Self.initialPercent }
        // A lack of timely commits also counts as slow.
        guard whileOffering.count > 0, whileQuiet.count > 0 else {
            return min(percent, max(Self.initialPercent, percent / 2))
        }
        let delay = max(100, whileOffering.mean * 100 / max(1, whileQuiet.mean)) - 100
        return max(
            percent / 2,
            percent * 2 * Self.targetDelayPercent / (Self.targetDelayPercent + delay)
        )
    }
}
