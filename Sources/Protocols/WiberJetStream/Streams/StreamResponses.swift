public import WiberBase
public import WiberJSON

/// The totals of all streams, which `$JS.API.INFO` returns.
public struct AccountInfo: Sendable {
    private var used: (memory: UInt64, storage: UInt64) = (0, 0)
    private var reserved: (memory: UInt64, storage: UInt64) = (0, 0)
    private var streams: UInt64 = 0
    private var consumers: UInt64 = 0
    private let streamsMax: Int?
    private let requests: (total: UInt64, errors: UInt64)

    /// Creates the totals of no streams, with the number of requests that the node has answered.
    public init(streamsMax: Int?, requests: UInt64, errors: UInt64) {
        self.streamsMax = streamsMax
        self.requests = (requests, errors)
    }

    /// Adds a stream with `bytes` of messages, which count once for each replica.
    public mutating func add(_ topic: TopicConfiguration, bytes: UInt64, consumers: UInt64) {
        func add(_ bytes: UInt64, to sum: inout UInt64) {
            let limit = UInt64(Int64.max)
            for _ in 0..<topic.replicas { sum = min(limit, sum + min(limit, bytes)) }
        }
        let bytesMax =
            (topic.stream.discardsNew ? topic.quota.bytes : topic.retention.maxBytes) ?? 0
        if topic.stream.isMemory {
            add(bytes, to: &used.memory)
            add(bytesMax, to: &reserved.memory)
        } else {
            add(bytes, to: &used.storage)
            add(bytesMax, to: &reserved.storage)
        }
        streams += 1
        self.consumers += consumers
    }

    /// Writes the fields into an object that the caller has opened.
    public func write(domain: String, into json: inout JSONWriter) {
        json.field("memory", used.memory)
        json.field("storage", used.storage)
        json.field("reserved_memory", reserved.memory)
        json.field("reserved_storage", reserved.storage)
        json.field("streams", streams)
        json.field("consumers", consumers)
        json.object("limits") { json in
            json.field("max_memory", signed: -1)
            json.field("max_storage", signed: -1)
            json.field("max_streams", signed: Int64(streamsMax ?? -1))
            json.field("max_consumers", signed: -1)
            json.field("max_ack_pending", signed: -1)
            json.field("memory_max_stream_bytes", signed: -1)
            json.field("storage_max_stream_bytes", signed: -1)
            json.field("max_bytes_required", false)
        }
        if !domain.isEmpty { json.field("domain", domain) }
        json.object("api") { json in
            json.field("level", APIResponse.level)
            json.field("total", requests.total)
            json.field("errors", requests.errors)
        }
    }
}

/// The parts of responses to stream and message requests.
public enum StreamResponse {
    /// A change of a stream, which an advisory reports.
    public enum Action: String, Sendable {
        /// The stream was created.
        case create
        /// The stream's settings were updated.
        case modify
        /// The stream was deleted.
        case delete

        /// Returns the subject of the advisory.
        public func subject(stream: ByteString) -> String {
            let event =
                switch self {
                case .create: "CREATED"
                case .modify: "UPDATED"
                case .delete: "DELETED"
                }
            return "$JS.EVENT.ADVISORY.STREAM.\(event).\(stream)"
        }
    }

    /// Writes the position of a page in a list.
    public static func writePage(total: Int, offset: Int, limit: Int, into json: inout JSONWriter) {
        json.field("total", signed: Int64(total))
        json.field("offset", signed: Int64(offset))
        json.field("limit", signed: Int64(limit))
    }

    /// Writes the field `message`; `ownSubject` stands in if the message was stored without one.
    public static func write(_ message: Message, ownSubject: [UInt8], into json: inout JSONWriter) {
        json.object("message") { json in
            let subject = message.body.subject.map { Array($0) } ?? ownSubject
            json.field("subject", String(decoding: subject, as: UTF8.self))
            json.field("seq", message.sequence.rawValue)
            if let headers = message.body.headers { json.field("hdrs", base64: headers) }
            if !message.body.payload.isEmpty { json.field("data", base64: message.body.payload) }
            json.field("time", message.time.apiText)
        }
    }
}
