import WiberBase
import WiberConsumer
import WiberJetStream
import WiberTopic

/// The facts that a job's message states.
struct StoredJob {
    let identity: JobIdentity
    let sequence: Sequence
    /// The sequence at which the job was published.
    let origin: Sequence
    /// The remnants that a cancel would leave; `nil` unless its task ``QueueTask/cancels``.
    let cancellation: EndedJob?
    let form: JobForm?
    /// Whether the job was published over MQTT, whose topics may have a copy.
    let isFromMQTT: Bool
    /// Whether a schedule has added the job.
    let isScheduled: Bool
    /// The job's status, which for a ready job lacks all that its consumer knows.
    private(set) var status = JobStatus()

    /// Describes a message, or returns `nil` if it is not a job.
    init?(
        _ message: Message,
        _ reader: JobReader,
        _ frameworks: FrameworkTaskReader?,
        cancellation: EndedJob? = nil
    ) {
        guard let identity = reader.identity(of: message.body) else { return nil }
        func header(_ name: Header) -> String? {
            NATSHeaders.text(of: name, in: message.body.headers)
        }
        self.identity = identity
        sequence = message.sequence
        origin = message.body.jobOrigin ?? message.sequence
        self.cancellation = cancellation
        form = message.body.jobForm
        isFromMQTT = header(.mqttID) != nil
        isScheduled = header(.jobSchedule) != nil
        status.id = ByteString(bytes: identity.id).text
        status.key = ByteString(bytes: identity.key).text
        status.subject = ByteString(bytes: reader.subject(of: message.body) ?? []).text
        status.created = message.body.jobCreated ?? message.time
        status.stored = message.time
        status.task = frameworks?.task(in: message.body.payload)
        status.state = .waiting
        status.attempts = 0
        status.attemptsMax = UInt64(AttemptLimit.of(message.body) ?? 0)
        status.movingTo = JobDeparture(message.body)?.destination.text ?? ""
        status.source = header(.movedSource) ?? ""
        status.sourceError = header(.movedError).map(JobErrorText.error(inHeader:)) ?? ""
        if let place = WorkflowPlace(message.body) { status.add(place) }
        if form == .blocked {
            status.state = .blocked
            status.blockedBy = "The job that it replaces is still running."
        } else if form == .dead {
            status.state = .dead
            status.releases = DeadReceipt(headers: message.body.headers)?.releases ?? 0
            status.attempts = DeadReceipt.attempts(in: message.body.headers)
            status.lastError =
                header(.deadDetail).map(JobErrorText.error(inHeader:)) ?? header(.deadReason) ?? ""
            let expiry = DeathCause.expired("").reason
            if header(.deadReason) == expiry, header(.deadDetail) != nil {
                status.lastError = "\(expiry): \(status.lastError)"
            }
        } else if form == .delayed {
            status.state = .delayed
            status.next = Timestamp(clampingRFC3339: header(.due) ?? "") ?? message.body.timer
        }
    }

    /// Adds what the consumer knows, or returns `nil` if that has finished the job.
    func status(in progress: ConsumerProgress?) -> JobStatus? {
        guard form == nil, let progress else { return status }
        let known = progress.job(sequence)
        guard let state = JobState(known.phase) else { return nil }
        let error = progress.lastError(of: sequence)
        var status = status
        status.state = state
        status.attempts = known.attempts
        status.releases = known.releases
        status.next = known.dueAt == .zero || known.dueAt.rawValue == .max ? nil : known.dueAt
        status.lastError = error?.text ?? ""
        status.isErrorDropped = error?.isDropped ?? false
        return status
    }
}

extension JobState {
    /// Returns `nil` for a job that is finished, because only its remnant says how.
    init?(_ phase: JobProgress.Phase) {
        switch phase {
        case .waiting: self = .waiting
        case .running: self = .running
        case .canceling: self = .canceling
        case .retrying: self = .retrying
        case .dead: self = .dead
        case .finished: return nil
        }
    }

    /// The states of the jobs that have a message.
    static let stored: [JobState] = [
        .blocked, .delayed, .waiting, .running, .canceling, .retrying, .dead,
    ]

    /// The states that a request for this one selects.
    var selected: [JobState] {
        switch self {
        case .running: [.running, .canceling]
        case .blocked, .delayed, .waiting, .retrying, .canceling, .dead: [self]
        case .done, .canceled, .unknown: []
        }
    }

    /// Whether a worker has the job.
    var isRunning: Bool { self == .running || self == .canceling }
}
