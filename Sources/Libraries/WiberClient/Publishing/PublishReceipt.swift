/// A topic's acknowledgement of a message.
///
/// On Wiber, it means that a majority of the replicas has synced the message to disk.
public struct PublishReceipt: Sendable, Hashable {
    /// The topic that has stored the message.
    ///
    /// For a delayed message that is not a job, it is the topic's delay queue.
    public let topic: String
    /// The message's position in the topic, starting at 1; for a delayed message, its ID.
    public let sequence: UInt64
    /// Whether the topic already had the message, which a retry by the client can also cause.
    public let isDuplicate: Bool
    /// Whether the job has taken the place of another, because of ``PublishOptions/replaceID``.
    public let isReplacement: Bool
    /// The ID by which a ``Queue`` finds the job; it has no meaning for any other topic.
    public let jobID: String
    /// The new value, if the message has changed a counter.
    let counterValue: String?
    /// The numbers of messages, if the message has committed a batch.
    let batch: BatchCounts?

    struct BatchCounts: Sendable, Hashable {
        let all: Int
        let duplicates: Int
        let replaced: Int
    }
}

/// A message on its way to a topic.
///
/// It is a class, because a publisher copies it several times while it holds its lock.
final class Publication: Sendable {
    private static let newJobHeaders: [String] = [
        "Wiber-Workflow", "Wiber-Replace-Id", "Wiber-Max-Attempts",
    ]

    let message: Outgoing
    let isRepeatable: Bool
    private let id: String?
    private let client: WiberClient

    init(
        _ subject: String,
        _ payload: Payload,
        _ headers: Headers,
        _ options: PublishOptions,
        from client: WiberClient
    ) throws {
        try Subjects.validate(subject)
        // Another server would ignore the header, and deliver the message at once.
        if let feature = options.featureOfWiber, !client.server.isWiber {
            throw WiberError(
                .unsupported,
                "\(feature) needs Wiber, but the server at \(client.server.address) is another NATS"
                    + " server."
            )
        }
        let allHeaders = try options.applied(to: headers)
        if Self.newJobHeaders.contains(where: { allHeaders[$0] != nil }) {
            try client.server.requireVersion05()
        }
        message = try client.outgoing(subject, payload, allHeaders)
        id = allHeaders.jobID
        isRepeatable = options.retries
        self.client = client
    }

    /// Reads an acknowledgement or throws its error; `nil` if a subscriber sent the reply.
    func receipt(in reply: Message) throws -> PublishReceipt? {
        guard let ack = JSON(object: reply.payload.bytes) else { return nil }
        if ack["error"] != .null {
            guard ack["error"]["err_code"] != .null,
                let error = WiberError(response: ack, to: "the message on '\(message.subject)'")
            else { return nil }
            if error.serverCode == WiberError.badRequestCode {
                client.causalClock.forgetIfRefused(error)
            }
            throw error.serverCode == WiberError.duplicateInProgressCode
                ? error.afterSending : error
        }
        guard let topic = ack["stream"].text, let sequence = ack["seq"].number else { return nil }
        if let time = ack["hlc"].text.flatMap({ UInt64($0) }) {
            let lamport = ack["lamport"].text.flatMap { UInt64($0) } ?? 0
            client.causalClock.merge(CausalPosition(time: time, lamport: lamport))
        }
        return PublishReceipt(
            topic: topic,
            sequence: sequence,
            isDuplicate: ack["duplicate"].flag ?? false,
            isReplacement: ack["replaced"].flag ?? false,
            jobID: reply.headers["Wiber-Job-Id"] ?? id ?? "@\(sequence)",
            counterValue: ack["val"].text,
            batch: ack["count"].count.map { count in
                PublishReceipt.BatchCounts(
                    all: count,
                    duplicates: ack["duplicates"].count ?? 0,
                    replaced: ack["replaced_jobs"].count ?? 0
                )
            }
        )
    }
}
