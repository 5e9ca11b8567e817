/// The key and the ID that together name a job in all three topics of its queue (decision 125).
public struct JobIdentity: Hashable, Sendable {
    /// The longest key, in bytes.
    public static let keyLengthMax = 255
    /// The longest ID that a stored job can have, in bytes.
    public static let idLengthMax = 1_024

    /// The subject token that is the job's key; empty if the queue has none.
    public var key: [UInt8]
    /// The job's ID, which starts with `@` if the server has chosen it.
    public var id: [UInt8]

    /// Creates an identity from its parts.
    public init(key: some Collection<UInt8>, id: some Collection<UInt8>) {
        self.key = Array(key)
        self.id = Array(id)
    }

    /// Reads the identity of a stored message, or returns `nil` if the message is not a job.
    public init?(_ body: MessageBody, in topic: borrowing TopicConfiguration) {
        guard let job = JobReader(topic)?.identity(of: body) else { return nil }
        self = job
    }

    /// Returns the ID of a job whose publisher has given it none.
    public static func generatedID(_ sequence: Sequence, isDelayed: Bool) -> [UInt8] {
        Array((isDelayed ? "@d\(sequence.rawValue)" : "@\(sequence.rawValue)").utf8)
    }

    /// Returns a header block with a job's ID, given one without.
    public static func headers(_ given: UnsafeRawBufferPointer?, id: [UInt8]) -> [UInt8] {
        NATSHeaders.rewritten(given, dropping: { _ in false }, adding: [(JobQueue.idHeader, id)])
    }

    /// Returns whether a key is one subject token that a request can name.
    public static func isValid(key: some Collection<UInt8>) -> Bool {
        (1...keyLengthMax).contains(key.count)
            && !key.contains { $0 <= 0x20 || $0 == UInt8(ascii: ".") }
            && !key.elementsEqual("*".utf8) && !key.elementsEqual(">".utf8)
    }

    /// The name under which the subject index lists the job: a dot, the key, a space and the ID.
    ///
    /// No subject has a space, and no pattern matches the empty first token.
    public var indexName: [UInt8] { Self.indexName(key: key, id: id) }

    static func indexName(key: some Collection<UInt8>, id: some Collection<UInt8>) -> [UInt8] {
        var isKeyed = true
        if Mutant.jobIDIgnoresKey.isOn { isKeyed = false }
        var name: [UInt8] = []
        name.reserveCapacity(key.count + id.count + 2)
        name.append(UInt8(ascii: "."))
        if isKeyed { name.append(contentsOf: key) }
        name.append(UInt8(ascii: " "))
        name.append(contentsOf: id)
        return name
    }
}

/// The end of a job that its queue remembers for one deduplication window.
///
/// The raw values are a part of stored digests.
public enum JobOutcome: UInt8, CaseIterable, Sendable {
    /// A worker has acknowledged the job.
    case done = 1
    /// The job was canceled.
    case canceled = 2
}
