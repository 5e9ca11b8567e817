import WiberBase
import WiberPeerProtocol
import WiberReplica
import WiberSubject

/// Checks a publish to a job queue, and gives a new job its ID (docs/design/jobs.md#job-identity).
///
/// The leader applies these rules, so they hold for every protocol and for batches.
struct JobRules {
    /// The ID that holds the place of a UUID until the job has its timestamp.
    private static let blankUUID = JobUUID(high: 0, low: 0).text
    /// The headers that the server writes, and that it and the workers trust.
    private static let trusted = Header.all(with: .refusedInJob).filter { $0.writer == .server }
    private static let batchHeaders: [Header] = [.batchID, .batchSequence, .batchCommit]

    let reader: JobReader
    let group: Group

    private var name: ByteString { group.configuration.name }

    /// Refuses a publish that is not a valid new job.
    func check(_ publish: PublishRun.Publish) throws(PublishRefusal) {
        let body = publish.body
        guard body.internalID == nil else {
            throw Self.refusal("queue \(name) takes no dead letters of other topics")
        }
        guard !reader.queue.usesUUIDs || publish.uniqueID == nil else {
            throw Self.refusal(
                "queue \(name) gives each job a UUID, so \(publish.uniqueHeader) cannot name it."
                    + " Use \(Header.id), or a queue with `ids: publisher`"
            )
        }
        guard !reader.queue.isFIFO || !publish.options.has(.delay) || body.hops > 0 else {
            throw Self.refusal(
                "\(Header.delay) would change the order of the FIFO queue \(name). Give the queue"
                    + " a delay instead"
            )
        }
        let ownSubject = reader.ownSubject
        if let problem = ownSubject.withUnsafeBytes({ problem(ofSubject: body.subject ?? $0) })
            ?? body.id.flatMap({ problem(ofID: $0, in: .id) })
            ?? publish.uniqueID.flatMap({ problem(ofID: $0, in: publish.uniqueHeader) })
            ?? Self.problem(ofHeadersIn: publish)
        {
            throw Self.refusal(problem)
        }
    }

    /// Refuses a job whose own limit of attempts is invalid, or would have no effect yet.
    static func checkAttemptLimit(
        of body: MessageBody,
        at level: FeatureLevel
    ) throws(PublishRefusal) {
        guard let headers = body.headers,
            let value = NATSHeaders.valueOrEmpty(of: .attemptsMax, in: headers)
        else { return }
        guard AttemptLimit.parse(value) != nil else {
            throw refusal(
                "\(Header.attemptsMax) must be a number from 1 to \(AttemptLimit.range.upperBound)."
                    + " Omit it for the queue's limit"
            )
        }
        guard level >= .release05 else {
            throw refusal(
                "\(Header.attemptsMax) needs version 0.5 on all nodes. Finish the upgrade first"
            )
        }
    }

    /// Returns the time at which a valid publish is due, or `nil` if it has no delay.
    @inline(__always)
    func due(of publish: PublishRun.Publish, now: Timestamp) throws(PublishRefusal) -> Timestamp? {
        // The header of a republished message has had its effect.
        if publish.options.has(.delay), publish.body.hops == 0 {
            return try DelayRules.due(publish.body, now: now)
        }
        return reader.queue.delay > 0 ? Timestamp(now.rawValue &+ reader.queue.delay) : nil
    }

    /// Returns the changes to a valid publish that waits for no other job.
    @inline(__always)
    func schedule(_ publish: PublishRun.Publish, now: Timestamp) throws(PublishRefusal) -> Rewrite {
        guard let due = try due(of: publish, now: now) else { return Rewrite() }
        return delay(publish.body, until: due, now: now)
    }

    /// Returns the changes that store a valid publish as a blocked job, with some other headers.
    func block(_ body: MessageBody, adding fields: [(name: Header, value: [UInt8])]) -> Rewrite {
        let subject: [UInt8] = body.subject.map { Array($0) } ?? reader.ownSubject
        var rewrite = Rewrite()
        rewrite.subject = subject.withUnsafeBytes {
            JobForm.blocked.subject(reader.key(in: $0).map { Array($0) } ?? [])
        }
        rewrite.headers = NATSHeaders.rewritten(
            body.headers,
            dropping: { line in fields.contains { line.isHeader($0.name) } },
            adding: fields + [(.jobSubject, subject)]
        )
        return rewrite
    }

    /// Returns the changes to a valid publish that store it as a delayed job, unless it is due.
    private func delay(_ body: MessageBody, until due: Timestamp, now: Timestamp) -> Rewrite {
        var fields: [(name: Header, value: [UInt8])] = [(.due, Array(due.rfc3339.utf8))]
        var rewrite = Rewrite()
        if due > now {
            let subject = body.subject.map { Array($0) } ?? reader.ownSubject
            let stored = subject.withUnsafeBytes {
                JobForm.delayed.subject(reader.key(in: $0).map { Array($0) } ?? [])
            }
            rewrite.subject = stored
            rewrite.timer = JobForm.timer(at: due, subject: stored)
            fields.append((.jobSubject, subject))
        }
        rewrite.headers = NATSHeaders.rewritten(
            body.headers,
            dropping: { $0.isHeader(.delay) || body.hops > 0 && Self.serverHeader(in: $0) != nil },
            adding: fields
        )
        return rewrite
    }

    /// Adds the header with the ID of a new job, which will have `sequence`.
    ///
    /// The job loses the headers of a unique ID and of a batch, so that a worker cannot copy them
    /// into a follow-up job.
    /// A UUID stays blank until ``withUUID(_:in:_:)``.
    func addID(
        of publish: PublishRun.Publish,
        at sequence: @autoclosure () -> Sequence,
        to rewrite: inout Rewrite
    ) {
        let body = publish.body
        let mayBeUnique = publish.options.hasWiberHeader
        let isOfBatch: Bool = publish.options.has(.batch)
        // A delay has already replaced the server's headers of a republished message.
        let hasForeignHeaders = body.hops > 0 && rewrite.timer == nil
        func stamped(with id: UnsafeRawBufferPointer) -> [UInt8] {
            func stamped(_ headers: UnsafeRawBufferPointer?) -> [UInt8] {
                JobIdentity.headers(headers, id: id) {
                    mayBeUnique && ($0.isHeader(.uniqueID) || $0.isHeader(.replaceID))
                        || isOfBatch && $0.isHeader(among: Self.batchHeaders)
                        || hasForeignHeaders && Self.serverHeader(in: $0) != nil
                }
            }
            return rewrite.headers?.withUnsafeBytes(stamped) ?? stamped(body.headers)
        }
        rewrite.headers =
            reader.queue.usesUUIDs
            ? Self.blankUUID.withUnsafeBytes(stamped)
            : publish.jobID.map(stamped)
                ?? JobIdentity.generatedID(sequence()).withUnsafeBytes(stamped)
    }

    /// Lends a new job to `use`, with a UUID in place of the blank one that ends its headers.
    static func withUUID<Value>(
        _ uuid: JobUUID,
        in job: MessageBody,
        _ use: (MessageBody) -> Value
    ) -> Value {
        var headers = job.headers.map { Array($0) } ?? []
        let end = headers.count - "\r\n\r\n".utf8.count
        headers.replaceSubrange((end - JobUUID.textLength)..<end, with: uuid.text)
        return headers.withUnsafeBytes { headers in
            var named = job
            named.headers = headers
            return use(named)
        }
    }

    private func problem(ofSubject subject: UnsafeRawBufferPointer) -> String? {
        guard Subject.isValid(subject), Subject.isLiteral(subject) else {
            return "its subject has a wildcard or an empty token"
        }
        guard !JobForm.isReserved(subject) else {
            return "only the server uses subjects that start with \(JobForm.subjectRoot)"
        }
        guard reader.key(in: subject).map(UTF8Check.isValid) != true else { return nil }
        return "token \(reader.queue.keyToken) of its subject must be the job's key, with 1 to"
            + " \(JobIdentity.keyLengthMax) bytes of text"
    }

    private func problem(ofID id: UnsafeRawBufferPointer, in header: Header) -> String? {
        guard reader.queue.usesUUIDs || id.first != UInt8(ascii: "@") else {
            return "only the server gives IDs that start with @. Choose another \(header)"
        }
        // The ID must pass through a header and through JSON unchanged.
        guard (1...JobIdentity.idLengthMax).contains(id.count), UTF8Check.isValid(id),
            id.allSatisfy({ $0 >= 0x20 }), id.first != 0x20, id.last != 0x20
        else {
            return "its ID must have 1 to \(JobIdentity.idLengthMax) bytes of UTF-8 text, without"
                + " control characters. Change \(header)"
        }
        return nil
    }

    private static func problem(ofHeadersIn publish: PublishRun.Publish) -> String? {
        guard let headers = publish.body.headers, !headers.isEmpty else { return nil }
        guard headers.count <= JobSize.headersMax else {
            return "its headers exceed 48 KiB. Move their data to the payload"
        }
        // A rewrite keeps the first line, whatever it has.
        guard headers.starts(withName: "NATS/1.0") else {
            return "its headers must start with NATS/1.0"
        }
        if !publish.options.isPlain, let header = publish.options.firstHeader(with: .refusedInJob) {
            return "a job queue does not accept the header \(header). Remove it"
        }
        if publish.options.has(.replaceID) {
            guard NATSHeaders.valueOrEmpty(of: .uniqueID, in: headers) == nil else {
                return "it has both \(Header.uniqueID) and \(Header.replaceID). Remove one"
            }
            guard publish.body.hops == 0 else {
                return "a republished message cannot replace a job"
            }
        }
        // A republished message loses the server's headers instead, because no client waits for it.
        guard publish.body.hops == 0 else { return nil }
        var start = 0
        while let end = ByteSearch.firstIndex(of: UInt8(ascii: "\n"), in: headers, from: start) {
            if let name = serverHeader(in: headers[start..<end]) {
                return "only the server writes headers that start with \(name). Remove them"
            }
            start = end + 1
        }
        return nil
    }

    private static func serverHeader(in line: Slice<UnsafeRawBufferPointer>) -> Header? {
        guard (line.first { $0 > 0x20 } ?? 0) | 0x20 == UInt8(ascii: "w"),
            NATSHeaders.line(line, spells: .wiberNames)
        else { return nil }
        return trusted.first { NATSHeaders.line(line, spells: $0) }
    }

    static func refusal(_ text: String) -> PublishRefusal {
        PublishRefusal(.headerRefused, "Invalid job: \(text).")
    }
}
