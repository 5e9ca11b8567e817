/// The names of the jobs that a named schedule adds (docs/design/jobs.md#overlaps-and-time-zones).
public enum ScheduledRun {
    /// Returns the job ID of a run, whose time is in seconds since 1970.
    public static func id(schedule: String, time: Int) -> String { "@\(schedule)-\(time)" }

    /// Returns the name under which the subject index lists a schedule's runs that are not dead.
    ///
    /// No key has a dot, so the name differs from all names of keys and jobs.
    public static func listName(of schedule: some Collection<UInt8>) -> [UInt8] {
        Array(".runs.".utf8) + schedule
    }

    /// Lends the ``listName(of:)`` of a stored job to `use`, if the job is an unfinished run.
    ///
    /// Only the server gives IDs that start with `@`, and only those of runs have a hyphen. A run
    /// with a UUID has the schedule's name only in a header.
    static func withListName(
        of body: MessageBody,
        id: UnsafeRawBufferPointer,
        isUUID: Bool,
        _ use: (UnsafeRawBufferPointer) -> Void
    ) {
        var schedule: UnsafeRawBufferPointer?
        if isUUID {
            schedule = body.headers.flatMap { NATSHeaders.value(of: .jobSchedule, in: $0) }
        } else if id.first == UInt8(ascii: "@"), let end = id.lastIndex(of: UInt8(ascii: "-")) {
            schedule = UnsafeRawBufferPointer(rebasing: id[1..<end])
        }
        guard let schedule, schedule.count <= JobIdentity.idLengthMax, body.jobForm != .dead else {
            return
        }
        if Mutant.movedRunOverlooked.isOn, body.jobOrigin != nil { return }
        listName(of: schedule).withUnsafeBytes(use)
    }
}
