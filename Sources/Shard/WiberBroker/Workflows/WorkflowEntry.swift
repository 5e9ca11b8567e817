import WiberBase

/// The facts that one message states about its workflow.
struct WorkflowEntry {
    let place: WorkflowPlace
    let key: [UInt8]
    let stage: WorkflowStage
    let subject: [UInt8]
    /// The job's `Nats-Msg-Id`; empty if it has none.
    let givenID: [UInt8]
    let original: Workflow.Original
    /// The number of jobs that the message stands for.
    let weight: UInt32
    /// The time of the job's end; `nil` unless the message is a record.
    let finished: Timestamp?

    /// Describes a record, or returns `nil` unless it is one of a workflow.
    init?(_ record: JobRecord, at sequence: Sequence) {
        guard let place = record.place else { return nil }
        self.place = place
        key = record.job.key
        stage = WorkflowStage(record.end)
        subject = record.subject
        givenID = record.givenID
        original = Workflow.Original(sequence: record.origin ?? sequence, created: record.created)
        weight = record.weight
        finished = record.finished
    }

    /// Describes a stored job, or returns `nil` unless it has a workflow.
    init?(job: MessageBody, _ sequence: Sequence, at time: Timestamp, _ reader: JobReader) {
        guard let place = WorkflowPlace(job), let subject = reader.subject(of: job),
            let key = subject.withUnsafeBytes({ reader.key(in: $0).map { Array($0) } })
        else { return nil }
        self.place = place
        self.key = key
        self.subject = subject
        stage = WorkflowStage(form: job.jobForm, runsAlways: place.runsAlways)
        givenID = NATSHeaders.bytes(of: .id, in: job.headers) ?? []
        original = Workflow.Original(
            sequence: job.jobOrigin ?? sequence,
            created: job.jobCreated ?? time
        )
        weight = 1
        finished = nil
    }
}
