public import WiberBase
import WiberJSON

/// A named schedule as its queue stores it: JSON on `$JOB.schedule.<name>`
/// (docs/design/jobs.md#schedules).
public struct ScheduleRecord: Equatable, Sendable {
    /// The maximum size of the JSON, in bytes.
    public static let lengthMax = 32 << 10

    /// The queue in which the record was written, which differs in a restored copy.
    public var queue: ByteString = ""
    /// The settings and the progress.
    public var schedule = ScheduleInfo()

    private static var offset: FieldKind<Int> {
        FieldKind(
            .integer,
            read: { try $0.integer().map { Int(clamping: $0) } },
            write: { $1.number(signed: Int64($0)) }
        )
    }

    /// The fields in JSON.
    public static let table = FieldTable(
        ScheduleRecord(),
        [
            Field("queue", \.queue, .text, .always),
            Field("schedule", \.schedule, .object(ScheduleInfo.table), .always),
            Field("next_offset", \.schedule.nextOffset, .optional(offset)),
            Field("last_offset", \.schedule.lastOffset, .optional(offset)),
        ]
    )

    /// Creates a value with the defaults.
    public init() {}

    /// Reads a message of a job queue; `nil` unless it has the subject of a schedule.
    ///
    /// An imported message can be malformed. It counts as a paused schedule, so it can be deleted.
    public init?(_ body: MessageBody) {
        guard let subject = body.subject, body.jobForm == .schedule else { return nil }
        let isShort = body.payload.count <= Self.lengthMax
        self = (isShort ? try? Self.table.decode(Array(body.payload)) : nil) ?? ScheduleRecord()
        schedule.lastRuns = []
        schedule.name = String(decoding: JobForm.schedule.name(in: subject), as: UTF8.self)
    }

    /// Returns the schedule as it acts in a queue, where that of another queue is paused.
    public func schedule(in name: ByteString) -> ScheduleInfo {
        var info = schedule
        if queue != name { info.isPaused = true }
        if info.isPaused { info.nextRun = nil }
        return info
    }
}
