package import WiberBase

/// A JetStream request on its way to the leader of its topic, whose parts are borrowed.
///
/// In an outbox and between nodes, a request has the encoding of a `MessageBody`. Its reply subject
/// takes the place of the ID, and ``deniedPatterns`` that of the headers. Only this type knows that.
package struct LeaderRequest {
    package let subject: UnsafeRawBufferPointer
    package let reply: UnsafeRawBufferPointer?
    package let payload: UnsafeRawBufferPointer
    /// The subjects that the requester must not read, separated by spaces; `nil` if there are none.
    ///
    /// Only the leader knows the filters of a consumer, so it compares them with these.
    package let deniedPatterns: UnsafeRawBufferPointer?

    /// Creates the request that a message makes, without the message's headers.
    package init(_ message: NATSPublish, deniedPatterns: UnsafeRawBufferPointer? = nil) {
        (subject, reply, payload) = (message.subject, message.reply, message.payload)
        self.deniedPatterns = deniedPatterns
    }

    /// Decodes a request; `nil` if the bytes are malformed.
    init?(encoded: UnsafeRawBufferPointer) {
        guard let body = try? MessageBody.decode(encoded), let subject = body.subject else {
            return nil
        }
        self.subject = subject
        (reply, payload, deniedPatterns) = (body.id, body.payload, body.headers)
    }

    /// The request as the client has published it, without headers.
    package var message: NATSPublish {
        NATSPublish(subject: subject, reply: reply, payload: payload)
    }

    /// The form in which a batch holds the request.
    var encodable: MessageBody {
        var body = MessageBody(payload: payload)
        (body.subject, body.id, body.headers) = (subject, reply, deniedPatterns)
        return body
    }
}
