/// Finds the subject, the key and the ID of the jobs in one topic of a queue.
public struct JobReader: Sendable {
    private static let dot = UInt8(ascii: ".")

    /// The topic's part in its queue.
    public let queue: JobQueue
    /// The subject of a message that has none.
    public let ownSubject: [UInt8]

    /// Creates the reader for a topic or its standby, or returns `nil` for an ordinary topic.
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
        return withSubject(of: body) { key(in: $0).map { JobIdentity(key: $0, id: id) } }
    }

    /// Lends the ``JobIdentity/indexName`` of a stored message to `use`, if it is a job.
    ///
    /// With an outcome, the name is that of the job's remnant.
    public func withIndexName(
        of body: MessageBody,
        outcome: JobOutcome? = nil,
        _ use: (UnsafeRawBufferPointer) -> Void
    ) {
        guard let id = Self.id(of: body) else { return }
        withIndexName(of: body, id: id, isStored: true, outcome: outcome, use)
    }

    /// Lends the name of an ID under the key of a stored message or a publish, if it has a key.
    public func withIndexName(
        of body: MessageBody,
        id: UnsafeRawBufferPointer,
        isStored: Bool,
        outcome: JobOutcome? = nil,
        _ use: (UnsafeRawBufferPointer) -> Void
    ) {
        withSubject(of: body, isStored: isStored) { subject in
            key(in: subject).map { JobIdentity.withName(key: $0, id: id, outcome, use) }
        }
    }

    /// Returns the subject to which a stored job was published, or `nil` for a schedule.
    public func subject(of body: MessageBody) -> [UInt8]? { withSubject(of: body) { Array($0) } }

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

    private static func id(of body: MessageBody) -> UnsafeRawBufferPointer? {
        let id = body.headers.flatMap { NATSHeaders.value(of: .jobID, in: $0) }
        return id.flatMap { $0.count <= JobIdentity.idLengthMax ? $0 : nil }
    }

    private func withSubject<Value>(
        of body: MessageBody,
        isStored: Bool = true,
        _ use: (UnsafeRawBufferPointer) -> Value?
    ) -> Value? {
        guard isStored, queue.part == .delayed else {
            return ownSubject.withUnsafeBytes { use(body.subject ?? $0) }
        }
        guard let subject = body.subject,
            subject.starts(with: DelayQueue.waitingPrefix.utf8)
                || subject.starts(with: DelayQueue.duePrefix.utf8)
        else { return nil }
        return use(UnsafeRawBufferPointer(rebasing: subject.drop { $0 != Self.dot }.dropFirst()))
    }
}

extension JobQueue {
    /// Returns disjoint patterns for the jobs of a valid key in this topic, in the order of moves.
    ///
    /// For an empty key, they match all jobs. They never match a schedule.
    public func filters(forKey key: some Collection<UInt8>) -> [[UInt8]] {
        var patterns = [Array(">".utf8)]
        if keyToken > 0, !key.isEmpty {
            let last = Array(String(repeating: "*.", count: Int(keyToken) - 1).utf8) + Array(key)
            patterns = [last, last + Array(".>".utf8)]
        }
        guard part == .delayed else { return patterns }
        return [DelayQueue.waitingPrefix, DelayQueue.duePrefix].flatMap { prefix in
            patterns.map { Array(prefix.utf8) + $0 }
        }
    }
}
