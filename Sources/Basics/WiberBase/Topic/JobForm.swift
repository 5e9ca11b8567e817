/// A kind of message in a job queue's topic that no worker gets (docs/design/jobs.md#one-log).
///
/// A job that workers may get is *ready*. It is stored under its own subject, and has no form.
///
///     form      subject               timer         header Wiber-Job-Subject
///     delayed   $JOB.delayed[.<key>]  the due time  the job's own subject
///     dead      $JOB.dead[.<key>]     none          the job's own subject
///     schedule  $JOB.schedule.<name>  the next run  none
///     result    $JOB.result[.<key>]   none          none
///     tasks     $JOB.tasks            none          none
///     blocked   $JOB.blocked[.<key>]  none          the job's own subject
///     outcome   $JOB.outcome[.<key>]  none          none
///     history   $JOB.history[.<key>]  none          none
///     run       $JOB.run.<schedule>   none          none
///
/// Chunks store the raw values. The forms from `blocked` on need feature level 2.
public enum JobForm: UInt8, CaseIterable, Sendable {
    /// A job that is not due yet.
    case delayed = 1
    /// A job that gets no further attempt, unless it is sent back.
    case dead = 2
    /// A named schedule (docs/design/jobs.md#schedules).
    case schedule = 3
    /// The ``JobResult`` of a job that is done (docs/design/jobs.md#results).
    case result = 4
    /// The list of the queue's move tasks (docs/design/jobs.md#dead-letter-queues).
    case tasks = 5
    /// A job that waits for the lower steps of its workflow, or for the running job that it
    /// replaces (docs/design/workflows.md).
    case blocked = 6
    /// The ``JobRecord`` of a workflow's job.
    case outcome = 7
    /// The ``JobRecord`` of one of the last jobs that have ended.
    case history = 8
    /// The ``JobRecord`` of one of the last runs of a schedule.
    case run = 9

    /// The start of the subjects of all forms, to which no client of a queue may publish.
    public static let subjectRoot: ByteString = "$JOB."

    /// Returns the form that a stored subject stands for, or `nil` for that of a ready job.
    public init?(subject: some Collection<UInt8>) {
        guard Self.isReserved(subject) else { return nil }
        let word = subject.dropFirst(Self.subjectRoot.utf8.count).prefix { $0 != Self.dot }
        guard word.count <= 8,
            let index = Self.codes.firstIndex(of: Self.code(of: word)), word.first != 0
        else { return nil }
        self = Self.allCases[index]
    }

    /// Whether a message of this form is a job that has not ended, or is dead.
    public var isJob: Bool { self == .delayed || self == .dead || self == .blocked }

    /// Whether a message of this form is a ``JobRecord``.
    public var isRecord: Bool { self == .outcome || self == .history || self == .run }

    /// Returns whether a subject starts with ``subjectRoot``.
    public static func isReserved(_ subject: some Collection<UInt8>) -> Bool {
        subject.first == UInt8(ascii: "$") && subject.starts(with: subjectRoot.utf8)
    }

    /// Returns the subject of this form for a key, which may be empty, or for a schedule's name.
    public func subject(_ name: some Collection<UInt8>) -> [UInt8] {
        var subject = Self.subjectRoot.utf8
        subject += word.utf8
        if !name.isEmpty { subject.append(Self.dot) }
        subject += name
        return subject
    }

    /// Returns the key or the name in a subject of this form.
    public func name<Subject: Collection<UInt8>>(in subject: Subject) -> Subject.SubSequence {
        subject.dropFirst(Self.subjectRoot.utf8.count + word.utf8.count + 1)
    }

    /// Returns the timer of a form, which is less than 132 microseconds after `due`.
    ///
    /// Its low 16 bits are a hash of the stored subject. The leader thereby lets the keys take turns
    /// without reading their messages, and without more memory for each timer.
    public static func timer(at due: Timestamp, subject: [UInt8]) -> Timestamp {
        let rounded = (min(due.rawValue, UInt64.max / 4) + 0xffff) & ~0xffff
        return Timestamp(rounded | UInt64(CRC32C.checksum(subject) & 0xffff))
    }

    /// Returns the hash in a ``timer(at:subject:)``.
    public static func lane(ofTimer time: Timestamp) -> UInt16 {
        UInt16(truncatingIfNeeded: time.rawValue)
    }

    private static let dot = UInt8(ascii: ".")
    /// The words of all forms as numbers, because each stored message is compared with them.
    private static let codes: [UInt64] = allCases.map { code(of: $0.word.utf8) }

    private static func code(of word: some Collection<UInt8>) -> UInt64 {
        word.reduce(0) { $0 << 8 | UInt64($1) }
    }

    private var word: String {
        switch self {
        case .delayed: "delayed"
        case .dead: "dead"
        case .schedule: "schedule"
        case .result: "result"
        case .tasks: "tasks"
        case .blocked: "blocked"
        case .outcome: "outcome"
        case .history: "history"
        case .run: "run"
        }
    }
}

extension MessageBody {
    /// The form of the message, if its topic is a job queue; `nil` for a ready job or a remnant.
    public var jobForm: JobForm? { subject.flatMap { JobForm(subject: $0) } }

    /// The sequence at which a job that has moved since, or has come from another queue, was first
    /// stored in this one.
    public var jobOrigin: Sequence? { firstForm(at: 0).map { Sequence($0) } }

    /// The time at which a job that has moved since was first stored.
    ///
    /// If it is `nil`, that time is the message's own.
    public var jobCreated: Timestamp? { firstForm(at: 8).map { Timestamp($0) } }

    /// Lends the ``internalID`` with which a move names a job's first form; no client can set it.
    ///
    ///     byte  size  field
    ///     0     8     origin   the sequence, little-endian
    ///     8     8     created  the timestamp, little-endian
    public static func withMoveID<Value>(
        origin: Sequence,
        created: Timestamp,
        _ use: (UnsafeRawBufferPointer) -> Value
    ) -> Value {
        withUnsafeBytes(of: (origin.rawValue.littleEndian, created.rawValue.littleEndian), use)
    }

    private func firstForm(at offset: Int) -> UInt64? {
        guard let internalID, internalID.count == 16, !isRemnant else { return nil }
        return UInt64(
            littleEndian: internalID.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
        )
    }
}
