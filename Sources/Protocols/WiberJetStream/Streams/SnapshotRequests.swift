public import WiberBase
import WiberJSON
import WiberSubject

/// The payload of `STREAM.SNAPSHOT`.
public struct SnapshotRequest: Equatable, Sendable {
    /// The subject to which the chunks are sent.
    public private(set) var target: ByteString = ""
    /// Whether the snapshot leaves out the consumers.
    public private(set) var omitsConsumers = false
    private var requestedChunkSize: Int64 = 0
    private var requestedWindowSize: Int64 = 0

    /// The places to which the request makes the node send.
    public var destinations: [Destination] { Self.table.destinations(in: self) }

    private static let table = FieldTable(
        Self(),
        [
            Field("deliver_subject", \.target, .deliverSubject),
            Field("no_consumers", \.omitsConsumers, .flag),
            Field("chunk_size", \.requestedChunkSize, .signed, default: 128 << 10),
            Field("window_size", \.requestedWindowSize, .signed, default: 8 << 20),
        ]
    )

    /// The size of a chunk, in bytes.
    public var chunkSize: Int { Int(min(max(requestedChunkSize, 1 << 10), 1 << 20)) }

    /// The maximum number of chunks that are not acknowledged.
    public var windowCount: Int { max(1, Int(min(requestedWindowSize, 32 << 20)) / chunkSize) }

    /// Reads and checks a payload.
    public static func decode(_ payload: [UInt8]) throws(APIError) -> Self {
        let request = try table.decodeRequired(payload)
        guard request.target.utf8.count <= NATSPublish.subjectMax,
            request.target.utf8.withUnsafeBytes(Subject.isLiteral)
        else { throw APIError(400, 10_015, "deliver subject not valid") }
        return request
    }
}

/// The sequences in a stream's `state`, as a snapshot records them.
public struct SnapshotState: Equatable, Sendable {
    /// The sequence of the oldest message; 0 if the stream never had one.
    public var first: UInt64 = 0
    /// The sequence of the newest message, even if it was deleted.
    public var last: UInt64 = 0
    /// The number of consumers.
    public var consumerCount: UInt64 = 0

    /// The fields that a restore needs.
    public static let table = FieldTable(
        Self(),
        [
            Field("first_seq", \.first, .unsigned), Field("last_seq", \.last, .unsigned),
            Field("consumer_count", \.consumerCount, .unsigned),
        ]
    )

    /// Creates the state of a stream that never had a message.
    public init() {}
}

/// A valid request to `STREAM.RESTORE`.
public struct RestoreRequest: Sendable {
    private struct Fields {
        var settings = StreamConfiguration()
        var state = SnapshotState()

        static let table = FieldTable(
            Fields(),
            [
                Field("config", \.settings, .object(StreamConfiguration.table)),
                Field("state", \.state, .object(SnapshotState.table)),
            ]
        )
    }

    /// The topic to create.
    public private(set) var topic: TopicConfiguration
    /// The stream's state when the snapshot began.
    public let state: SnapshotState
    /// The cluster that the stream's placement names; empty for none.
    public let placementCluster: String

    /// Reads and checks the payload of a request to restore the stream that its subject names.
    public init(_ payload: [UInt8], for stream: ByteString, defaultReplicas: Int) throws(APIError) {
        let fields = try Fields.table.decodeRequired(payload)
        var settings = fields.settings
        if settings.name.isEmpty { settings.name = stream }
        guard settings.name == stream else { throw .streamMismatch }
        try settings.validateName()
        settings.metadata = ServerMetadata.removed(from: settings.metadata)
        settings.isSealed = false  // Only a restore may create a sealed stream.
        topic = try settings.newTopic(defaultReplicas: defaultReplicas)
        topic.stream.isSealed = fields.settings.isSealed
        state = fields.state
        placementCluster = settings.placementCluster
    }

    /// Returns the settings as the client sent them.
    public static func uncheckedSettings(_ payload: [UInt8]) throws(APIError) -> StreamConfiguration
    {
        try Fields.table.decodeRequired(payload).settings
    }
}

extension APIError {
    /// A restore names a stream that exists.
    public static let streamExists =
        APIError(400, 10_130, "stream name already in use, cannot restore")

    /// A restore has failed, for this reason.
    public static func restoreFailed(_ reason: String) -> APIError {
        APIError(500, 10_062, "restore failed: \(reason)")
    }

    /// A snapshot cannot begin, for this reason.
    public static func snapshotFailed(_ reason: String) -> APIError {
        APIError(500, 10_064, "snapshot failed: \(reason)")
    }
}

extension FieldTable {
    fileprivate func decodeRequired(_ payload: [UInt8]) throws(APIError) -> Root {
        let text = payload.lazy.filter { $0 > 32 }
        guard !text.isEmpty, !text.elementsEqual("{}".utf8) else { throw .badRequest }
        return try decode(payload)
    }
}
