import WiberBase
import WiberConfig
import WiberJSON
import WiberManagementAPI

/// The part of a ``Plan`` that links queues to their dead-letter queues.
///
/// A node accepts a link only if its target exists, allows the source, and does not lead back to it.
struct DeadQueuePlan {
    /// The settings of each topic once the plan is done, without its deletions.
    private let topics: [ByteString: TopicConfiguration]

    init(_ entries: [Declaration.Entry], _ state: AccountState) {
        let all = state.topics.map(\.settings) + entries.map(\.topic)
        topics = Dictionary(all.map { ($0.name, $0) }) { $1 }
    }

    /// Adds the request for a changed `dead_queue`; `old` is `nil` for a new topic.
    func complete(
        _ step: inout Plan.Step,
        of topic: TopicConfiguration,
        replacing old: TopicConfiguration?
    ) {
        let target = topic.stream.queue?.deadQueue
        guard step.refusal == nil, target != old?.stream.queue?.deadQueue else { return }
        if let target, topics[target] == nil {
            step.refusal = "Its dead-letter queue \(target) does not exist. Add it to the file."
            return
        }
        let body = Plan.object { json in
            json.object("queue") { $0.field("dead_queue", target?.text ?? "none") }
        }
        let phase: Plan.Phase = target == nil ? .unlink : .link(depth: depth(of: topic.name))
        step.requests.append(.init(.updateTopic, topic.name, body: body, in: phase))
    }

    /// Returns the number of queues in the chain from this one, which may be a cycle.
    private func depth(of queue: ByteString) -> Int {
        var seen: Set<ByteString> = []
        var next: ByteString? = queue
        while let name = next, seen.insert(name).inserted {
            next = topics[name]?.stream.queue?.deadQueue
        }
        return seen.count
    }
}
