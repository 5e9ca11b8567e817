import WiberBase

/// A committed message of the ``WorkflowQueue`` that is a job, or the record of a workflow's job.
struct WorkflowMessage {
    enum Stage {
        case blocked, delayed, ready, dead, done, skipped, canceled

        /// Whether the message is a record.
        var isFinished: Bool { self == .done || self == .skipped || self == .canceled }
        /// Whether the job goes on by itself.
        var isActive: Bool { self == .delayed || self == .ready }
    }

    let sequence: Sequence
    let time: Timestamp
    /// The sequence of the job's first message.
    let origin: Sequence
    /// The job's ID; empty in the record that stands for missing jobs.
    let id: String
    let stage: Stage
    /// `nil` for a job with `Wiber-Replace-Id`.
    let place: WorkflowPlace?
    let record: WiberBase.JobRecord?
    let lowerSteps: String?
    /// The payload of a job; empty for a record.
    let payload: String

    init?(_ message: Message) {
        let (body, form): (MessageBody, JobForm?) = (message.body, message.body.jobForm)
        guard !body.isRemnant, form == .outcome || form?.isJob != false else { return nil }
        sequence = message.sequence
        time = message.time
        origin = body.jobOrigin ?? sequence
        record = WiberBase.JobRecord(body)
        place = record?.place ?? WorkflowPlace(body)
        id =
            record.map { String(decoding: $0.job.id, as: UTF8.self) }
            ?? NATSHeaders.text(of: .jobID, in: body.headers) ?? ""
        lowerSteps = NATSHeaders.text(of: .lowerSteps, in: body.headers)
        payload = record == nil ? String(decoding: body.payload, as: UTF8.self) : ""
        switch record?.end {
        case .done: stage = .done
        case .skipped: stage = .skipped
        case .canceled: stage = .canceled
        case nil:
            stage =
                form == .blocked
                ? .blocked : form == .delayed ? .delayed : form == .dead ? .dead : .ready
        }
    }

    /// Whether a client has just published the job.
    var isFirst: Bool { origin == sequence && record == nil }
    /// The number of jobs that the message stands for.
    var weight: UInt64 { UInt64(record?.weight ?? 1) }
}
