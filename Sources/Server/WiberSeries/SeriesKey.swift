package import WiberBase

/// The subject of a series: a node's own traffic, a topic, a consumer or a queue's jobs.
///
/// A topic or consumer that is deleted and created again has another key.
package struct SeriesKey: Hashable, Sendable, LosslessStringConvertible {
    /// The traffic and the latencies of a node.
    package static let node = SeriesKey(topic: .meta)

    private let group: UInt64
    private var created: UInt64 = 0
    /// A hash instead of the name keeps the size of a series independent of its name.
    private var nameHash: UInt64 = 0

    /// Creates the key of a topic.
    package init(topic: GroupID) { group = topic.rawValue }

    /// Creates the key of a consumer.
    package init(topic: GroupID, consumer: ByteString, created: Timestamp) {
        group = topic.rawValue
        self.created = created.rawValue
        // FNV-1a, because all nodes must compute the same value.
        nameHash = consumer.utf8.reduce(0xcbf2_9ce4_8422_2325) {
            ($0 ^ UInt64($1)) &* 0x100_0000_01b3
        }
    }

    /// Creates the key of a queue's jobs.
    package init(queue: GroupID) { (group, created) = (queue.rawValue, .max) }

    /// Parses ``description``.
    package init?(_ text: String) {
        let numbers = text.split(separator: ".").map { UInt64($0) }
        guard numbers.count == 3, let group = numbers[0], let created = numbers[1],
            let nameHash = numbers[2]
        else { return nil }
        (self.group, self.created, self.nameHash) = (group, created, nameHash)
    }

    /// The form in which one node asks another for the series.
    package var description: String { "\(group).\(created).\(nameHash)" }

    var isOfQueue: Bool { created == .max }

    /// The key of the topic to which a consumer or a queue belongs, and otherwise `nil`.
    var owner: SeriesKey? { created == 0 ? nil : SeriesKey(topic: GroupID(group)) }
}
