import WiberBase
import WiberCluster
import WiberFrontend
import WiberMeta
import WiberReplica
import WiberShardContext

/// The topic on which a poll has begun, so that it does not go on with a new one of the same name.
struct PolledTopic {
    private let name: [UInt8]
    /// `nil` if the account has no such topic, as behind an import.
    private let group: GroupID?
    private let start: Timestamp

    init(_ name: [UInt8], _ exchange: Exchange) {
        self.name = name
        group = Self.group(named: name, exchange)
        start = exchange.context.shard.clock.estimate
    }

    /// Whether the name now belongs to a topic that was created during the poll.
    ///
    /// An older one is the topic that the client has meant, of which this node has learned late.
    func isReplaced(_ exchange: Exchange) -> Bool {
        guard let group, let current = Self.group(named: name, exchange), current != group else {
            return false
        }
        return exchange.context.meta.state.topic(current).map { $0.created > start } ?? false
    }

    private static func group(named name: [UInt8], _ exchange: Exchange) -> GroupID? {
        exchange.slot(named: name).map { exchange.context.groups[$0].id }
    }
}
