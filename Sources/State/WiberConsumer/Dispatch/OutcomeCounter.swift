public import WiberBase

/// The reason why a message stops being a consumer's concern.
///
/// ``ProgressTracker`` takes one wherever a message ends, so that no path can leave it uncounted.
enum Outcome {
    case acknowledged
    case terminated
    case givenUp
    case deleted
    /// The message is a job that was canceled, which counts as a deletion.
    case canceled
    /// The message was meant for another consumer, or a failover has lost its outcome.
    case unknown

    init(_ cause: DeathCause?) {
        switch cause {
        case .exhausted, .failed, .expired: self = .givenUp
        case .terminated, nil: self = .terminated
        }
    }
}

extension JobOutcome {
    /// Returns `nil` for an end that a job queue does not remember.
    init?(_ outcome: Outcome) {
        switch outcome {
        case .acknowledged: self = .done
        case .canceled: self = .canceled
        case .terminated, .givenUp, .deleted, .unknown: return nil
        }
    }
}

/// The deletions in a topic, as its leader has seen them.
public struct DeletionHistory: Sendable {
    /// The time at which a limit or a time to live last deleted a message; zero if none has.
    public var lastExpiry = Timestamp.zero
    /// The sequence after the newest message that they can have deleted.
    public var expiredEnd = Sequence.zero
    /// The sequences that have never had a message, such as those that a mirror has skipped.
    public var skippedCount: UInt64 = 0
    /// Whether a sequence that is missing after a failover means that a limit or a purge deleted it.
    ///
    /// In a work queue, it can also mean that the last leader got an acknowledgement.
    public var explainsGaps = true

    /// Creates the history of a topic without deletions.
    public init() {}
}

/// Counts how the messages of a consumer end, on its leader
/// (docs/design/monitoring.md#message-outcomes).
///
/// A consumer without filters is not told about deletions ahead of its cursor, so that idle ones
/// cost nothing. ``settle(ended:first:_:)`` finds their number by subtraction.
struct OutcomeCounter {
    private(set) var counts: OutcomeCounts
    /// The numbers at the last settlement, its time, and the first message that had not ended.
    private var settled: (outcomes: MessageOutcomes, time: Timestamp, first: Sequence)

    init(_ logged: OutcomeCounts?) {
        counts = logged ?? OutcomeCounts()
        settled = (counts.outcomes, .zero, .zero)
    }

    mutating func add(_ outcome: Outcome, _ count: UInt64 = 1) {
        var outcome = outcome
        if Mutant.givenUpCountedAsAcknowledged.isOn, outcome == .givenUp { outcome = .acknowledged }
        switch outcome {
        case .acknowledged: counts.outcomes.acknowledged &+= count
        case .terminated: counts.outcomes.terminated &+= count
        case .givenUp: counts.outcomes.givenUp &+= count
        case .deleted, .canceled: counts.outcomes.deleted &+= count
        case .unknown: counts.excluded &+= count
        }
    }

    /// Makes the next settlement start afresh, because the sequences no longer add up.
    mutating func restart() { counts.isCurrent = false }

    /// Counts the deletions that only a subtraction reveals, and notes the times of new losses.
    ///
    /// `ended` is the topic's end minus the unread and the open messages; `nil` with filters.
    /// `first` is the first message that has not ended.
    mutating func settle(ended: UInt64?, first: Sequence, _ host: any DispatchHost) {
        let history = host.deletions
        if let ended = ended.map({ $0 &- history.skippedCount }) {
            var missing = Int64(bitPattern: ended &- counts.excluded &- counts.outcomes.total)
            if Mutant.deletedUnreadNotCounted.isOn { missing = 0 }
            if counts.isCurrent, missing > 0 { add(.deleted, UInt64(missing)) }
            counts.excluded = ended &- counts.outcomes.total
        }
        counts.isCurrent = true
        if counts.outcomes.givenUp != settled.outcomes.givenUp { counts.lastGivenUp = host.time }
        // A purge or a newer message with the same subject also deletes, but that is intended.
        if counts.outcomes.deleted != settled.outcomes.deleted, history.lastExpiry >= settled.time,
            history.expiredEnd > settled.first
        {
            counts.lastExpired = max(counts.lastExpired, history.lastExpiry)
        }
        settled = (counts.outcomes, host.time, first)
    }

    /// Returns how soon counts that are newer than the `logged` ones must be written.
    ///
    /// An idle consumer that keeps losing messages logs that once a minute.
    func urgency(after logged: OutcomeCounts) -> LogUrgency {
        let pause =
            counts.lastExpired.rawValue - min(counts.lastExpired, logged.lastExpired).rawValue
        return pause > 60_000_000_000
            ? .soon : counts.outcomes == logged.outcomes ? .none : .whenever
    }
}
