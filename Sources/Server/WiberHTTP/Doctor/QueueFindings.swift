import WiberBase
import WiberConsumer
import WiberJetStream
import WiberNode
import WiberOperations

/// The findings about the workers, the schedules and the dead jobs of job queues.
enum QueueFindings {
    /// The time that the creation of a queue may take, in milliseconds.
    private static let creationTime: UInt64 = 30_000

    static func all(in snapshot: HealthSnapshot, _ consumers: Diagnosis.Consumers) -> [Finding] {
        let now = snapshot.clusterTime
        func age(_ time: Timestamp) -> UInt64 {
            (now.rawValue - min(now, time).rawValue) / 1_000_000
        }
        var all: [Finding?] = []
        for topic in snapshot.topics where topic.isJobQueue && consumers.isVisible(topic.name) {
            guard let queue = consumers.scan?.jobs.queues[topic.name] else { continue }
            if queue.lacksConsumer, age(topic.created) >= creationTime {
                all.append(incomplete(topic.name))
            }
            if let info = queue.info {
                all.append(info.noWorkerSince.map { noWorkers(in: topic.name, info, for: age($0)) })
                all.append(info.silentSince.map { silent(in: topic.name, info, for: age($0)) })
                let reason = consumers.showsErrors(topic.name) ? queue.releaseReason : nil
                if let since = info.blockedSince {
                    all.append(blocked(in: topic.name, info, for: age(since), reason: reason))
                } else if let count = info.failingReleases, info.failingAttempts == nil {
                    all.append(returning(in: topic.name, releases: count, reason: reason))
                }
                all.append(info.failingAttempts.map { failing(in: topic.name, attempts: $0) })
                all.append(info.deadDeletion.map { expiring(in: topic.name, at: $0) })
                all.append(paused(topic.name, info))
                let oldest = consumers.showsErrors(topic.name) ? queue.stuckWorkflow : nil
                all.append(stuck(in: topic.name, count: info.stuckWorkflows, oldest: oldest))
            }
            all.append(missed(in: topic.name, queue.missed.map { ($0.name, age($0.time)) }))
            all.append(queue.info.flatMap { dead(in: topic.name, $0) })
        }
        return all.compactMap(\.self)
    }

    private static func incomplete(_ queue: TopicName) -> Finding {
        Finding(severity: .warning, kind: .queueIncomplete, topic: queue) {
            .init(
                title: "Queue \(queue) is incomplete",
                cause: "It lacks the consumer \(JobQueue.consumerName). Its creation has not"
                    + " finished, or a restore has left the consumer out.",
                remedy: "Run `\(shell: "wiber queue add \(queue.name)")` again with the same"
                    + " options."
            )
        }
    }

    private static func noWorkers(
        in queue: TopicName,
        _ info: QueueInfo,
        for age: UInt64
    ) -> Finding {
        Finding(severity: .warning, kind: .noWorkers, topic: queue, weight: info.jobs.waiting) {
            .init(
                title: "Queue \(queue) has no workers",
                cause: "\(backlog(of: info)) No worker has been there for"
                    + " \(Wording.duration(milliseconds: age)).",
                remedy: "Start a worker. If the jobs should wait, run"
                    + " `\(shell: "wiber queue pause \(queue.name)")`."
            )
        }
    }

    private static func blocked(
        in queue: TopicName,
        _ info: QueueInfo,
        for age: UInt64,
        reason: String?
    ) -> Finding {
        Finding(severity: .warning, kind: .workersBlocked, topic: queue, weight: info.jobs.waiting)
        {
            .init(
                title: "The workers of queue \(queue) cannot run its jobs",
                cause: "\(backlog(of: info)) The workers have only handed jobs back for"
                    + " \(Wording.duration(milliseconds: age)).\(quote(reason))",
                remedy: "`\(shell: "wiber job ls \(queue.name) --state retrying")` and the workers'"
                    + " logs show the errors. Fix their cause."
            )
        }
    }

    private static func returning(in queue: TopicName, releases: UInt64, reason: String?) -> Finding
    {
        Finding(severity: .notice, kind: .jobsFailing, topic: queue, weight: releases) {
            .init(
                title: "The oldest job of queue \(queue) keeps being handed back",
                cause: "Workers have handed it back \(Wording.count(releases, "time")), which uses"
                    + " no attempt.\(quote(reason))",
                remedy: "Check `\(shell: "wiber job ls \(queue.name) --state retrying")`. Fix the"
                    + " cause, or cancel the job."
            )
        }
    }

    /// A worker has written the reason, so its control characters are escaped.
    private static func quote(_ reason: String?) -> String {
        reason.map { " One job has the reason \($0.debugDescription)." } ?? ""
    }

    /// The queue cannot tell a busy HTTP worker from a dead one, so this is no warning.
    private static func silent(in queue: TopicName, _ info: QueueInfo, for age: UInt64) -> Finding {
        Finding(severity: .notice, kind: .workersSilent, topic: queue, weight: info.jobs.waiting) {
            .init(
                title: "The workers of queue \(queue) are silent",
                cause: "\(backlog(of: info)) The workers of its running jobs have given no sign of"
                    + " life for \(Wording.duration(milliseconds: age)), so they are busy or dead.",
                remedy: "Check them with `\(shell: "wiber queue workers \(queue.name)")`. Let a"
                    + " worker report progress during a long job."
            )
        }
    }

    /// A notice, because one tenant's bad job is no fault of the cluster.
    private static func failing(in queue: TopicName, attempts: UInt64) -> Finding {
        Finding(severity: .notice, kind: .jobsFailing, topic: queue, weight: attempts) {
            .init(
                title: "The oldest job of queue \(queue) keeps failing",
                cause:
                    "It has had \(Wording.count(attempts, "attempt")), which have failed or timed out.",
                remedy: "Check `\(shell: "wiber job ls \(queue.name)")` and the workers' logs. A"
                    + " worker must acknowledge or delete each job within its lease."
            )
        }
    }

    private static func paused(_ queue: TopicName, _ info: QueueInfo) -> Finding? {
        guard info.isPaused else { return nil }
        return Finding(
            severity: .notice,
            kind: .queuePaused,
            topic: queue,
            weight: info.jobs.waiting
        ) {
            let end = info.pausedUntil.map { "\($0.rfc3339.prefix(19))Z" } ?? "it is resumed"
            return .init(
                title: "Queue \(queue) is paused",
                cause: "\(backlog(of: info)) None starts until \(end).",
                remedy: "If that is not intended, run"
                    + " `\(shell: "wiber queue resume \(queue.name)")`."
            )
        }
    }

    private static func backlog(of info: QueueInfo) -> String {
        let retries = info.jobs.retrying > 0 ? ", and \(info.jobs.retrying) to retry" : ""
        return "It has \(Wording.count(info.jobs.waiting, "waiting job"))\(retries)."
    }

    /// A missed run is a warning for 15 minutes, and then a notice for the rest of a day.
    private static func missed(
        in queue: TopicName,
        _ schedules: [(name: String, age: UInt64)]
    ) -> Finding? {
        let recent = schedules.filter { $0.age < Wording.memory }
        guard let last = recent.min(by: { $0.age < $1.age }) else { return nil }
        return Finding(
            severity: last.age < ActivityReport.recentMilliseconds ? .warning : .notice,
            kind: .runsMissed,
            topic: queue,
            weight: UInt64(recent.count)
        ) {
            .init(
                title:
                    "Queue \(queue) has missed runs of \(Wording.count(recent.count, "schedule"))",
                cause:
                    "The last was a run of \(last.name), \(Wording.duration(milliseconds: last.age))"
                    + " ago. The queue was unavailable, full or over its account's rate, or no longer"
                    + " takes the schedule's subject or size.",
                remedy:
                    "`\(shell: "wiber schedule ls \(queue.name)")` counts the missed runs. Publish"
                    + " their jobs if they are still needed, and check the queue's quota."
            )
        }
    }

    private static func expiring(in queue: TopicName, at time: Timestamp) -> Finding {
        Finding(severity: .warning, kind: .deadJobsExpiring, topic: queue) {
            .init(
                title: "Queue \(queue) is about to delete dead jobs",
                cause: "Its dead_max_age deletes the oldest one at \(time.rfc3339.prefix(19))Z.",
                remedy: "Retry or cancel the jobs that"
                    + " `\(shell: "wiber job ls \(queue.name) --state dead")` shows. To keep them,"
                    + " run `\(shell: "wiber queue edit \(queue.name) --dead-max-age none")`."
            )
        }
    }

    /// A notice, as for the dead jobs that cause it.
    private static func stuck(
        in queue: TopicName,
        count: UInt64,
        oldest: WorkflowStatus?
    ) -> Finding? {
        guard count > 0 else { return nil }
        return Finding(severity: .notice, kind: .workflowsStuck, topic: queue, weight: count) {
            let list: String =
                "`\(shell: "wiber workflow ls \(queue.name) --state stuck")` lists the stuck workflows."
            return .init(
                title: "Queue \(queue) has \(Wording.count(count, "stuck workflow"))",
                cause: "A dead or missing job blocks all later steps of its workflow."
                    + (oldest.map(failure(of:)) ?? ""),
                remedy: (oldest.map { repair(of: $0, in: queue) } ?? "") + list
            )
        }
    }

    /// Users have written the names and the error, so their control characters are escaped.
    private static func failure(of workflow: WorkflowStatus) -> String {
        let start: String = " Workflow \(workflow.name.debugDescription)"
        guard let job = workflow.failed.first else {
            let missing: String = "\(start) lacks \(Wording.count(workflow.missing, "job"))."
            return workflow.missing > 0 ? missing : "\(start) has a dead job."
        }
        let error: String = JobErrorText.summary(of: job.lastError)
        return "\(start) has the dead job \(job.id.debugDescription) in step \(job.step)"
            + (error.isEmpty ? "." : ", with the error \(error.debugDescription).")
    }

    private static func repair(of workflow: WorkflowStatus, in queue: TopicName) -> String {
        let key: ShellCommand = .option("--key", workflow.key.isEmpty ? nil : workflow.key)
        let names: ShellCommand = "\(queue.name) \(workflow.name)\(key)"
        guard workflow.jobs.dead > 0 else {
            return "Repeat the request that has added its jobs, or go on without them with"
                + " `\(shell: "wiber workflow skip \(names)")`. "
        }
        return "Fix the cause, and then run `\(shell: "wiber workflow retry \(names)")`. "
    }

    /// A queue keeps its dead jobs, and one tenant's bad job is no fault of the cluster.
    private static func dead(in queue: TopicName, _ info: QueueInfo) -> Finding? {
        let count: UInt64 = info.stayingDeadCount
        let warning: String =
            info.stuckWorkflows > 0 ? " That also cancels the later steps of their workflows." : ""
        guard count > 0 else { return nil }
        return Finding(severity: .notice, kind: .jobsDead, topic: queue, weight: count) {
            .init(
                title: "Queue \(queue) has \(Wording.count(count, "dead job"))",
                cause: "A job is dead once it has used all its attempts or has expired, or a worker"
                    + " gives it up.",
                remedy:
                    "`\(shell: "wiber job ls \(queue.name) --state dead")` shows the errors. Fix"
                    + " their cause, and then run"
                    + " `\(shell: "wiber job retry \(queue.name) --state dead")`, or delete the"
                    + " jobs with `\(shell: "wiber job cancel \(queue.name) --state dead")`.\(warning)"
            )
        }
    }
}
