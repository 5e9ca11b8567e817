package import WiberBase

/// A request of a queue's leader about the jobs in one of the queue's topics (decision 126).
///
/// Between nodes, it is the payload of a `JOB.INFO`, whose subject has the queue and the key.
package struct PartRequest: Equatable, Sendable {
    /// The work that the topic's leader does.
    package enum Action: String, CaseIterable, Sendable {
        /// Describes the jobs with the ID.
        case find
        /// Cancels the jobs with the ID.
        case cancel
        /// Makes the delayed job at ``PartRequest/from`` due.
        case release
        /// Describes a page of jobs.
        case list
        /// Counts the jobs, and the due ones from ``PartRequest/from`` on.
        case count
        /// Removes some of the jobs from ``PartRequest/from`` up to ``PartRequest/end``.
        case purge
    }

    /// The work to do.
    package var action: Action
    /// The ID of a job.
    package var id = ""
    /// The page to list.
    package var query = JobQuery()
    /// A sequence in the topic.
    package var from: UInt64 = 0
    /// The sequence before which a purge ends; 0 for the present end of the topic.
    package var end: UInt64 = 0

    /// The fields in JSON.
    package static let table = FieldTable(
        PartRequest(.find),
        [
            Field("action", \.action, .choice(among: Action.allCases.map { ($0.rawValue, $0) })),
            Field("id", \.id, .text),
            Field("query", \.query, .object(JobQuery.table)),
            Field("from", \.from, .unsigned),
            Field("end", \.end, .unsigned),
        ]
    )

    /// Creates a request.
    package init(_ action: Action, id: String = "", from: UInt64 = 0) {
        self.action = action
        self.id = id
        self.from = from
    }
}

/// The response to a ``PartRequest``.
package struct PartReply: Equatable, Sendable {
    /// One job, or the trace of one that is gone.
    package struct Entry: Equatable, Sendable {
        /// The job after the request.
        package var status = JobStatus()
        /// The job's sequence in the topic.
        package var sequence: UInt64 = 0
        /// The time that orders the jobs of one ID, which a job keeps when it dies.
        package var time = Timestamp.zero

        static let table = FieldTable(
            Entry(),
            [
                Field("status", \.status, .object(JobStatus.table)),
                Field("seq", \.sequence, .unsigned),
                Field("time", \.time, .time),
            ]
        )

        /// Creates an unknown job.
        package init() {}
    }

    /// The jobs that were found, listed or canceled.
    package var jobs: [Entry] = []
    /// The last that the topic remembers of an ID for which it stores no job.
    package var trace: Entry?
    /// The start of a list's next page; 0 if there is none.
    package var next: UInt64 = 0
    /// The result of a count.
    package var info = QueueInfo()
    /// The result of a purge.
    package var purge = QueuePurge()
    /// The ``PartRequest/end`` with which a purge must be repeated; 0 if it is complete.
    package var unfinishedEnd: UInt64 = 0
    /// The newest job that a cancel or a purge has left because it is due; 0 if there is none.
    package var lastDue: UInt64 = 0
    /// The term in the fencing token of the next redrive from this topic.
    package var redriveTerm: UInt64 = 0
    /// The attempt in that token.
    package var redriveAttempt: UInt64 = 0

    /// The fields in JSON.
    package static let table = FieldTable(
        PartReply(),
        [
            Field("jobs", \.jobs, .list(.object(Entry.table))),
            Field("trace", \.trace, .optional(.object(Entry.table))),
            Field("next", \.next, .unsigned),
            Field("info", \.info, .object(QueueInfo.table)),
            Field("purge", \.purge, .object(QueuePurge.table)),
            Field("unfinished_end", \.unfinishedEnd, .unsigned),
            Field("last_due", \.lastDue, .unsigned),
            Field("redrive_term", \.redriveTerm, .unsigned),
            Field("redrive_attempt", \.redriveAttempt, .unsigned),
        ]
    )

    /// Creates the response of a topic without jobs.
    package init() {}
}
