import ArgumentParser

/// A job queue, or a consumer of an ordinary topic, from which `wiber work` takes jobs.
struct JobSource: Hashable, CustomStringConvertible {
    /// The name of the queue or the topic.
    let topic: String
    /// `nil` for a queue.
    let consumer: String?

    /// Parses `QUEUE` or `TOPIC/CONSUMER`.
    init(_ text: String) throws {
        let names = try text.split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
            .map { try ConsumerNames.name(String($0)) }
        (topic, consumer) = (names[0], names.dropFirst().first)
    }

    /// The form in which the user has typed it.
    var description: String { topic + (consumer.map { "/" + $0 } ?? "") }
}
