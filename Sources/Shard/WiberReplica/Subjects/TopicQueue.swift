import WiberBase

/// The topics that wait for some work on their files, without duplicates.
///
/// Accounts take turns, and the topics of one account keep their order of arrival.
struct TopicQueue {
    private let order = FairQueue<TopicFiles>()
    private var members: Set<ObjectIdentifier> = []

    mutating func add(_ topic: TopicFiles) {
        guard members.insert(ObjectIdentifier(topic)).inserted else { return }
        order.append(topic, for: topic.group.account)
    }

    mutating func next() -> TopicFiles? {
        guard let topic = order.popFirst() else { return nil }
        members.remove(ObjectIdentifier(topic))
        return topic
    }
}
