import WiberBase
import WiberJetStream

/// The runs of one schedule on a primary, and on those before it that have handed over as planned.
struct RunHistory {
    private var schedule: ScheduleInfo?
    /// The times of the runs that the schedule has recorded, and of those that the queue has got.
    private var recorded: Set<UInt64> = []
    private var arrived: Set<UInt64> = []

    /// Describes the first run that has not reached the queue, if there is one.
    var missing: String? {
        recorded.sorted().first { !arrived.contains($0) }
            .map { "the run of \($0) does not reach the queue" }
    }

    /// Notes a message that a topic has stored, and describes the violation if it is one.
    mutating func add(_ body: MessageBody, to topic: String) -> String? {
        guard topic == PlannedQueue.keyed.name else { return nil }
        if let record = ScheduleRecord(body) { return replace(with: record.schedule) }
        guard body.jobOrigin == nil, body.payload.elementsEqual(ScheduleChecker.payload.utf8)
        else { return nil }
        let due = NATSHeaders.text(of: "Wiber-Due", in: body.headers) ?? ""
        let time = Self.periods(Timestamp(rfc3339: due))
        return arrived.insert(time).inserted ? nil : "repeats the run of \(time)"
    }

    private mutating func replace(with new: ScheduleInfo) -> String? {
        defer { schedule = new }
        guard let old = schedule else { return nil }
        var expected = Self.periods(old.nextRun) &+ new.missedRuns &- old.missedRuns
        if new.lastRun != old.lastRun {
            recorded.insert(Self.periods(new.lastRun))
            expected &+= 1
        }
        guard Self.periods(new.nextRun) != expected else { return nil }
        return "skips or repeats a run between \(old) and \(new)"
    }

    private static func periods(_ time: Timestamp?) -> UInt64 {
        (time?.rawValue ?? 0) / ScheduleChecker.period
    }
}
