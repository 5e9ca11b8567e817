public import WiberBase
public import WiberClientProtocols
public import WiberMeta
public import WiberPeerProtocol

/// The state of the nodes and the topics at one moment, as one node sees it.
public struct HealthSnapshot: Sendable {
    /// Whether the meta group can commit changes, or the reason why it cannot.
    public enum Quorum: Equatable, Sendable {
        /// The meta group has a leader, or the nodes store nothing and need none.
        case present
        /// Fewer than a majority of the voters are up.
        case minority(up: Int, voters: Int)
        /// The nodes have never formed a cluster.
        case notFormed
        /// A majority is up, but has not elected a leader.
        case electing
    }

    /// Whether a topic is available, and on all of its replicas.
    public enum Availability: Sendable {
        /// It has a leader, and all replicas are in sync.
        case healthy
        /// It has a leader, but a voting replica is down or behind.
        case lagging
        /// It has a leader, but is placed on too few nodes.
        case short
        /// It has no leader.
        case leaderless
        /// It was lost in a recovery of the cluster.
        case lost
    }

    /// The part that a topic plays in a standby.
    public enum StandbyRole: Sendable {
        /// The topic does not belong to a standby.
        case none
        /// The topic keeps the state of its account's standby.
        case supervisor
        /// The topic follows one of the primary.
        case follower
        /// The topic was left behind by a standby that has been stopped.
        case orphan
        /// The topic is inert until a user activates it.
        case parked
        /// The topic is parked, and has the messages that the new primary has never had.
        case saved
    }

    /// The topics of an account that share one limit on storage.
    public struct Pool: Equatable, Sendable {
        /// Whether the limit is `max_memory` instead of `max_disk`.
        public var isMemory = false
        /// The number of replicas; `nil` if the account has no tiers, so that each replica counts.
        public var tier: Int?
    }

    /// The space that one replica of a topic takes of its account's limit.
    public struct Storage: Sendable {
        /// The size of the messages as the limits count it, in bytes.
        public var messageBytes: UInt64 = 0
        /// The disk space of the leader's replica, or of the local one if no report has arrived.
        public var disk = DiskUse()
        /// The limit that the topic counts for.
        public var pool = Pool()
        /// The size of that limit in bytes; `nil` if there is none.
        public var limit: UInt64?
        /// The disk space that the topics of the pool may need, in bytes; `nil` without a limit.
        public var neededMax: UInt64?
    }

    /// The state of one topic.
    public struct Topic: Sendable {
        /// The topic's account and name.
        public let name: TopicName
        /// Whether the topic is available, and on all of its replicas.
        public var availability: Availability
        /// The number of stored messages.
        public var messages: UInt64 = 0
        /// The purpose of the topic.
        public var kind = TopicKind.plain
        /// The space that the topic takes.
        public var storage = Storage()
        /// The number of consumers.
        public var consumers = 0
        /// The number of replicas.
        public var replicas = 0
        /// The nodes that have a replica, and are down.
        public var downNodes: [String] = []
        /// Whether the topic's only origin is that of a mirror.
        public var isMirror = false
        /// The name and the progress of each origin; empty without a leader, which reports them.
        public var origins: [(name: ByteString, status: OriginStatus)] = []
        /// The state of the archive, if its uploads fail or lag; `nil` without a leader.
        public var lateArchive: ArchiveStatus?
        /// The faults that the leader reports; none without a leader.
        public var trouble = TopicTrouble()
        /// Whether a message stays until it is acknowledged, as in a work queue.
        public var awaitsAcknowledgements = false
        /// Whether a limit on age, size or count bounds the messages on the local disks.
        public var isLimited = false
        /// The part that the topic plays in a standby.
        public var standby = StandbyRole.none
        /// Whether the topic is a job queue that is neither inert nor being restored.
        public var isJobQueue = false
        /// The queue that gets the dead jobs of this one.
        public var deadQueue: TopicName?
        /// The reason why that queue exists, but cannot take the jobs.
        public var deadQueueRefusal: String?
        /// Whether Wiber has created the topic for itself.
        public var isInternal = false
        /// Whether a restore has created the topic, and has not finished.
        public var isRestoring = false
        /// Whether the node that took the snapshot leads the topic.
        public var isLedHere = false
        /// The zone whose loss would stop the topic, if another placement would avoid that.
        public var criticalZone: String?
        /// The cluster time at which the topic was created.
        public var created = Timestamp.zero

        /// Creates the state of an empty topic.
        public init(_ name: TopicName, _ availability: Availability) {
            self.name = name
            self.availability = availability
        }
    }

    /// The time of the node's clock.
    public var time: Timestamp
    /// The nodes.
    public var cluster: ClusterStatus
    /// The state of the meta group.
    public var quorum: Quorum
    /// The topics, in no particular order.
    public var topics: [Topic]
    /// Cluster time, to which the times of topics and notes belong.
    public var clusterTime: Timestamp
    /// The silences, and the times of backups.
    public var notes = DoctorNotes()
    /// The roles of the accounts that have been part of a standby.
    public var roles: [AccountName: AccountRole] = [:]
    /// The zone whose loss would stop the meta group; `nil` also if all nodes are in one zone.
    public var criticalZone: String?
    /// The number of zones that have nodes.
    public var zoneCount = 0

    /// Creates a snapshot.
    public init(time: Timestamp, cluster: ClusterStatus, quorum: Quorum, topics: [Topic]) {
        (self.time, clusterTime) = (time, time)
        self.cluster = cluster
        self.quorum = quorum
        self.topics = topics
    }
}
