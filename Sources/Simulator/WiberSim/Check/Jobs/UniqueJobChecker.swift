/// Checks that an ID belongs to one unfinished job at a time (docs/design/jobs.md#unique-jobs).
enum UniqueJobChecker {
    static let check = "unique jobs"
    /// The only tenant that uses an ID for several jobs.
    static let tenant = "unique"

    /// Checks a job that a committed entry has stored, among all stored jobs after that entry.
    static func stored(_ job: JobRecord, among jobs: [JobRecord], _ world: World) {
        guard job.phase.isUnfinished,
            let other = jobs.first(where: { $0.sharesID(with: job) && $0.phase.isUnfinished })
        else { return }
        job.require(false, check, "has the ID of another unfinished job. \(other.history)", world)
    }

    /// Checks a publish that was sent at `start`, and was reported as a duplicate.
    static func suppressed(
        _ job: JobRecord,
        among jobs: [JobRecord],
        since start: UInt64,
        _ world: World
    ) {
        let hasCause = jobs.contains { other in
            other.sharesID(with: job) && other.phases(since: start).contains(where: \.isUnfinished)
        }
        let problem = "is a duplicate, although its ID was free from \(start / 1_000_000) ms on"
        job.require(hasCause, check, problem, world)
        job.require(job.phase == .absent, check, "is a duplicate, but is stored", world)
    }
}

extension JobRecord {
    /// Whether other jobs may have the job's key and ID, so that no request can name it.
    var isShared: Bool { tenant == UniqueJobChecker.tenant }

    fileprivate func sharesID(with other: JobRecord) -> Bool {
        self !== other && id == other.id && (tenant == other.tenant || !queue.hasKey)
    }
}

extension JobPhase {
    fileprivate var isUnfinished: Bool {
        switch self {
        case .delayed, .waiting, .running, .retrying: true
        case .absent, .dying, .dead, .ended: false
        }
    }
}
