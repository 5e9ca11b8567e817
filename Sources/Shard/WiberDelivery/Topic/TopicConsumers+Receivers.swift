package import WiberBase
import WiberShardContext

extension TopicConsumers {
    /// The consumers whose filters admit a literal subject, sorted by name.
    package func receivers(of subject: ByteString) -> [ConsumerRunner] {
        let filtered = Array(subject.utf8).withUnsafeBytes { filters?.receivers(of: $0) } ?? []
        let all = filtered + unfiltered.values
        context.shard.work.charge(steps: 16 * all.count)
        return all.sorted { $0.nameBytes.lexicographicallyPrecedes($1.nameBytes) }
    }
}
