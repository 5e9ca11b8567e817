import WiberBase
import WiberShardContext

/// Lets this node's edits of one queue run one after another, so that none keeps losing conflicts.
final class EditTurns {
    private typealias Waiter = (deadline: Instant, start: (_ hasTurn: Bool) -> Void)

    /// The time after which an edit no longer starts, because its client may have given up.
    private static let waitMax: Instant.Span = .seconds(10)

    private let shard: ShardContext
    private let steps: StepQueue
    /// The waiting edits of each queue that has a running one.
    private var waiting: [TopicName: RingBuffer<Waiter>] = [:]

    init(_ shard: ShardContext, _ steps: StepQueue) {
        self.shard = shard
        self.steps = steps
    }

    /// Calls `start` once; an edit that has the turn must call ``end(of:)``.
    func take(of queue: TopicName, _ start: @escaping (_ hasTurn: Bool) -> Void) {
        guard waiting[queue] == nil else {
            waiting[queue]?.append((shard.now + Self.waitMax, start))
            return
        }
        waiting[queue] = RingBuffer()
        start(true)
    }

    func end(of queue: TopicName) {
        guard let next = waiting[queue]?.popFirst() else {
            waiting[queue] = nil
            return
        }
        steps.add(for: queue.account) { [unowned self] in
            let isInTime: Bool = shard.now < next.deadline
            next.start(isInTime)
            if !isInTime { end(of: queue) }
        }
    }
}
