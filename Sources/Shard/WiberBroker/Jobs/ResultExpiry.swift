import WiberBase
import WiberReplica
import WiberShardContext
import WiberTopic

/// Deletes the results that have left their queue's deduplication window, as its leader.
///
/// A result is its job's outcome in that window, so it expires unread
/// (docs/design/jobs.md#results).
final class ResultExpiry: TopicComponent {
    /// The number of results that one sweep deletes.
    private static let batchMax = 8_192

    private let groups: GroupTable
    private let store: JobStore

    init(_ groups: GroupTable, _ store: JobStore) {
        self.groups = groups
        self.store = store
    }

    func sweep(_ slot: GroupSlot) {
        guard groups[slot].isLeader, groups.withTopic(slot, { $0.forms.results.count }) > 0,
            !groups[slot].configuration.isInert, !groups[slot].configuration.isRestoring
        else { return }
        let held = Sequence(groups[slot].configuration.keepFrom ?? .max)
        let expired = groups.withTopic(slot) { topic -> [Sequence] in
            guard !topic.limitsWait, let first = topic.forms.results.first(from: .zero),
                topic.isLive(first)
            else { return [] }
            let end = min(held, topic.ids.oldestSequence ?? held)
            return topic.forms.results.first(Self.batchMax, in: .zero..<end)
        }
        guard !expired.isEmpty else { return }
        _ = store.remove(results: expired[...], slot)
        groups.markActive(slot)
    }

    func reset(_ slot: GroupSlot) {}
}
