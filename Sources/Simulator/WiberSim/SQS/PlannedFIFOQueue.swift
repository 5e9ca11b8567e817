/// A FIFO queue of the scenario `sqs`, which its clients create.
enum PlannedFIFOQueue: String, CaseIterable {
    /// A queue whose messages have deduplication IDs.
    case orders
    /// A queue with a delay, which deduplicates by content within each group.
    case events
    /// A queue with a quota and some long messages, which it refuses although short ones still fit.
    case reports

    var name: String { "\(rawValue).fifo" }
    var topic: String { "\(rawValue)~fifo" }
    var deduplicatesContent: Bool { self == .events }
    /// The setting `quota_bytes`, which SQS cannot set.
    var quota: Int? { self == .reports ? 4_096 : nil }

    /// Returns the text that follows the name in the body of a group's message.
    func padding(ofMessage number: Int) -> String {
        String(repeating: "x", count: quota != nil && number % 3 == 1 ? 1_500 : 0)
    }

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
