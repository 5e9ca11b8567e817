import WiberBase
import WiberCluster
import WiberMeta
import WiberShardContext

/// Confirms that the list of streams is current, and that the cluster has formed.
///
/// A cluster that forms from routes begins with one node. Its metadata would then justify errors
/// that clients take for permanent, such as "replicas > 1 not supported in non-clustered mode".
/// Every such error needs a lookup first, so the lookup fails until all first nodes have joined.
final class StreamLookups {
    /// The time that the first nodes get to register their tags, on which placement depends.
    private static let tagWait = Instant.Span.seconds(3)

    private let shard: ShardContext
    private let meta: MetaStore
    private let discovery: Discovery
    private let lookups: TopicLookups

    /// The time until which a node without tags may still be about to register some.
    private var tagDeadline = Instant.zero

    init(_ shard: ShardContext, _ cluster: Cluster) {
        self.shard = shard
        meta = cluster.meta
        discovery = cluster.discovery
        lookups = cluster.lookups
    }

    /// Waits until the list is current, and calls `completion` once.
    func lookUp(completion: @escaping (TopicLookupResult) -> Void) {
        lookups.lookUp { [unowned self] result in
            guard case .current = result, isForming else { return completion(result) }
            completion(.late("The cluster is still forming. Try again in a moment."))
        }
    }

    func sweep() {
        if discovery.awaitsFounders { tagDeadline = shard.now + Self.tagWait }
    }

    private var isForming: Bool {
        guard !discovery.awaitsFounders else { return true }
        guard shard.now < tagDeadline, !shard.configuration.tags.isEmpty else { return false }
        return meta.state.topicCount == 0 && meta.state.nodes.contains { $0.tags.isEmpty }
    }
}
