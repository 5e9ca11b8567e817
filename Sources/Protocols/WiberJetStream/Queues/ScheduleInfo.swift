public import WiberBase

/// The payload of `SCHEDULE.CREATE`, which creates or replaces a schedule.
public struct ScheduleRequest: Equatable, Sendable {
    /// Five cron fields, a word such as `@daily`, or `@every` with a duration.
    public var cron = ""
    /// The IANA time zone; empty for UTC.
    public var zone = ""
    /// The subject of each run.
    public var subject = ""
    /// The payload of each run.
    public var payload = ""
    /// The rule after an outage, `once` or `skip`; empty for `once`.
    public var missed = ""
    /// The rule while an earlier run is unfinished, `allow` or `skip`; empty for `allow`.
    public var overlap = ""

    /// The fields in JSON.
    public static let table = FieldTable(
        ScheduleRequest(),
        named: "ScheduleConfig",
        [
            Field("cron", \.cron, .text, .always),
            Field("zone", \.zone, .text),
            Field("subject", \.subject, .text, .always),
            Field("payload", \.payload, .text),
            Field("missed", \.missed, .text),
            Field("overlap", \.overlap, .text),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}
}

/// The response to the requests that create, pause, resume or delete a schedule.
public struct ScheduleInfo: Equatable, Sendable {
    /// The schedule's name.
    public var name = ""
    /// The settings.
    public var settings = ScheduleRequest()
    /// Whether the schedule starts no runs.
    public var isPaused = false
    /// The time of the last run.
    public var lastRun: Timestamp?
    /// The time of the next run; `nil` while the schedule is paused.
    public var nextRun: Timestamp?
    /// The number of runs that were not stored.
    public var missedRuns: UInt64 = 0
    /// The time at which a run was last counted as missed.
    public var lastMissed: Timestamp?
    /// The number of runs that were left out because an earlier one was unfinished.
    public var skippedRuns: UInt64 = 0
    /// The time of the last such run.
    public var lastSkipped: Timestamp?
    /// In a list, the last runs in any state, newest first, without their errors and results.
    ///
    /// A ``ScheduleRecord`` does not store them.
    public var lastRuns: [JobStatus] = []
    /// The zone's offset from UTC with which ``nextRun`` was planned, in seconds.
    ///
    /// Only a ``ScheduleRecord`` stores it, and only for a schedule with a zone.
    public var nextOffset: Int?
    /// The same for ``lastRun``.
    public var lastOffset: Int?

    /// The fields in JSON.
    public static let table = FieldTable(
        ScheduleInfo(),
        named: "ScheduleDocument",
        [
            Field("name", \.name, .text, .always),
            Field("config", \.settings, .object(ScheduleRequest.table), .always),
            Field("paused", \.isPaused, .flag, .always),
            Field("last_run", \.lastRun, .optional(.time)),
            Field("next_run", \.nextRun, .optional(.time)),
            Field("missed_runs", \.missedRuns, .unsigned, .always),
            Field("last_missed", \.lastMissed, .optional(.time)),
            Field("skipped_runs", \.skippedRuns, .unsigned, .always),
            Field("last_skipped", \.lastSkipped, .optional(.time)),
            Field("last_runs", \.lastRuns, .list(.object(JobStatus.table))),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}
}

/// The payload of `SCHEDULE.LIST`.
public struct ScheduleQuery: Equatable, Sendable {
    /// The ``SchedulePage/next`` of the previous page, or nothing.
    public var after = ""
    /// For the check of a plan, the length of a schedule for which the queue needs space; or 0.
    public var plannedLength: UInt64 = 0
    /// Whether the schedules come without their ``ScheduleInfo/lastRuns``, which cost reads.
    public var isBrief: Bool = false

    /// The fields in JSON.
    public static let table = FieldTable(
        ScheduleQuery(),
        [
            Field("after", \.after, .text),
            Field("wiber_planned_length", \.plannedLength, .unsigned),
            Field("brief", \.isBrief, .flag),
        ]
    )

    /// The query for the first page of schedules without their runs.
    public static var brief: ScheduleQuery {
        var query = ScheduleQuery()
        query.isBrief = true
        return query
    }

    /// Creates a value with the defaults.
    public init() {}
}

/// The response to `SCHEDULE.LIST`.
public struct SchedulePage: Equatable, Sendable {
    /// The schedules, in the order of their names.
    public var schedules: [ScheduleInfo] = []
    /// The position of the next page; empty if this is the last one.
    public var next = ""

    /// The fields in JSON.
    public static let table = FieldTable(
        SchedulePage(),
        named: "ScheduleListDocument",
        [
            Field("schedules", \.schedules, .list(.object(ScheduleInfo.table)), .always),
            Field("next", \.next, .text),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}
}
