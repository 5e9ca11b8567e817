/// The number of jobs in each state.
struct JobCountsDocument: Document {
    let delayed, waiting, running, retrying, dead: UInt64
}

/// The state of a job queue, as the JetStream API writes it, and its links to other queues.
package struct QueueDocument: Document {
    let name: String
    let keyToken: UInt64
    let jobs: JobCountsDocument
    let oldest: String?
    /// The attempts of the oldest job, from the tenth on.
    let failingAttempts: UInt64?
    let schedules, workers: UInt64
    package let paused: Bool
    let pausedUntil, noWorkerSince, silentSince, blockedSince: String?
    /// The number of dead jobs that are on their way to other queues.
    let moving: UInt64?
    /// The reason why those jobs cannot move.
    let moveProblem: String?
    /// The queue that gets the dead jobs.
    package var deadQueue: String?
    /// `nil` unless this is a dead-letter queue; then those of its sources that the user may see.
    package var sourceQueues: [String]?
}

/// The name of a worker's job.
struct WorkerJobDocument: Document {
    let id: String
    let key: String?
}

/// One worker of a queue.
struct WorkerDocument: Document {
    enum State: String, NamedCases { case connected, disconnected, unknown }

    let name, address: String?
    let state: State
    let lastSeen: String
    let running: UInt64
    /// The oldest of its running jobs.
    let jobs: [WorkerJobDocument]
}

/// One page of workers, in the order of their names.
package struct WorkerListDocument: Document {
    let workers: [WorkerDocument]
    let total: UInt64
    /// The running jobs whose workers the leader does not know.
    let unassigned: UInt64
    let incomplete: Bool?
}

/// One queue in a list, which has either its state or the reason why that is missing.
package struct QueueEntry: Document {
    package let name: String
    package var state: QueueDocument?
    package var error: String?
    /// `nil` if the state is missing.
    package var paused: Bool?
    /// The size of the stored jobs, if it is known.
    package var bytes: UInt64?
    /// The size of one replica on disk, if it is known.
    package var diskBytes: UInt64?

    package init(name: String) { self.name = name }
}

/// One page of queues, in the order of their names.
package struct QueueList: Document {
    let queues: [QueueEntry]
    let total: Int

    package init(queues: [QueueEntry], total: Int) {
        self.queues = queues
        self.total = total
    }
}

/// The state of a job, without its payload.
package struct JobDocument: Document {
    enum State: String, NamedCases {
        case delayed, waiting, running, retrying, canceling, dead, done, canceled, unknown
    }

    let id: String
    let state: State
    let key, subject, stored, next, lastError: String?
    let attempts: UInt64?
    let releases: UInt64?
    let created, finished: String?
    let progress, result: JSONValue?
    let errorDropped, resultDropped, removed, queuePaused: Bool?
    /// The queue to which a dead job is moving.
    let movingTo: String?
    /// In a dead-letter queue, the queue in which the job has died, and its last error there.
    let source, sourceError: String?
    /// After an erasure, the copies that may remain.
    let warning: String?
}

/// A job to add, with either `data` or `data_base64`.
package struct NewJob: RequestDocument {
    package static let example = #"{"key":"acme","id":"welcome-42","data":"Ada","delay":"1h"}"#

    package let key, id, delay: String?
    /// The job's ID, if it must only differ from those of the unfinished jobs.
    package let uniqueId: String?
    /// `nil` for the queue's own subject, with the key in its place.
    package let subject: String?
    package let data, dataBase64: String?
    let headers: [String: [String]]?

    /// Returns the message that adds the job, with further headers.
    package func message(to subject: String, adding more: [String: [String]]) -> OutgoingMessage {
        let all = (headers ?? [:]).merging(more) { $1 }
        return OutgoingMessage(subject: subject, data: data, dataBase64: dataBase64, headers: all)
    }
}

/// The acknowledgement of a new job.
package struct JobReceipt: Document {
    let id: String
    /// Whether the queue remembers the ID, and has added no job.
    let duplicate: Bool

    package init(id: String, duplicate: Bool) {
        self.id = id
        self.duplicate = duplicate
    }
}

/// The jobs to cancel or to retry, for which at least one field is needed.
package struct JobFilter: RequestDocument {
    package enum State: String, NamedCases { case delayed, waiting, running, retrying, dead }

    package static let example = #"{"state":"dead","key":"acme"}"#

    package let state: State?
    package let key: String?
}

/// The result of canceling or retrying many jobs.
package struct JobChangeCounts: Document {
    let changed: UInt64
    /// The running jobs that get no further attempt, in addition to `changed`.
    let canceling: UInt64
    /// The jobs that stay dead, because an unfinished job has their ID.
    let skipped: UInt64?

    package init(changed: UInt64, canceling: UInt64, skipped: UInt64) {
        self.changed = changed
        self.skipped = skipped > 0 ? skipped : nil
        self.canceling = canceling
    }
}

/// One page of jobs, oldest first.
package struct JobListDocument: Document {
    let jobs: [JobDocument]
    /// The `from` of the next page.
    let next: UInt64?
}

/// The jobs that a purge removes.
package struct JobPurgeRequest: RequestDocument {
    package static let example = #"{"key":"acme"}"#

    /// `nil` for all keys.
    package let key: String?
}

/// The result of a purge of jobs.
package struct JobPurgeResult: Document {
    let removed, canceling: UInt64
    /// The schedules that still publish to the key.
    let schedules: [String]
}

/// The limits and the jobs of one key of a queue.
package struct QueueKeyDocument: Document {
    let key, rate, inFlight: String
    let weight: UInt64
    let paused, ownLimits: Bool
    let jobs: JobCountsDocument?
}

/// New limits for one key, each of which may be `unlimited` or `default`.
package struct QueueKeyLimits: RequestDocument {
    package static let example = #"{"rate":"10/s","in_flight":"5","weight":"3"}"#

    package let rate, inFlight: String?
    /// The key's turns in each round, from 1 to 100, or `default`.
    package let weight: String?
}

/// The settings of a schedule.
package struct ScheduleConfig: RequestDocument {
    package static let example = #"{"cron":"0 3 * * *","subject":"mail.acme.report"}"#

    package let cron, subject: String
    package let zone, payload, missed, overlap: String?
}

/// A schedule's settings and runs.
package struct ScheduleDocument: Document {
    let name: String
    let config: ScheduleConfig
    let paused: Bool
    let lastRun, nextRun, lastMissed, lastSkipped: String?
    let missedRuns, skippedRuns: UInt64
}

/// One page of schedules, in the order of their names.
package struct ScheduleListDocument: Document {
    let schedules: [ScheduleDocument]
    /// The `after` of the next page.
    let next: String?
}
