/// The names and settings of the topics in which delayed messages wait
/// (docs/design/publishing.md#the-delay-queue).
///
/// A message waits on the subject `waiting.<subject>`. When it is due, the queue's leader replaces
/// it with one on `due.<subject>`, which the target topic copies like the message of a source.
public enum DelayQueue {
    /// The start of a queue's name, which the name of its target follows.
    public static let namePrefix = "DELAYED_"
    /// The start of a queue's description.
    public static let descriptionPrefix = "Delayed messages of topic "
    /// The start of the subject of a message that is not due yet.
    public static let waitingPrefix = "waiting."
    /// The start of the subject of a message that the target has yet to copy.
    public static let duePrefix = "due."

    /// Returns the name of a topic's queue, which may be too long to be valid.
    public static func name(for target: ByteString) -> ByteString { "\(namePrefix)\(target)" }

    /// Returns the origin from which a topic copies its due messages.
    public static func origin(for target: ByteString) -> TopicConfiguration.Origin {
        var origin = TopicConfiguration.Origin(name: name(for: target))
        origin.transforms = [
            TopicConfiguration.Transform(source: "\(duePrefix)>", destination: ">")
        ]
        return origin
    }

    /// Returns the settings of a new queue for a topic.
    public static func configuration(for target: TopicConfiguration) -> TopicConfiguration {
        var queue = TopicConfiguration(name: name(for: target.name), replicas: target.replicas)
        queue.description = "\(descriptionPrefix)\(target.name)."
        (queue.account, queue.subjects) = (target.account, [])
        queue.stream.overhead = target.stream.overhead
        queue.stream.retentionPolicy = .workQueue
        queue.stream.inheritedSubjects = [">"]
        (queue.stream.storesSubjects, queue.stream.isDelayQueue) = (true, true)
        queue.follow(target)
        return queue
    }
}

extension TopicConfiguration {
    /// The name of the topic whose delayed messages this one holds, if it is a delay queue.
    public var delayTarget: ByteString? {
        guard stream.isDelayQueue, name.starts(with: DelayQueue.namePrefix) else { return nil }
        return ByteString(bytes: name.utf8.dropFirst(DelayQueue.namePrefix.utf8.count))
    }

    /// The origin from which the topic copies its delayed messages, if it has a queue.
    public var delayOrigin: Origin? {
        stream.hasDelayQueue && !hasStoredSettings ? DelayQueue.origin(for: name) : nil
    }

    /// The mirror's origin or the sources, and the delay queue.
    public var allOrigins: [Origin] { stream.copying.origins + (delayOrigin.map { [$0] } ?? []) }

    /// Whether ``allOrigins`` is not empty.
    @inlinable public var copiesMessages: Bool { stream.copying.hasOrigins || stream.hasDelayQueue }

    /// Copies the settings in which a delay queue follows its topic, except for the replicas.
    public mutating func follow(_ owner: TopicConfiguration) {
        placement = owner.placement
        compression = owner.compression
        replicaGoal = owner.replicaGoal
        dedupWindow = owner.dedupWindow
    }

    /// Whether the topic stores messages until they are due, as many as its disk takes.
    @inlinable public var holdsDelayed: Bool { stream.isDelayQueue || isJobQueue }

    /// Whether the leader acts on the timers of messages.
    @inlinable public var firesTimers: Bool { stream.allowsSchedules || holdsDelayed }
}
