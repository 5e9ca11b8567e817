public import WiberBase

/// The state of a topic's archive, as one replica knows it.
public struct ArchiveStatus: Sendable, Equatable {
    /// Whether the uploads keep up with the topic.
    public enum Health: String, Sendable {
        /// They do.
        case ok
        /// An upload has been due for more than five minutes.
        case behind
        /// The last upload has failed.
        case failing
    }

    private static let lagMax = Instant.Span.seconds(300)
    /// The number of Unicode scalars of ``failure`` that other nodes get.
    private static let failureLengthMax = 1_024

    /// The number of objects with messages.
    public var objects: Int
    /// Their total size, in bytes.
    public var bytes: UInt64
    /// The first sequence that is not in the archive.
    public var end: Sequence
    /// The size of the replica's log on disk, in bytes.
    public var localBytes: UInt64 = 0
    /// The number of messages that are not in the archive yet.
    public var backlogMessages: UInt64 = 0
    /// An estimate of their size, in bytes.
    public var backlogBytes: UInt64 = 0
    /// The sequence before which the newest manifest can restore messages; only on the leader.
    public var restorableEnd: Sequence?
    /// For how long the next manifest has been due; only on the leader.
    public var lag = Instant.Span.seconds(0)
    /// The reason why uploads fail; only on the leader.
    public var failure: String?

    /// Creates the status of an archive without a backlog.
    public init(objects: Int, bytes: UInt64, end: Sequence) {
        (self.objects, self.bytes, self.end) = (objects, bytes, end)
    }

    /// The health of the uploads; only on the leader.
    public var health: Health { failure != nil ? .failing : lag > Self.lagMax ? .behind : .ok }

    /// Appends eight 64-bit numbers and a string; zero and the empty string stand for `nil`.
    func encode(into bytes: inout [UInt8]) {
        let numbers = [
            UInt64(clamping: objects), self.bytes, end.rawValue, localBytes, backlogMessages,
            backlogBytes, restorableEnd?.rawValue ?? 0, lag.nanoseconds,
        ]
        for number in numbers { bytes.appendInteger(number) }
        bytes.appendString(String((failure ?? "").unicodeScalars.prefix(Self.failureLengthMax)))
    }

    static func decode(_ reader: inout ByteReader) throws(CodecError) -> ArchiveStatus {
        var status = ArchiveStatus(
            objects: Int(clamping: try reader.integer(UInt64.self)),
            bytes: try reader.integer(),
            end: try reader.identifier()
        )
        status.localBytes = try reader.integer()
        status.backlogMessages = try reader.integer()
        status.backlogBytes = try reader.integer()
        let restorableEnd = try reader.identifier(Sequence.self)
        status.restorableEnd = restorableEnd == .zero ? nil : restorableEnd
        status.lag = Instant.Span(nanoseconds: try reader.integer())
        let failure = try reader.string(limit: 4 * failureLengthMax)
        status.failure = failure.isEmpty ? nil : failure
        return status
    }
}
