import WiberBase
import WiberReplica
import WiberShardContext

/// The outcome of waiting for the current topic list.
package enum TopicLookupResult {
    /// This node now knows every topic that existed when the lookup began.
    case current
    /// Too many lookups are in progress. The text is for the client.
    case busy(String)
    /// The meta leader has not answered in time. The text is for the client.
    case late(String)
}

/// Confirms that the topic list is current before a topic is reported as missing.
///
/// The topic may just have been created and used through another node. A lookup therefore asks the
/// meta leader for a read index, and waits until this node has applied it
/// (docs/design/reads.md#linearizable-reads).
package final class TopicLookups {
    private let shard: ShardContext
    private let readIndex: ReadIndex
    private let readiness: Readiness

    /// The maximum number of pending lookups.
    private static let lookupsMax = 4_096

    /// The pending lookups, by token.
    private var pending: [UInt64: Lookup] = [:]

    private struct Lookup {
        /// Whether the lookup is for an admin command that changes state.
        let isCommand: Bool
        let completion: (TopicLookupResult) -> Void
    }

    init(_ lower: ClusterDependencies, _ readiness: Readiness) {
        shard = lower.shard
        readIndex = lower.replicas.readIndex
        self.readiness = readiness
    }

    /// Waits until the topic list is current, and calls `completion` once.
    ///
    /// `isCommand` makes the lookup count in ``commandLookupCount``.
    package func lookUp(isCommand: Bool = false, completion: @escaping (TopicLookupResult) -> Void)
    {
        let id = shard.token()
        guard pending.count < Self.lookupsMax else {
            let text =
                "Too many requests for unknown topics are in progress. Try again in a moment."
            return completion(.busy(text))
        }
        pending[id] = Lookup(isCommand: isCommand, completion: completion)
        readIndex.request(GroupSlot.meta) { [unowned self] result in
            guard let lookup = pending.removeValue(forKey: id) else { return }
            switch result {
            case .applied: lookup.completion(.current)
            case .timedOut: lookup.completion(.late(timeoutText))
            }
        }
    }

    /// The number of pending lookups for admin commands that change state.
    package var commandLookupCount: Int { pending.values.count(where: \.isCommand) }

    private var timeoutText: String {
        "This node's topic list may be out of date, and the meta leader is not"
            + " responding. Try again in a moment, or check `wiber cluster status`. "
            + readiness.leaderlessAdvice
    }

    var queueLimits: [QueueLimit] {
        [QueueLimit("topics being looked up", pending.count, limit: Self.lookupsMax)]
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_topic_lookups",
                "Pending requests for topics unknown to this node.",
                pending.count
            )
        ]
    }
}
