import WiberJSON
package import WiberManagementAPI

/// The reply to one `HISTORY` request.
///
/// It is no `Document`, because converting the keys of every message would slow down a search.
package struct HistoryPage {
    /// The topic's name.
    package private(set) var topic = ""
    /// The messages, oldest first.
    package private(set) var messages: [StoredMessage] = []

    /// Reads the reply, and ignores unknown fields.
    package init(json: String) throws(ClientError) { try self.init(bytes: Array(json.utf8)) }

    init(bytes: [UInt8]) throws(ClientError) {
        let page = try? bytes.withUnsafeBytes { try Self(reading: $0) }
        guard let page, !page.topic.isEmpty else {
            throw .unexpected(String(decoding: bytes, as: UTF8.self))
        }
        self = page
    }

    private init(reading bytes: UnsafeRawBufferPointer) throws {
        var json = JSONReader(bytes)
        try json.object { (name, json) throws(JSONError) in
            switch name {
            case "topic": topic = try json.text() ?? ""
            case "messages":
                try json.array { (json) throws(JSONError) in messages.append(try json.message()) }
            case _: try json.skip()
            }
        }
        try json.end()
    }
}

extension JSONReader {
    /// Reads a message of a server.
    mutating func message() throws(JSONError) -> StoredMessage {
        let message = try fields { (_, json) throws(JSONError) in try json.skip() }
        guard message.sequence > 0 else { throw error("a sequence") }
        return message
    }

    /// Reads an object with any fields of a message; `other` reads or skips each further one.
    mutating func fields(
        other: (String, inout JSONReader) throws(JSONError) -> Void
    ) throws(JSONError) -> StoredMessage {
        var message = StoredMessage()
        try object { (name, json) throws(JSONError) in
            switch name {
            case "sequence": message.sequence = try json.unsigned() ?? 0
            case "time": message.time = try json.text() ?? ""
            case "lamport": message.lamport = try json.unsigned()
            case "subject": message.subject = try json.text() ?? ""
            case "data": message.data = try json.text()
            case "id": message.id = try json.text()
            case "headers": message.headers = json.takeNull() ? nil : try json.headers()
            case "data_base64": message.dataBase64 = try json.text()
            case "event_time": message.eventTime = try json.text()
            case "late": message.late = try json.flag()
            case "subject_base64": message.subjectBase64 = try json.text()
            case "headers_base64": message.headersBase64 = try json.text()
            case _: try other(name, &json)
            }
        }
        return message
    }

    private mutating func headers() throws(JSONError) -> [String: [String]] {
        var headers: [String: [String]] = [:]
        try object { (name, json) throws(JSONError) in
            try json.array { (json) throws(JSONError) in
                let value = try json.text() ?? ""
                headers[name, default: []].append(value)
            }
        }
        return headers
    }
}
