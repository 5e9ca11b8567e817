public import WiberBase

/// The links from job queues to their dead-letter queues (docs/design/jobs.md#dead-letter-queues).
public struct DeadQueueLinks {
    /// The most queues that a dead job can pass through.
    private static let chainMax = 64

    private let state: MetaState

    /// Creates a view of the links in the metadata.
    public init(_ state: MetaState) { self.state = state }

    /// Returns the names of the queues that have a queue as their `dead_queue`, oldest first.
    public func sources(of queue: TopicName) -> [ByteString] {
        let sources = state.unsortedTopics.filter {
            $0.configuration.account == queue.account
                && $0.configuration.stream.queue?.deadQueue == queue.name
        }
        return sources.sorted { $0.group < $1.group }.map(\.configuration.name)
    }

    /// Refuses a `dead_queue` that a queue gets, and subjects that do not fit the queue's links.
    ///
    /// A restore and a standby bring the queues one at a time, so their links are not checked.
    public func refusal(
        of source: TopicConfiguration,
        after old: TopicConfiguration? = nil
    ) -> String? {
        guard source.stream.queue != nil, !source.isRestoring, !source.hasStoredSettings else {
            return nil
        }
        if let old, old.refusalOfMovedSubjects == nil, let text = source.refusalOfMovedSubjects,
            let first = sources(of: source.qualifiedName).first
        {
            return "Queue \(source.name) is the dead-letter queue of queue \(first). \(text)"
        }
        guard let name = source.stream.queue?.deadQueue else { return nil }
        guard name != old?.stream.queue?.deadQueue else {
            return source.subjects == old?.subjects ? nil : source.refusalOfMovedSubjects
        }
        func settings(of name: ByteString) -> TopicConfiguration? {
            name == source.name
                ? source
                : state.record(named: TopicName(name, in: source.account))?.configuration.intended
        }
        guard let target = settings(of: name) else {
            return "The dead-letter queue \(name) does not exist. Create it first."
        }
        if let text = target.currentRefusal(ofJobsFrom: source) ?? source.refusalOfMovedSubjects {
            return text
        }
        guard target.stream.queue?.deadSources?.contains(source.name) ?? true else {
            return "Queue \(name) does not take the dead jobs of queue \(source.name). Add it to"
                + " its dead_sources, which SQS calls RedriveAllowPolicy."
        }
        var last = target
        for _ in 0..<Self.chainMax {
            guard let next = last.stream.queue?.deadQueue.flatMap(settings) else { return nil }
            guard next.name != source.name else {
                return "The dead jobs of queue \(name) lead back to queue \(source.name). Choose"
                    + " another dead-letter queue."
            }
            last = next
        }
        return "A chain of dead-letter queues has at most \(Self.chainMax) queues."
    }
}
