public import WiberBase
public import WiberJSON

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
