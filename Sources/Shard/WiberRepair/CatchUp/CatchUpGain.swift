import WiberBase

/// Compares one lagging follower's progress with the growth of its topic
/// (docs/design/repair.md#lagging-replicas).
///
/// It decides whether the follower may be paced, and at which rate the topic may grow. Amounts are
/// bytes of log entries, and rates are bytes per second.
struct CatchUpGain {
    /// The reason why publishers are no longer slowed for a follower.
    enum Release: String {
        case caughtUp = "the replica has caught up"
        case stalled = "the replica makes no progress"
        case tooSlow = "the replica does not gain even on slowed publishers"
        case gone = "this node no longer replicates to the replica"
    }

    /// The time between two reviews.
    static let reviewInterval = Instant.Span.seconds(1)
    /// The number of reviews without a gain after which publishers are slowed.
    private static let missesToSlow = 3
    /// The number of further reviews without a gain after which they are released.
    private static let missesToGiveUp = 10
    /// The number of reviews for which they are then left alone.
    private static let restingReviews = 120

    /// The rate to which publishers are slowed, and their rate before; `nil` if they are not slowed.
    private(set) var limit: (rate: Int, formerRate: Int)?
    /// The bytes by which the follower's progress exceeds twice the growth.
    private var surplus: Int
    private let surplusMax: Int
    private var sinceReview = (progress: 0, growth: 0)
    /// Moving averages of the rates.
    private var average = (progress: 0, growth: 0)
    /// The reviews without a gain, less those with one.
    private var misses = 0
    private var reviewsToRest = 0

    /// Starts with the highest surplus, which lets the pacer pause for a while.
    init(surplusMax: Int) {
        self.surplusMax = surplusMax
        surplus = surplusMax
    }

    /// Whether the follower has advanced less than twice as fast as the topic, and must not be paced.
    var needsFullSpeed: Bool { surplus < 0 }

    /// Records what the follower has confirmed, and what the leader has appended in the same time.
    mutating func record(progress: Int, growth: Int) {
        surplus = min(surplusMax, surplus + progress - 2 * growth)
        sinceReview.progress += progress
        sinceReview.growth += growth
    }

    /// Sets ``limit`` from the records of the last `span`.
    ///
    /// `formerRate` comes from another follower's limit, which has already reduced the growth.
    ///
    /// - Returns: The reason, if the limit was lifted.
    mutating func review(after span: Instant.Span, isCaughtUp: Bool, formerRate: Int?) -> Release? {
        let milliseconds = max(1, Int(span.nanoseconds / 1_000_000))
        let (progress, growth) = (sinceReview.progress, sinceReview.growth * 1_000 / milliseconds)
        average.progress = (average.progress + progress * 1_000 / milliseconds) / 2
        average.growth = (average.growth + growth) / 2
        sinceReview = (0, 0)
        reviewsToRest = max(0, reviewsToRest - 1)
        if isCaughtUp {
            misses = 0
            return release(.caughtUp)
        }
        guard progress > 0 else {
            // A long stall must not switch off the pacer for the whole catch-up.
            surplus = max(surplus, -surplusMax)
            return release(.stalled)
        }
        guard reviewsToRest == 0 else { return nil }
        let isMiss = needsFullSpeed && average.progress * 4 < average.growth * 5
        misses = max(0, misses + (isMiss ? 1 : -1))
        if misses >= Self.missesToSlow + Self.missesToGiveUp {
            (misses, reviewsToRest) = (0, Self.restingReviews)
            return release(.tooSlow)
        }
        guard limit != nil || isMiss && misses >= Self.missesToSlow else { return nil }
        let formerRate = limit?.formerRate ?? formerRate ?? max(growth, average.growth)
        let rate = average.progress * 2 / 3
        // A failing follower must not stop the topic. A mild limit shows whether the load is why.
        limit = (rate >= formerRate / 20 ? rate : formerRate / 4, formerRate)
        return nil
    }

    private mutating func release(_ reason: Release) -> Release? {
        defer { limit = nil }
        return limit == nil ? nil : reason
    }
}
