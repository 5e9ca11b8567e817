/// The names of the jobs that a named schedule adds (docs/design/jobs.md#overlaps-and-time-zones).
public enum ScheduledRun {
    /// Returns the job ID of a run, whose time is in seconds since 1970.
    public static func id(schedule: String, time: Int) -> String { "@\(schedule)-\(time)" }

    /// The number of its last runs that a schedule shows.
    public static let keptCount: Int = 10

    /// Returns the job ID of a run that a request has added, which no time of the schedule has.
    public static func id(schedule: String, requestedAt sequence: Sequence) -> String {
        "@\(schedule)-now\(sequence.rawValue)"
    }

    /// Returns the name under which the subject index lists a schedule's runs that are not dead.
    ///
    /// No key has a dot, so the name differs from all names of keys and jobs.
    public static func listName(of schedule: some Collection<UInt8>) -> [UInt8] {
        Array(".runs.".utf8) + schedule
    }

    /// The same for its dead runs.
    public static func deadListName(of schedule: some Collection<UInt8>) -> [UInt8] {
        Array(".dead-runs.".utf8) + schedule
    }

    /// Returns the name of the schedule that has added a stored job, or `nil` for any other job.
    ///
    /// Only the server gives IDs that start with `@`, and only those of runs have a hyphen. A run
    /// with a UUID has the schedule's name only in a header.
    public static func schedule(
        of body: MessageBody,
        id: UnsafeRawBufferPointer,
        in queue: borrowing JobQueue
    ) -> UnsafeRawBufferPointer? {
        var name: UnsafeRawBufferPointer?
        if queue.usesUUIDs {
            name = body.headers.flatMap { NATSHeaders.value(of: .jobSchedule, in: $0) }
        } else if id.first == UInt8(ascii: "@"), let end = id.lastIndex(of: UInt8(ascii: "-")) {
            name = UnsafeRawBufferPointer(rebasing: id[1..<end])
        }
        return name.flatMap { $0.count <= JobIdentity.idLengthMax ? $0 : nil }
    }

    /// Lends the name of the list that has a stored job to `use`, if the job is a run.
    static func withListName(
        of body: MessageBody,
        id: UnsafeRawBufferPointer,
        in queue: borrowing JobQueue,
        _ use: (UnsafeRawBufferPointer) -> Void
    ) {
        guard let name = schedule(of: body, id: id, in: queue) else { return }
        guard body.jobForm != .dead else { return deadListName(of: name).withUnsafeBytes(use) }
        if Mutant.movedRunOverlooked.isOn, body.jobOrigin != nil { return }
        listName(of: name).withUnsafeBytes(use)
    }
}
