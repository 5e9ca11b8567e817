/// A message that waits until it is due, and is not in its topic yet.
public struct DelayedMessage: Sendable {
    static let dueHeader = "Wiber-Due"
    private static let subjectPrefix = "waiting.".utf8

    /// The ID, which was the ``PublishReceipt/sequence`` of the publish.
    public let id: UInt64
    /// The subject that the message was published to.
    public let subject: String
    /// When the topic gets the message.
    public let due: UnixTime
    /// The publisher's headers.
    public let headers: Headers
    /// The body, which a list may have truncated.
    public let payload: Payload
    /// The size of the whole body, in bytes.
    public let size: Int

    /// Reads a message of a delay queue; `nil` if it is already on its way to the topic.
    init?(_ stored: TopicMessage, truncatedTo length: Int = .max) {
        var headers = stored.headers
        guard stored.subject.utf8.starts(with: Self.subjectPrefix),
            let due = headers[Self.dueHeader].flatMap(UnixTime.init(rfc3339:))
        else { return nil }
        headers[Self.dueHeader] = nil
        let (name, body) = (stored.subject.utf8, stored.payload.bytes)
        subject = String(decoding: name.dropFirst(Self.subjectPrefix.count), as: UTF8.self)
        (id, self.due, self.headers) = (stored.sequence, due, headers)
        (payload, size) = (Payload(Array(body.prefix(max(0, length)))), body.count)
    }
}

extension TopicMessage {
    /// When the message was due, if it was published with a ``PublishOptions/delay``.
    public var due: UnixTime? { headers[DelayedMessage.dueHeader].flatMap(UnixTime.init(rfc3339:)) }

    /// The ``DelayedMessage/id`` that the message had while it waited.
    public var delayID: UInt64? { headers["Wiber-Delay-Id"].flatMap { UInt64($0) } }
}
