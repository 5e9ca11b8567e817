import WiberBase
import WiberConsumer

/// Checks that the logged outcomes of a consumer account for its messages
/// (docs/design/consumers.md#message-outcomes).
///
/// It compares their growth since a baseline with the messages that the log has ended since then.
struct OutcomeChecker {
    /// The first counts after a record without any; a failover in between may have lost some.
    private var baseline: (outcomes: MessageOutcomes, index: LogIndex)?
    private var previous = MessageOutcomes()
    /// The messages before ``examined`` that were open at the last entry.
    private var open: [UInt64] = []
    private var examined: UInt64
    /// The messages that must have been counted since the baseline, and the given-up ones among them.
    private var ended = (all: UInt64(0), givenUp: UInt64(0))

    init(start: Sequence) { examined = start.rawValue }

    /// Checks the counts after a state entry.
    ///
    /// Unless the consumer `seesAllDeletions`, a failover may hide the fate of a deleted message.
    mutating func check(
        _ consumer: LoggedConsumer,
        seesAllDeletions: Bool,
        _ messages: MessageLedger,
        _ checker: SafetyChecker
    ) {
        let progress = consumer.stored.progress
        let cursor = max(examined, progress.cursor.rawValue)
        let candidates = open + messages.existing(examined..<cursor)
        examined = cursor
        open = candidates.filter { !progress.isFinished(Sequence($0)) }
        guard let counts = progress.outcomeCounts, counts.isCurrent else {
            baseline = nil
            return
        }
        let outcomes = counts.outcomes
        func require(_ condition: Bool, _ problem: String) {
            checker.require(
                condition,
                "message outcomes",
                "\(consumer.plan.name) of \(consumer.plan.topic) has \(outcomes) at entry"
                    + " \(messages.lastEntry), but \(problem)"
            )
        }
        require(outcomes.isAtLeast(previous), "it had more before")
        previous = outcomes
        require(outcomes.deleted <= messages.deletedCount, "fewer messages were deleted")
        require(
            outcomes.acknowledged + outcomes.terminated <= consumer.plan.acknowledgedMax,
            "its clients have answered fewer messages"
        )
        require(
            outcomes.total + UInt64(open.count) <= messages.end - 1,
            "the topic has had fewer messages"
        )
        guard let baseline else {
            (baseline, ended) = ((outcomes, messages.lastEntry.index), (0, 0))
            return
        }
        for sequence in candidates where progress.isFinished(Sequence(sequence)) {
            let row = messages[sequence]
            guard row.isLive || seesAllDeletions && row.deletedAt > baseline.index,
                !row.isInternal, consumer.mustDeliver(sequence, messages)
            else { continue }
            ended.all += 1
            if progress.isExhausted(Sequence(sequence)) { ended.givenUp += 1 }
        }
        guard checker.violation == nil else { return }
        require(
            outcomes.total - baseline.outcomes.total >= ended.all
                && outcomes.givenUp - baseline.outcomes.givenUp >= ended.givenUp,
            "more have ended since entry \(baseline.index)"
        )
    }
}

extension MessageOutcomes {
    fileprivate func isAtLeast(_ other: MessageOutcomes) -> Bool {
        acknowledged >= other.acknowledged && terminated >= other.terminated
            && givenUp >= other.givenUp && deleted >= other.deleted
    }
}
