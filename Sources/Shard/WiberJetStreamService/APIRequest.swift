import WiberBase
import WiberJetStream

/// A JSON request to the JetStream API, copied from the client's input.
struct APIRequest {
    let endpoint: Endpoint
    /// The account in which the request is performed and answered.
    let account: AccountName
    /// The stream in the subject, or empty.
    let stream: ByteString
    /// The consumer in the subject, or empty.
    let consumer: ByteString
    /// The filter in the subject of a request to create a consumer, or empty.
    let filter: ByteString
    /// The subject for the response; `nil` if the client wants none.
    let reply: [UInt8]?
    var payload: [UInt8]
    /// On the leader, the topic's next sequence when the request arrived.
    ///
    /// Messages from this sequence on were published after the request.
    var horizon = Sequence.zero
    /// On the leader, the encoded `PublishGrant` of a restricted user who deletes a message.
    ///
    /// In the start of a move task, it is the encoded author.
    var rules: [UInt8]?
    /// Whether the request comes from an MQTT session, which needs no description of a consumer.
    var isFenced = false

    /// The header block of a successful response, if it has one.
    var responseHeaders: [UInt8]?

    /// The identity of the stream in the subject.
    var topic: TopicName { TopicName(stream, in: account) }

    /// An estimate of the memory that the request uses while it waits, in bytes.
    var byteCount: Int { 512 + 2 * (reply?.count ?? 0) + filter.utf8.count + payload.count }

    init(_ subject: JetStreamSubject, _ message: NATSPublish, in account: AccountName) {
        self.account = account
        endpoint = subject.endpoint
        stream = ByteString(bytes: subject.stream)
        consumer = ByteString(bytes: subject.consumer)
        filter = ByteString(bytes: subject.rest)
        reply = message.reply.map { Array($0) }
        payload = Array(message.payload)
    }
}

extension APIRequest {
    /// Reads a request that no client has sent; `nil` if its subject addresses no endpoint.
    init?(_ subject: [UInt8], _ payload: [UInt8], in account: AccountName) {
        let stored = StoredRequest(subject: subject, reply: nil, payload: payload)
        let request: APIRequest? = stored.withMessage { message in
            JetStreamSubject(message.subject).map { APIRequest($0, message, in: account) }
        }
        guard let request else { return nil }
        self = request
    }
}
