import WiberAuth
public import WiberBase
public import WiberLog
import WiberMeta
import WiberTopic

/// The topics that can be salvaged from a stopped node's data directory, for an export or a
/// recovery (docs/design/membership.md#salvage-and-recovery).
public struct NodeSalvage {
    /// The topics that have a replica here, sorted by name.
    public private(set) var topics: [TopicSalvage] = []
    /// The topics without a readable replica here, sorted by name.
    public private(set) var lostTopics: [TopicConfiguration] = []
    /// The damage that is not a gap in one topic, as sentences.
    public private(set) var warnings: [String] = []
    /// The node's name, or `nil` if the superblock is lost.
    public var nodeName: String? { superblock?.nodeName }
    /// The number of stored users, which a recovery keeps.
    public var userCount: Int { catalog.users.count }
    let superblock: Superblock?
    private(set) var catalog: TopicCatalog

    /// Reads all of a data directory, and changes nothing.
    ///
    /// - Throws: `LogError` if a file cannot be opened, or a newer release wrote the directory.
    public init(_ disk: any Disk) throws {
        let log = try LogSalvage(disk)
        superblock = log.superblock
        catalog = try TopicCatalog(log)
        warnings = log.damages.map { "Damage in \($0)." }
        if catalog.hasGap || catalog.isEndLost {
            warnings.append(
                "The meta log is damaged. Topics can be missing or have outdated settings, and"
                    + " deleted topics can reappear."
            )
        }
        let replicas = Dictionary(log.groups.map { ($0.id, $0) }) { first, _ in first }
        for (group, configuration, isGuessed) in catalog.topics {
            guard let replica = replicas[group],
                let topic = try TopicSalvage(replica, configuration)
            else {
                lostTopics.append(configuration)
                continue
            }
            topics.append(topic)
            guard isGuessed else { continue }
            warnings.append(
                "The settings of topic \(configuration.qualifiedName) are lost, so it has the defaults."
            )
        }
    }

    /// Leaves the stored users out of a recovery, because the node may have missed a removal.
    public mutating func dropUsers() { catalog.dropUsers() }

    /// The cluster that the directory belongs to, or `nil` if it has joined none.
    public var clusterID: UniqueID? {
        let bound = superblock?.clusterID ?? .zero
        return bound == .zero ? catalog.state.clusterID : bound
    }

    /// Whether no messages or settings were lost to damage.
    public var isIntact: Bool {
        warnings.isEmpty
            && topics.allSatisfy { $0.gaps.isEmpty && !$0.isEndLost && !$0.areConsumersDamaged }
    }
}
