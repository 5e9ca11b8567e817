/// The result of a job, which its queue stores as a message of the form ``JobForm/result``.
///
/// The message's subject has the job's key, and its ID is that of the job. It enters the
/// deduplication window in place of the job's remnant (docs/design/jobs.md#results). Its payload
/// is:
///
///     byte  size  field
///     0     8     created   the time at which the job was published, little-endian
///     8     4     attempts
///     12    4     releases
///     16    n     value     JSON, or from feature level 2 on the byte 0 and any bytes
public struct JobResult: Equatable, Sendable {
    /// The job that has the result.
    public var job: JobIdentity
    /// The time at which the job was published.
    public var created: Timestamp
    /// The job's deliveries, without those that were handed back.
    public var attempts: UInt64 = 0
    /// The deliveries that were handed back.
    public var releases: UInt64 = 0
    /// The worker's bytes or JSON, which only an import can have made invalid.
    public var value: [UInt8]

    /// Creates the result of a job without attempts.
    public init(_ value: [UInt8], of job: JobIdentity, created: Timestamp) {
        self.job = job
        self.created = created
        self.value = value
    }

    /// Reads a stored message, or returns `nil` if it is not a result.
    public init?(_ body: MessageBody) {
        guard let job = Self.job(of: body) else { return nil }
        var reader = ByteReader(body.payload)
        do {
            self.init([], of: job, created: try reader.identifier())
            attempts = UInt64(try reader.integer(UInt32.self))
            releases = UInt64(try reader.integer(UInt32.self))
            value = Array(try reader.slice(reader.remaining))
        } catch {
            return nil
        }
    }

    /// Returns the job whose result a stored message is, or `nil` for any other message.
    public static func job(of body: MessageBody) -> JobIdentity? {
        guard body.jobForm == .result, let subject = body.subject, let id = body.id,
            id.count <= JobIdentity.idLengthMax
        else { return nil }
        return JobIdentity(key: JobForm.result.name(in: subject), id: id)
    }

    /// An upper bound on the size of the message's body, in bytes.
    public var lengthMax: Int { 48 + job.key.count + job.id.count + value.count }

    /// Lends the message to `use`.
    public func withBody<Value>(_ use: (MessageBody) -> Value) -> Value {
        var bytes = JobForm.result.subject(job.key)
        let idStart = bytes.count
        bytes.reserveCapacity(lengthMax)
        bytes += job.id
        let payloadStart = bytes.count
        bytes.appendInteger(created.rawValue)
        bytes.appendInteger(UInt32(clamping: attempts))
        bytes.appendInteger(UInt32(clamping: releases))
        bytes += value
        return bytes.withUnsafeBytes { all in
            var body = MessageBody(payload: UnsafeRawBufferPointer(rebasing: all[payloadStart...]))
            body.subject = UnsafeRawBufferPointer(rebasing: all[..<idStart])
            body.id = UnsafeRawBufferPointer(rebasing: all[idStart..<payloadStart])
            return use(body)
        }
    }
}

extension JobIdentity {
    /// The name under which the subject index lists the results of all jobs with this identity.
    ///
    /// It is the ``indexName`` with the byte 1 after its dot, which no key can contain.
    public var resultName: [UInt8] {
        var name = indexName
        name.insert(JobOutcome.done.rawValue, at: 1)
        return name
    }
}
