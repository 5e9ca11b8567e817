/// A FIFO queue of the scenario `sqs`, which its clients create.
enum PlannedFIFOQueue: String, CaseIterable {
    /// A queue whose messages have deduplication IDs.
    case orders
    /// A queue with a delay, which deduplicates by content within each group.
    case events

    var name: String { "\(rawValue).fifo" }
    var topic: String { "\(rawValue)~fifo" }
    var deduplicatesContent: Bool { self == .events }

    /// The attributes of `CreateQueue`.
    var attributes: [(name: String, text: String)] {
        let common = [("FifoQueue", "true"), ("VisibilityTimeout", "2")]
        guard deduplicatesContent else { return common }
        return common + [
            ("ContentBasedDeduplication", "true"), ("DeduplicationScope", "messageGroup"),
            ("DelaySeconds", "1"),
        ]
    }
}
