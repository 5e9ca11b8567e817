/// Finds the subject, the key and the ID of the jobs in a queue's topic.
public struct JobReader: Sendable {
    private static let dot = UInt8(ascii: ".")

    /// The queue's settings.
    public let queue: JobQueue
    /// The subject of a message that has none.
    public let ownSubject: [UInt8]

    /// Creates the reader for a queue or its standby, or returns `nil` for an ordinary topic.
    public init?(_ topic: borrowing TopicConfiguration) {
        guard let queue = topic.stream.queue ?? topic.storedSettings?.stream.queue else {
            return nil
        }
        self.queue = queue
        ownSubject = topic.defaultSubject.utf8
    }

    /// Returns the identity of a stored message, or `nil` for a schedule or a remnant.
    public func identity(of body: MessageBody) -> JobIdentity? {
        guard let id = Self.id(of: body) else { return nil }
        var identity: JobIdentity?
        withKey(of: body) { identity = JobIdentity(key: $0, id: id) }
        return identity
    }

    /// Lends the name of an ID under the key of a stored message or a publish, if it has a key.
    public func withIndexName(
        of body: MessageBody,
        id: UnsafeRawBufferPointer,
        _ use: (UnsafeRawBufferPointer) -> Void
    ) {
        withKey(of: body) { JobIdentity.withName(key: $0, id: id, use) }
    }

    /// Lends the further names under which the subject index lists a stored message.
    ///
    /// These are the job's ``JobIdentity/indexName`` or ``JobIdentity/deadIndexName``, and for a
    /// ready job with a key its ``listName(of:key:)``.
    /// A dead job also has the alias of its ``DeadReceipt``.
    /// A run has its schedule's ``ScheduledRun/listName(of:)`` or ``ScheduledRun/deadListName(of:)``.
    /// A result and a ``JobRecord`` have only the ``JobIdentity/resultName``.
    public func forEachAlias(of body: MessageBody, _ use: (UnsafeRawBufferPointer) -> Void) {
        guard let id = Self.id(of: body) else {
            let job: JobIdentity? = JobResult.job(of: body) ?? JobRecord.job(of: body)
            return job?.resultName.withUnsafeBytes(use) ?? ()
        }
        withKey(of: body) { key in
            JobIdentity.withName(key: key, id: id, isDead: body.jobForm == .dead, use)
            if body.jobForm == .dead { DeadReceipt.withAlias(of: body, use) }
            ScheduledRun.withListName(of: body, id: id, in: queue, use)
            guard !key.isEmpty, body.jobForm == nil else { return }
            withUnsafeTemporaryAllocation(byteCount: key.count + 1, alignment: 1) { name in
                name[0] = Self.dot
                UnsafeMutableRawBufferPointer(rebasing: name[1...]).copyMemory(from: key)
                use(UnsafeRawBufferPointer(rebasing: name[...key.count]))
            }
        }
    }

    /// Returns the name under which the subject index lists one key's jobs in one form, in order.
    ///
    /// For ready jobs, whose form is `nil`, it is a dot and the key.
    public static func listName(of form: JobForm?, key: [UInt8]) -> [UInt8] {
        form?.subject(key) ?? [dot] + key
    }

    /// Returns the subject to which a stored job was published, or `nil` for a schedule.
    public func subject(of body: MessageBody) -> [UInt8]? {
        switch body.jobForm {
        case nil: body.subject.map { Array($0) } ?? ownSubject
        case .delayed, .dead, .blocked: NATSHeaders.bytes(of: .jobSubject, in: body.headers)
        case .schedule, .result, .tasks, .outcome, .history, .run: nil
        }
    }

    /// Returns the key in the subject of a publish, or `nil` if it has no valid one.
    ///
    /// In a queue without keys, the result is empty.
    public func key(in subject: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        guard queue.keyToken > 0 else { return UnsafeRawBufferPointer(start: nil, count: 0) }
        var start = 0
        for _ in 1..<queue.keyToken {
            guard let end = ByteSearch.firstIndex(of: Self.dot, in: subject, from: start) else {
                return nil
            }
            start = end + 1
        }
        let end = ByteSearch.firstIndex(of: Self.dot, in: subject, from: start) ?? subject.count
        let key = UnsafeRawBufferPointer(rebasing: subject[start..<end])
        return JobIdentity.isValid(key: key) ? key : nil
    }

    /// Returns the ID of a stored message, or `nil` if it has none.
    public static func id(of body: MessageBody) -> UnsafeRawBufferPointer? {
        let id = body.headers.flatMap { NATSHeaders.value(of: .jobID, in: $0) }
        return id.flatMap { $0.count <= JobIdentity.idLengthMax ? $0 : nil }
    }

    /// Lends the key of a job to `use`, unless the message is a schedule or has no valid key.
    private func withKey(of body: MessageBody, _ use: (UnsafeRawBufferPointer) -> Void) {
        if let subject = body.subject, let form = JobForm(subject: subject) {
            guard form.isJob || form == .result else { return }
            return use(UnsafeRawBufferPointer(rebasing: form.name(in: subject)))
        }
        ownSubject.withUnsafeBytes { own in
            if let key = key(in: body.subject ?? own) { use(key) }
        }
    }
}
