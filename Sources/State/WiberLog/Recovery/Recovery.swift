public import WiberBase

/// The identity of the node that opens a data directory.
public struct LogIdentity: Sendable {
    /// The node's number, which is used only until the directory is bound to a cluster.
    public var nodeID: NodeID
    /// The node's name, which must match that of an existing directory.
    public var nodeName: String
    /// A random store ID, which is used only for a new directory.
    public var newStoreID: UniqueID
    /// The machine's boot ID.
    public var bootID: UniqueID
    /// The feature levels that the node accepts in an existing directory.
    public var levels = LevelRange.supported
    /// The levels that the release supports, before the configuration caps them.
    public var releaseLevels = LevelRange.supported
    /// The name of the node's release.
    public var software = ""

    /// Creates an identity that accepts all feature levels of this release.
    public init(nodeID: NodeID, nodeName: String, newStoreID: UniqueID, bootID: UniqueID) {
        self.nodeID = nodeID
        self.nodeName = nodeName
        self.newStoreID = newStoreID
        self.bootID = bootID
    }
}

/// The state that opening a data directory has recovered, all of which is durable.
public struct Recovery: Sendable {
    /// The recovered state of one group.
    public struct Group: Sendable {
        /// The group's ID.
        public var id: GroupID
        /// The topic's name, or empty for the meta group.
        public var name: String
        /// Raft's current term.
        public var term: Term
        /// The vote in that term, or zero if there is none.
        public var votedFor: NodeID
        /// The entry that precedes the first one in the log.
        public var base: EntryID
        /// The last entry, or ``base`` if the log is empty.
        public var last: EntryID
        /// The first entry of each term after ``base``, in order.
        public var termRuns: [EntryID]
        /// A lower bound for the commit index, because entries up to it have been in a segment.
        public var segmentEnd: LogIndex
        /// The newest configuration chunk at or below ``segmentEnd``, if any, and all later ones.
        public var configurations: [Chunk]

        /// Set if the hard state is older than the log, because the disk lost writes to `hard`.
        ///
        /// The node may then have forgotten a vote, and must not use the group.
        public var staleHardState: LogError? {
            guard last.term > term else { return nil }
            let what =
                "the disk has lost synced writes: group \(id) has term \(term), but its log has"
                + " entries of term \(last.term)"
            return .damaged([Damage(path: HardStateRecord.path, what: what)])
        }
    }

    /// The groups that are in service, ordered by ID.
    public var groups: [Group] = []
    /// The groups whose replica on this node was removed.
    public var removed: [GroupID] = []
    /// The groups that stay out of service until they are repaired, usually by other replicas.
    public var impaired: [GroupID] = []
    /// The damage that impairs those groups.
    public var impairedBy: [Damage] = []
    /// Whether the directory was empty.
    public var isNew = false
    /// Whether the disk had no space for a fresh file, so that the log continues in its old ones.
    public var isContinuedInPlace = false
    /// A description of the torn last batch that was discarded, which had not been acknowledged.
    public var tornTail: String?
    /// Descriptions of the repairs that startup has made or scheduled.
    public var repairs: [String] = []
    /// The number of entries read from the write-ahead log.
    public var replayedEntries = 0
    /// The bytes of entries that were written again to a fresh file
    /// (docs/design/write-ahead-log.md#page-cache).
    public var rewrittenBytes = 0
}
