/// The number of jobs in each state.
struct JobCountsDocument: Document {
    let delayed, waiting, running, retrying, dead: UInt64
}

/// The state of a job queue, as the JetStream API writes it.
package struct QueueDocument: Document {
    let name: String
    let keyToken: UInt64
    let jobs: JobCountsDocument
    let oldest: String?
    let schedules: UInt64
}

/// One queue in a list, which has either its state or the reason why that is missing.
package struct QueueEntry: Document {
    package let name: String
    package var state: QueueDocument?
    package var error: String?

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
    let errorDropped, removed: Bool?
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
    let paused, ownLimits: Bool
    let jobs: JobCountsDocument?
}

/// New limits for one key, each of which may be `unlimited` or `default`.
package struct QueueKeyLimits: RequestDocument {
    package static let example = #"{"rate":"10/s","in_flight":"5"}"#

    package let rate, inFlight: String?
}

/// The settings of a schedule.
package struct ScheduleConfig: RequestDocument {
    package static let example = #"{"cron":"0 3 * * *","subject":"mail.acme.report"}"#

    package let cron, subject: String
    package let zone, payload, missed: String?
}

/// A schedule's settings and runs.
package struct ScheduleDocument: Document {
    let name: String
    let config: ScheduleConfig
    let paused: Bool
    let lastRun, nextRun, lastMissed: String?
    let missedRuns: UInt64
}

/// One page of schedules, in the order of their names.
package struct ScheduleListDocument: Document {
    let schedules: [ScheduleDocument]
    /// The `after` of the next page.
    let next: String?
}
