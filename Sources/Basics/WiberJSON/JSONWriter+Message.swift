public import WiberBase

/// The JSON form of a stored message, which HISTORY and the HTTP API use.
extension JSONWriter {
    /// Writes a message as an object value.
    ///
    /// `subject` is used for a message that was stored without one. Headers and payloads that are
    /// not valid UTF-8 are written as `headers_base64` and `data_base64`, and such a subject also
    /// as `subject_base64`. Pass `isLate` only for delivery in event-time order.
    public mutating func object(_ message: Message, subject: ByteString, isLate: Bool? = nil) {
        object { json in
            json.field("sequence", message.sequence.rawValue)
            json.field("time", message.time)
            json.field("lamport", message.lamport)
            if let eventTime = message.body.eventTime { json.field("event_time", eventTime) }
            if let isLate { json.field("late", isLate) }
            json.fields(of: message.body, subject: subject)
        }
    }

    /// Writes a message's subject, ID, headers and payload as fields of the open object.
    public mutating func fields(of body: MessageBody, subject: ByteString = "") {
        key("subject")
        if let subject = body.subject, UTF8Check.isValid(subject) {
            string(subject)
        } else if let subject = body.subject {
            string(String(decoding: subject, as: UTF8.self))  // Replaces invalid UTF-8.
            field("subject_base64", base64: subject)
        } else {
            string(subject)
        }
        if let id = body.id, UTF8Check.isValid(id) {
            key("id")
            string(id)
        }
        if let headers = body.headers { Self.write(headers, into: &self) }
        // Escapes could make a large payload six times as long.
        if body.payload.count <= MessageSize.large, UTF8Check.isValid(body.payload) {
            key("data")
            string(body.payload)
        } else {
            field("data_base64", base64: body.payload)
        }
    }

    /// Writes `headers` with all values of each name, or `headers_base64` if they are not UTF-8.
    private static func write(_ headers: UnsafeRawBufferPointer, into json: inout JSONWriter) {
        guard UTF8Check.isValid(headers) else {
            return json.field("headers_base64", base64: headers)
        }
        json.object("headers") { json in
            for field in NATSHeaders.fields(in: headers) {
                json.key(field.name)
                json.array(field.values) { $0.string($1) }
            }
        }
    }
}
