/// The end of a job, which its queue stores as a message in order to list it later
/// (docs/design/workflows.md#records).
///
/// The message's subject has the job's key, or the name of its schedule. The record of a workflow's
/// job is also the last form of that job, and so has the internal ID of a move. The payload is:
///
///     byte  size  field
///     0     2+n   key       length u16, bytes
///     …     2+n   id
///     …     2+n   subject
///     …     1     end       1 done, 2 canceled, 3 skipped
///     …     1     flags     1 the job had a result, 2 the value follows, 4 it ran always
///     …     8     created
///     …     8     finished
///     …     8     run time  nanoseconds, or 0 if it is unknown
///     …     4     attempts
///     …     4     releases
///     …     2+n   workflow  this field and the next five only in the form `outcome`
///     …     4     step
///     …     8     birth
///     …     8     size
///     …     4     weight
///     …     2+n   given id
///     …           value     as in a ``JobResult``
public struct JobRecord: Equatable, Sendable {
    /// The way in which the job has ended.
    public enum End: UInt8, Sendable {
        /// A worker has acknowledged the job.
        case done = 1
        /// The job was canceled.
        case canceled = 2
        /// An operator has let the job's workflow go on without it.
        case skipped = 3
    }

    /// The reason why the queue keeps the record.
    public enum Purpose: Equatable, Sendable {
        /// The job is part of a workflow, which gives the form ``JobForm/outcome``.
        case workflow(WorkflowPlace)
        /// The queue lists its last jobs, which gives the form ``JobForm/history``.
        case history
        /// The job is a run of this schedule, which gives the form ``JobForm/run``.
        case run(schedule: ByteString)
    }

    /// The reason why the queue keeps the record.
    public var purpose: Purpose
    /// The job; its ID is empty if the record stands for the missing jobs of a workflow.
    public var job: JobIdentity
    /// The way in which the job has ended.
    public var end: End
    /// The subject to which the job was published.
    public var subject: [UInt8] = []
    /// The sequence at which a workflow's job was published; `nil` in any other record.
    public var origin: Sequence?
    /// The time at which the job was published.
    public var created: Timestamp = .zero
    /// The time at which the job has ended.
    public var finished: Timestamp = .zero
    /// The duration of the last attempt in nanoseconds; 0 if it is unknown.
    public var runTime: UInt64 = 0
    /// The job's deliveries, without those that were handed back.
    public var attempts: UInt64 = 0
    /// The deliveries that were handed back; 0 also if they are unknown.
    public var releases: UInt64 = 0
    /// The number of a workflow's jobs that the record stands for.
    public var weight: UInt32 = 1
    /// The `Nats-Msg-Id` of a workflow's job; empty if it had none.
    public var givenID: [UInt8] = []
    /// Whether the worker has sent a result, which need not be stored.
    public var hasResult: Bool = false
    /// The result of a workflow's job, unless it had none or is dropped.
    public var value: [UInt8]?

    /// Creates a record without details.
    public init(_ purpose: Purpose, of job: JobIdentity, end: End) {
        self.purpose = purpose
        self.job = job
        self.end = end
    }

    /// Reads a stored message, or returns `nil` if it is not a record.
    public init?(_ body: MessageBody) {
        guard let form = body.jobForm, form.isRecord, let subject = body.subject else { return nil }
        var reader = ByteReader(body.payload)
        do {
            let job = try JobIdentity(from: &reader)
            let published: [UInt8] = try reader.shortBlob()
            guard let end = End(rawValue: try reader.integer()) else { return nil }
            self.init(.history, of: job, end: end)
            self.subject = published
            if form == .run { purpose = .run(schedule: ByteString(bytes: form.name(in: subject))) }
            try readDetails(of: form, from: &reader)
        } catch {
            return nil
        }
        origin = body.jobOrigin
    }

    /// Returns the job whose record a stored message is, or `nil` for any other message.
    public static func job(of body: MessageBody) -> JobIdentity? {
        guard body.jobForm?.isRecord == true else { return nil }
        var reader = ByteReader(body.payload)
        return try? JobIdentity(from: &reader)
    }

    /// The job's place in its workflow, if the record is kept for that.
    public var place: WorkflowPlace? {
        if case .workflow(let place) = purpose { place } else { nil }
    }

    /// An upper bound on the size of the message's body, in bytes.
    public var lengthMax: Int {
        let nameLength: Int =
            switch purpose {
            case .workflow(let place): place.name.utf8.count
            case .history: 0
            case .run(let schedule): schedule.utf8.count
            }
        return 128 + 2 * job.key.count + job.id.count + subject.count + givenID.count + nameLength
            + (value?.count ?? 0)
    }

    /// Lends the message to `use`.
    public func withBody<Value>(_ use: (MessageBody) -> Value) -> Value {
        var bytes: [UInt8] =
            switch purpose {
            case .workflow: JobForm.outcome.subject(job.key)
            case .history: JobForm.history.subject(job.key)
            case .run(let schedule): JobForm.run.subject(schedule.utf8)
            }
        let payloadStart: Int = bytes.count
        bytes.reserveCapacity(lengthMax)
        encode(into: &bytes)
        return bytes.withUnsafeBytes { all in
            var body = MessageBody(payload: UnsafeRawBufferPointer(rebasing: all[payloadStart...]))
            body.subject = UnsafeRawBufferPointer(rebasing: all[..<payloadStart])
            guard let origin else { return use(body) }
            return MessageBody.withMoveID(origin: origin, created: created) { moveID in
                body.internalID = moveID
                return use(body)
            }
        }
    }

    private func encode(into bytes: inout [UInt8]) {
        let place: WorkflowPlace? = place
        bytes.appendShortBlob(job.key)
        bytes.appendShortBlob(job.id)
        bytes.appendShortBlob(subject)
        bytes.append(end.rawValue)
        bytes.append(
            (hasResult ? 1 : 0) | (value == nil ? 0 : 2) | (place?.runsAlways == true ? 4 : 0)
        )
        bytes.appendInteger(created.rawValue)
        bytes.appendInteger(finished.rawValue)
        bytes.appendInteger(runTime)
        bytes.appendInteger(UInt32(clamping: attempts))
        bytes.appendInteger(UInt32(clamping: releases))
        if let place {
            bytes.appendShortBlob(place.name.utf8)
            bytes.appendInteger(place.step)
            bytes.appendInteger(place.birth.rawValue)
            bytes.appendInteger(place.size)
            bytes.appendInteger(weight)
            bytes.appendShortBlob(givenID)
        }
        if let value { bytes += value }
    }

    private mutating func readDetails(
        of form: JobForm,
        from reader: inout ByteReader
    ) throws(CodecError) {
        let flags: UInt8 = try reader.integer()
        hasResult = flags & 1 != 0
        created = try reader.identifier()
        finished = try reader.identifier()
        runTime = try reader.integer()
        attempts = UInt64(try reader.integer(UInt32.self))
        releases = UInt64(try reader.integer(UInt32.self))
        if form == .outcome {
            var place = WorkflowPlace(
                name: ByteString(bytes: try reader.shortBlob()),
                step: try reader.integer(),
                runsAlways: flags & 4 != 0
            )
            place.birth = try reader.identifier()
            place.size = try reader.integer()
            // The leader adds to the size, which an import could choose.
            guard place.size < 1 << 62 else { throw .invalid(field: "size", value: place.size) }
            purpose = .workflow(place)
            weight = try reader.integer()
            givenID = try reader.shortBlob()
        }
        if flags & 2 != 0 { value = Array(try reader.slice(reader.remaining)) }
    }
}

extension JobIdentity {
    fileprivate init(from reader: inout ByteReader) throws(CodecError) {
        self.init(key: try reader.shortBlob(), id: try reader.shortBlob())
        guard key.count <= Self.keyLengthMax, id.count <= Self.idLengthMax else {
            throw .invalid(field: "job", value: UInt64(id.count))
        }
    }
}

extension ByteReader {
    fileprivate mutating func shortBlob() throws(CodecError) -> [UInt8] {
        Array(try slice(Int(try integer(UInt16.self))))
    }
}

extension [UInt8] {
    fileprivate mutating func appendShortBlob(_ blob: [UInt8]) {
        let length = UInt16(clamping: blob.count)
        appendInteger(length)
        self += blob.prefix(Int(length))
    }
}
