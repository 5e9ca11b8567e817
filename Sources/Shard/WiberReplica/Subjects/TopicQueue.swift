import WiberBase

/// The topics that wait for some work on their files, in order of arrival and without duplicates.
struct TopicQueue {
    private var order = RingBuffer<TopicFiles>()
    private var members: Set<ObjectIdentifier> = []

    mutating func add(_ topic: TopicFiles) {
        if members.insert(ObjectIdentifier(topic)).inserted { order.append(topic) }
    }

    mutating func next() -> TopicFiles? {
        guard let topic = order.popFirst() else { return nil }
        members.remove(ObjectIdentifier(topic))
        return topic
    }
}
