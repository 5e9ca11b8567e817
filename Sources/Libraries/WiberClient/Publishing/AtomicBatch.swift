/// Messages for one topic that are stored together or not at all.
///
/// The topic needs ``Topic/Configuration/allowsAtomicBatches``. On Wiber, a batch has at most 1,000
/// messages and 8 MiB. Pass it to ``JetStream/commit(_:)``. For jobs, use
/// ``Queue/add(contentsOf:)``.
public struct AtomicBatch: Sendable {
    struct Entry: Sendable {
        let subject: String
        let payload: Payload
        let headers: Headers
        let options: PublishOptions
    }

    private(set) var entries: [Entry] = []

    /// Creates an empty batch.
    public init() {}

    /// The number of messages.
    public var count: Int { entries.count }

    /// Appends a message, without sending it.
    ///
    /// The conditions in `options` refer to the topic before the batch. Only the first message can
    /// have ``PublishOptions/expectedLastSequence``, and only the first one on each subject
    /// ``PublishOptions/expectedLastSubjectSequence``. A server refuses
    /// ``PublishOptions/expectedLastID`` and ``PublishOptions/delay``. No ID is generated.
    public mutating func add(
        _ subject: String,
        _ payload: Payload = Payload(),
        headers: Headers = Headers(),
        options: PublishOptions = PublishOptions()
    ) {
        var options = options
        options.retries = false
        entries.append(
            Entry(subject: subject, payload: payload, headers: headers, options: options)
        )
    }

    /// Returns the messages under a new batch ID, with the last one marked as the commit.
    func publications(from client: WiberClient) throws -> [Publication] {
        let id = UniqueID.make()
        return try entries.enumerated().map { index, entry in
            var headers = entry.headers
            headers["Nats-Batch-Id"] = id
            headers["Nats-Batch-Sequence"] = String(index + 1)
            headers["Nats-Batch-Commit"] = index == count - 1 ? "1" : nil
            return try Publication(
                entry.subject,
                entry.payload,
                headers,
                entry.options,
                from: client
            )
        }
    }
}
