import WiberBase

/// A copy of a client's request that waits for a later turn.
struct StoredRequest {
    let subject: [UInt8]
    let reply: [UInt8]?
    let payload: [UInt8]
    var headers: [UInt8]?

    /// An estimate of the memory that the request uses, in bytes.
    var byteCount: Int {
        256 + subject.count + (reply?.count ?? 0) + payload.count + (headers?.count ?? 0)
    }

    /// Lends the request to `body` in the form in which it arrived.
    func withMessage<Value>(_ body: (NATSPublish) -> Value) -> Value {
        subject.withUnsafeBytes { subject in
            (reply ?? []).withUnsafeBytes { reply in
                payload.withUnsafeBytes { payload in
                    let reply = self.reply == nil ? nil : reply
                    var message = NATSPublish(subject: subject, reply: reply, payload: payload)
                    guard let headers else { return body(message) }
                    return headers.withUnsafeBytes {
                        message.headers = $0
                        return body(message)
                    }
                }
            }
        }
    }
}

extension StoredRequest {
    init(_ message: NATSPublish) {
        self.init(
            subject: Array(message.subject),
            reply: message.reply.map { Array($0) },
            payload: Array(message.payload),
            headers: message.headers.map { Array($0) }
        )
    }
}
