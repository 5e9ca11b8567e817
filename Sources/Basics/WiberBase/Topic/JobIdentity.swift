/// The key and the ID that together name a job in all its forms (docs/design/jobs.md#job-identity).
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
    public static func generatedID(_ sequence: Sequence) -> [UInt8] {
        var id: [UInt8] = []
        id.reserveCapacity(21)
        id.appendLiteral("@")
        id.appendDecimal(sequence.rawValue)
        return id
    }

    /// Returns a header block with a job's ID, and without the lines that `isDropped` selects.
    public static func headers(
        _ given: UnsafeRawBufferPointer?,
        id: UnsafeRawBufferPointer,
        dropping isDropped: (_ line: Slice<UnsafeRawBufferPointer>) -> Bool = { _ in false }
    ) -> [UInt8] {
        var block = NATSHeaders.lines(of: given, dropping: isDropped, reserving: id.count + 18)
        block.appendLiteral(Header.jobID.name)
        block.appendLiteral(": ")
        block.append(contentsOf: id)
        block.appendLiteral("\r\n\r\n")
        return block
    }

    /// Returns whether a key is one subject token that a request can name.
    public static func isValid(key: some Collection<UInt8>) -> Bool {
        (1...keyLengthMax).contains(key.count)
            && !key.contains { $0 <= 0x20 || $0 == UInt8(ascii: ".") }
            && (key.count > 1 || key.first != UInt8(ascii: "*") && key.first != UInt8(ascii: ">"))
    }

    /// Returns the key that a user means with a text, or `nil` if no key can stand for it.
    ///
    /// A valid key stands for itself, so the key in a status works in the next request. Any other
    /// text is escaped (docs/reference/job-ids.md#keys). A lone wildcard is refused, because a user
    /// would take it for all keys.
    public static func key(named text: some Collection<UInt8>) -> [UInt8]? {
        if isValid(key: text) { return Array(text) }
        let isWildcard: Bool = text.elementsEqual("*".utf8) || text.elementsEqual(">".utf8)
        guard !isWildcard, text.allSatisfy({ $0 >= 0x20 }) else { return nil }
        let key: [UInt8] = escaped(text)
        return isValid(key: key) ? key : nil
    }

    /// The texts that ``key(named:)`` accepts, for an error message.
    public static let keyRule: String =
        "use 1 to \(keyLengthMax) bytes without control characters, and not only a wildcard."

    /// Writes each dot, space, wildcard and tilde as a tilde and two hexadecimal digits.
    public static func escaped(_ text: some Collection<UInt8>) -> [UInt8] {
        var key: [UInt8] = []
        key.reserveCapacity(text.count + 8)
        for byte in text {
            switch Unicode.Scalar(byte) {
            case " ": key.appendLiteral("~20")
            case "*": key.appendLiteral("~2A")
            case ".": key.appendLiteral("~2E")
            case ">": key.appendLiteral("~3E")
            case "~": key.appendLiteral("~7E")
            case _: key.append(byte)
            }
        }
        return key
    }

    /// Whether the server has chosen the ID, so that no other job can have it.
    public var isGenerated: Bool { id.first == UInt8(ascii: "@") }

    /// The name under which the subject index lists the job: a dot, the key, a space and the ID.
    ///
    /// No subject has a space, and no pattern matches the empty first token. A dead job has
    /// ``deadIndexName`` instead, so that one row shows whether an ID is in use
    /// (docs/design/jobs.md#unique-ids).
    public var indexName: [UInt8] { name(isDead: false) }

    /// The same as ``indexName``, with a tab in place of the space.
    public var deadIndexName: [UInt8] { name(isDead: true) }

    private func name(isDead: Bool) -> [UInt8] {
        var name: [UInt8] = []
        key.withUnsafeBytes { key in
            id.withUnsafeBytes { id in
                Self.withName(key: key, id: id, isDead: isDead) { name = Array($0) }
            }
        }
        return name
    }

    /// Lends an ``indexName`` to `use`.
    static func withName(
        key: UnsafeRawBufferPointer,
        id: UnsafeRawBufferPointer,
        isDead: Bool = false,
        _ use: (UnsafeRawBufferPointer) -> Void
    ) {
        var key = key
        if Mutant.jobIDIgnoresKey.isOn { key = UnsafeRawBufferPointer(start: nil, count: 0) }
        let length = key.count + id.count + 2
        withUnsafeTemporaryAllocation(byteCount: length, alignment: 1) { name in
            name[0] = UInt8(ascii: ".")
            UnsafeMutableRawBufferPointer(rebasing: name[1...]).copyMemory(from: key)
            name[key.count + 1] = UInt8(ascii: isDead ? "\t" : " ")
            UnsafeMutableRawBufferPointer(rebasing: name[(key.count + 2)...]).copyMemory(from: id)
            use(UnsafeRawBufferPointer(rebasing: name[..<length]))
        }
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
