package import WiberBase
package import WiberJetStream
package import WiberShardContext
import WiberSubject

/// Checks the settings of a named schedule, for a request or for a plan.
package struct ScheduleRules {
    private static let subjectLengthMax = 1_024
    /// The bytes of a record that are kept free for its name and its progress.
    private static let progressLength = 4 << 10

    private let queue: TopicConfiguration
    private let shard: ShardContext

    /// Creates the rules of the queue whose topic has these settings.
    package init(_ queue: TopicConfiguration, _ shard: ShardContext) {
        self.queue = queue
        self.shard = shard
    }

    /// Refuses settings with which the schedule could not run.
    package func check(_ settings: ScheduleRequest) throws(APIError) { _ = try times(of: settings) }

    /// Returns the bytes for which a queue must have space, before it accepts a schedule or a run.
    package static func length(of settings: ScheduleRequest) -> Int {
        settings.subject.utf8.count + settings.payload.utf8.count
    }

    /// Refuses a new or a longer schedule that does not fit into a queue with `count` schedules.
    package static func admit(
        _ new: ScheduleRequest,
        replacing old: ScheduleRequest?,
        among count: Int,
        hasSpace: () -> Bool
    ) throws(APIError) {
        guard old != nil || count < ScheduleRequest.countMax else {
            throw .schedule(
                "The queue has \(ScheduleRequest.countMax) schedules, which is the limit. Delete one."
            )
        }
        guard new.payload.utf8.count <= old?.payload.utf8.count ?? -1 || hasSpace() else {
            throw .fullQueue
        }
    }

    /// Checks settings against their queue, and returns their times.
    func times(of settings: ScheduleRequest) throws(APIError) -> Timetable {
        try checkMessage(settings)
        guard ["", "skip"].contains(settings.missed) else {
            throw .schedule("Invalid rule for missed runs: use `once` or `skip`.")
        }
        guard ["", "skip"].contains(settings.overlap) else {
            throw .schedule("Invalid rule for overlapping runs: use `allow` or `skip`.")
        }
        let times = try Timetable(settings, zones: shard.configuration.timeZones.offset)
        shard.work.charge(steps: 256)
        guard times.next(after: shard.clock.estimate.wholeSeconds) != nil else {
            throw .schedule("The cron expression matches no date. Check its day and its month.")
        }
        return times
    }

    /// Checks that the queue accepts the subject and the size of a run.
    func checkMessage(_ settings: ScheduleRequest) throws(APIError) {
        let subject = Array(settings.subject.utf8)
        guard subject.count <= Self.subjectLengthMax, subject.allSatisfy({ $0 > 32 }),
            Schedule.isLiteral(subject), !JobForm.isReserved(subject),
            queue.subjects.contains(where: { Subject.overlaps($0.utf8, subject) })
        else {
            let own = queue.subjects.prefix(8).map(\.text).joined(separator: ", ")
            throw .schedule(
                "Invalid subject: use a subject of queue \(queue.name) (\(own)), without wildcards."
            )
        }
        let keyToken = Int(queue.stream.queue?.keyToken ?? 0)
        guard subject.withUnsafeBytes({ JobReader(queue)?.key(in: $0) != nil }) else {
            throw .schedule(
                "Invalid subject: its token \(keyToken) must be a key of at most 255 bytes."
            )
        }
        let ownMax = Int(queue.stream.messageSizeMax)
        let sizeMax = min(ScheduleRequest.payloadLengthMax, ownMax > 0 ? ownMax : .max)
        guard settings.payload.utf8.count <= sizeMax,
            ScheduleRequest.table.encode(settings).count + Self.progressLength
                <= ScheduleRecord.lengthMax
        else {
            throw .schedule(
                "The schedule is too large: use a payload of at most \(sizeMax) bytes, and fewer"
                    + " if JSON must escape most of them."
            )
        }
    }
}

extension APIError {
    static let fullQueue: APIError = .schedule(
        "The queue or its account is full. Raise its limit, or remove jobs."
    )

    static func overlappingRun(of name: String) -> APIError {
        APIError(
            409,
            10_003,
            "Schedule '\(name)' skips overlapping runs, and an earlier run is unfinished. Wait for"
                + " that job, or cancel it."
        )
    }
}
