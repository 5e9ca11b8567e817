import WiberBackup
import WiberBase

/// Remembers, for each topic, an object that cannot be read from the archive.
struct ReadProblems {
    /// The time for which a store must keep failing, and for which its last failure counts.
    private static let outage = (start: Instant.Span.seconds(10), end: Instant.Span.seconds(60))
    private static let topicsMax = 1_024

    private struct Problem {
        let range: ArchivedRange
        let error: ArchiveError
        let since: Instant
        let last: Instant
    }

    private var problems: [GroupID: Problem] = [:]

    mutating func noteFailure(
        _ error: ArchiveError,
        of range: ArchivedRange,
        in group: GroupID,
        now: Instant
    ) {
        guard error != .busy else { return }
        if problems.count >= Self.topicsMax, problems[group] == nil,
            let oldest = problems.min(by: { ($0.value.last, $0.key) < ($1.value.last, $1.key) })
        {
            problems[oldest.key] = nil
        }
        let old = problems[group].flatMap { now.since($0.last) < Self.outage.end ? $0 : nil }
        problems[group] = Problem(range: range, error: error, since: old?.since ?? now, last: now)
    }

    mutating func noteSuccess(of name: ArchiveName, in group: GroupID) {
        guard let problem = problems[group] else { return }
        if problem.range.name == name || !problem.error.isPermanent { problems[group] = nil }
    }

    /// Returns the object and the reason; a lost object stays so until a read of it succeeds.
    func problem(of group: GroupID, now: Instant) -> (range: ArchivedRange, text: String)? {
        guard let problem = problems[group] else { return nil }
        let isOutage =
            problem.last.since(problem.since) >= Self.outage.start
            && now.since(problem.last) < Self.outage.end
        return problem.error.isPermanent || isOutage ? (problem.range, "\(problem.error)") : nil
    }
}

extension ArchiveError {
    /// Whether a retry cannot succeed unless an operator acts.
    fileprivate var isPermanent: Bool {
        switch self {
        case .missing, .damaged, .unknownKey, .notConfigured: true
        case .failed, .unverified, .timedOut, .busy: false
        }
    }
}
