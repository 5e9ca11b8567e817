import Testing
public import WiberBase
import WiberLog
import WiberMeta

@testable import WiberCluster
@testable import WiberFrontend
@testable import WiberNode
@testable import WiberReplica
@testable import WiberShardContext
@testable import WiberStorage
@testable import WiberTextService
@testable import WiberTransport

/// Short names for the parts of a shard that many tests inspect.
extension ShardCore {
    var selfID: NodeID { shard.selfID }
    var groups: GroupTable { replicas.groups }
    var slotOfName: [[UInt8]: GroupSlot] {
        Dictionary(uniqueKeysWithValues: groups.slotOfName.map { ($0.key.utf8, $0.value) })
    }
    var peers: PeerTable { transport.peers }
    var meta: MetaState { cluster.meta.state }
    var decidesMeta: Bool { cluster.meta.mayDecide }
    var fullDisk: FullDisk? { storage.disk.fullDisk }
    var store: LogStore { storage.log.store }

    func topicJSON(_ name: String) -> [UInt8]? {
        text.listing.topicJSON(TopicName(qualified: name))
    }

    /// The value of a counter or gauge without labels.
    ///
    /// An unknown name fails the test.
    func metric(_ name: String) -> UInt64 {
        guard let metric = metrics().first(where: { $0.name == name }) else {
            Issue.record("There is no metric named \(name).")
            return 0
        }
        return UInt64(metric.value)
    }

    /// The series `used`, `limit` or `exhausted` of a budget; `nil` if the node does not report it.
    func budget(_ name: String, _ series: String) -> UInt64? {
        let metric = metrics().first {
            $0.name == "wiber_budget_" + series && $0.labels.first?.1 == name
        }
        return metric.map { UInt64($0.value) }
    }
}

// Tests know the positions of their nodes and groups, so they may write them as literals.
extension GroupSlot: ExpressibleByIntegerLiteral {
    /// Creates the index of a position.
    public init(integerLiteral offset: Int) { self.init(offset: offset) }
}

extension PeerIndex: ExpressibleByIntegerLiteral {
    /// Creates the index of a position.
    public init(integerLiteral offset: Int) { self.init(offset: offset) }
}
