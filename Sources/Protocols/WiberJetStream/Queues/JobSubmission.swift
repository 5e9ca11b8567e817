package import WiberBase
import WiberJSON

/// The jobs that one request adds, all or none (docs/reference/workflows.md#jobs-as-json).
package struct JobSubmission: Equatable, Sendable {
    /// The message of one job.
    package struct Publish: Equatable, Sendable {
        package let subject: [UInt8]
        /// The header block; empty if there are no headers.
        package let headers: [UInt8]
        package let payload: [UInt8]
        /// The ID that names the job, unless its queue gives UUIDs; `nil` if the queue chooses it.
        package let id: ByteString?
    }

    /// The reason why a request adds no job.
    package enum Invalid: Error, Equatable {
        /// The job at this position, which counts from 0, is invalid.
        case job(Int, String)
        /// The request has too many jobs or bytes.
        case tooLarge
        case request(String)
    }

    /// The most jobs of a request.
    package static let countMax: Int = 1_000
    /// The most bytes of a request, and of the messages that it stands for.
    package static let bytesMax: Int = 8 << 20
    /// The explanation of ``Invalid/tooLarge``.
    package static let sizeAdvice: String =
        "One request adds at most 1,000 jobs or 8 MiB. Divide the jobs among several requests. For"
        + " a larger workflow, let its first job add the others."

    package var jobs: [SubmittedJob] = []
    /// The values for the jobs that lack them; JSON has only the key and the workflow.
    package var defaults: SubmittedJob = SubmittedJob()

    /// The fields in JSON, apart from the jobs, whose errors need their positions.
    private static let table: FieldTable<SubmittedJob> = FieldTable(
        SubmittedJob(),
        [Field("key", \.key, .optional(.text)), Field("workflow", \.workflow, .optional(.text))]
    )

    package init() {}

    /// Reads the body of a request, but no further than its limits.
    package init(json bytes: UnsafeRawBufferPointer) throws(Invalid) {
        var json: JSONReader = JSONReader(bytes)
        var hasJobs: Bool = false
        do {
            var hasField: Bool = try json.openObject()
            while hasField {
                let name: String = try json.name()
                if let row = Self.table.rows.first(where: { $0.name == name }) {
                    try row.read(&defaults, &json)
                } else if name == "jobs", !hasJobs {
                    hasJobs = true
                    var hasJob: Bool = try json.openArray()
                    while hasJob {
                        try append(from: &json)
                        hasJob = try json.nextElement()
                    }
                } else {
                    throw Invalid.request(
                        "Unexpected field \"\(name.prefix(64))\". Give `jobs` once, and optionally"
                            + " `key` and `workflow`."
                    )
                }
                hasField = try json.nextField()
            }
            try json.end()
        } catch {
            throw error as? Invalid ?? .request("Invalid JSON: \(error).")
        }
        guard hasJobs else { throw .request(#"Put the jobs in a list: {"jobs": [...]}."#) }
    }

    /// Appends the job that is one line of a file.
    package mutating func append(line: UnsafeRawBufferPointer) throws(Invalid) {
        var json: JSONReader = JSONReader(line)
        try append(from: &json)
        guard (try? json.end()) != nil else {
            throw .job(jobs.count - 1, "More text follows the job. Put each job on its own line.")
        }
    }

    private mutating func append(from json: inout JSONReader) throws(Invalid) {
        guard jobs.count < Self.countMax else { throw .tooLarge }
        guard !json.takeNull() else { throw .job(jobs.count, "Use an object, not null.") }
        do {
            jobs.append(try SubmittedJob.table.read(from: &json))
        } catch {
            let text: String = (error as? APIError)?.text ?? "invalid JSON: \(error)"
            throw .job(jobs.count, "I\(text.dropFirst()).")
        }
    }

    // MARK: Messages

    /// Returns the ID of the job at a position, from 0, of a request with this ID.
    package static func id(at index: Int, of request: [UInt8]) -> ByteString {
        var id: [UInt8] = []
        id.reserveCapacity(request.count + 8)
        id += request
        id.appendLiteral(":")
        id.appendDecimal(UInt64(index + 1))
        return ByteString(bytes: id)
    }

    /// Returns the ID of a request that has none of its own, from the digest of its content.
    package static func requestID(_ digest: Digest128) -> [UInt8] {
        let bytes: [UInt8] = withUnsafeBytes(of: (digest.high.bigEndian, digest.low.bigEndian)) {
            Array($0.prefix(12))
        }
        return Hexadecimal.encode(bytes)
    }

    /// Returns the messages of the jobs, in order.
    ///
    /// A job without `id` gets one from `requestID` and its position. Without that, only the job of
    /// a workflow gets one, from `digest`, which must cover the jobs and the defaults.
    package func publishes(
        to subjects: JobSubjects,
        requestID: [UInt8]?,
        digest: () -> Digest128
    ) throws(Invalid) -> [Publish] {
        var all: [Publish] = []
        all.reserveCapacity(jobs.count)
        var (contentID, byteCount): ([UInt8]?, Int) = (nil, 0)
        var named: Set<JobIdentity> = []
        var last: (subject: ByteString?, key: ByteString?, kind: ByteString?)?
        for index in jobs.indices {
            var job: SubmittedJob = jobs[index]
            job.apply(defaults: defaults)
            let hasOwnID: Bool = job.id != nil
            if !hasOwnID, requestID != nil || job.workflow != nil {
                let start: [UInt8] = requestID ?? contentID ?? Self.requestID(digest())
                (contentID, job.id) = (start, Self.id(at: index, of: start))
            }
            let publish: Publish
            do throws(APIError) {
                let isAlike: Bool = last.map { $0 == (job.subject, job.key, job.kind) } == true
                let subject: [UInt8] =
                    isAlike
                    ? all[index - 1].subject
                    : try subjects.subject(job.subject, key: job.key, kind: job.kind)
                last = (job.subject, job.key, job.kind)
                publish = try Publish(job, subject, isHashed: !hasOwnID && requestID != nil)
            } catch {
                throw .job(index, error.text)
            }
            if let id = job.uniqueID ?? job.replaceID ?? (hasOwnID ? job.id : nil),
                case let name = JobIdentity(key: subjects.key(in: publish.subject), id: id.utf8),
                !named.insert(name).inserted
            {
                let text: String = "An earlier job of its key has the ID '\(id.text.prefix(64))'."
                throw .job(index, text + " Give each job its own.")
            }
            byteCount += publish.subject.count + publish.headers.count + publish.payload.count
            guard byteCount <= Self.bytesMax else { throw .tooLarge }
            all.append(publish)
        }
        return all
    }
}

extension JobSubmission.Publish {
    /// If the message `isHashed`, the queue refuses another one with its ID.
    fileprivate init(_ job: SubmittedJob, _ subject: [UInt8], isHashed: Bool) throws(APIError) {
        let (block, payload): ([UInt8], [UInt8]) = (try job.headerBlock(), try job.payload())
        self.subject = subject
        self.payload = payload
        id = job.uniqueID ?? job.replaceID ?? job.id
        headers =
            isHashed
            ? payload.withUnsafeBytes {
                RequestHash.adding(to: block, subject: subject, payload: $0)
            }
            : block
    }
}
