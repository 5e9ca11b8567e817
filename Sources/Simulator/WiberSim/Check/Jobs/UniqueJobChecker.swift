import WiberJetStream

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

    /// Checks that the outcome of an ID is that of its newest job (docs/design/jobs.md#job-status).
    static func reported(
        _ status: JobStatus,
        among jobs: [JobRecord],
        since start: UInt64,
        _ world: World
    ) {
        guard status.state == .done || status.state == .canceled else { return }
        let claims = jobs.filter { $0.isShared && $0.id == status.id }
            .flatMap { job in job.claimTimes.map { (time: $0, job: job) } }
        let first = claims.map(\.time).filter { $0 < start }.max() ?? 0
        let newest = claims.filter { $0.time >= first }.map(\.job)
        let isOfNewest = newest.contains { job in
            job.mayReport(status.state, since: start, world)
                && status.result.map(job.results.hasSent) != false
                && job.created == status.created ?? job.created
        }
        let histories = newest.map(\.history).joined(separator: " ")
        world.checker.require(
            isOfNewest,
            JobReplyChecker.statusCheck,
            "the request from \(start / 1_000_000) ms reports \(status) of an older job. \(histories)"
        )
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
    /// Whether other jobs may have the job's key and ID, so that only `created` names it.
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
