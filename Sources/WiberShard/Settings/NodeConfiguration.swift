public import WiberBase
public import WiberTime
import WiberTopic
public import WiberWire

/// Where one node of the configuration listens.
public struct NodeAddress: Equatable, Sendable {
    /// The node's id in the configuration.
    public var name: String
    /// What others dial.
    public var host: String
    /// The client port.
    public var port: Int
    /// The port for other nodes; `nil` for a node without a cluster.
    public var rpcPort: Int?
    /// The HTTP port.
    public var httpPort: Int
    /// The address to bind.
    public var listen: String
    /// The addresses that clients are given, which nodes never use to reach each other.
    public var advertised = AdvertisedAddresses()

    /// The address at which clients reach the client port.
    public var forClients: HostPort { advertised.client ?? HostPort(host: host, port: port) }
    /// The address at which clients reach the HTTP port.
    public var forHTTPClients: HostPort { advertised.http ?? HostPort(host: host, port: httpPort) }
    /// The names under which clients and other nodes reach this node.
    public var hosts: [String] { [host, forClients.host, forHTTPClients.host] }

    /// One node's addresses.
    public init(
        name: String,
        host: String,
        port: Int,
        rpcPort: Int?,
        httpPort: Int,
        listen: String
    ) {
        self.name = name
        self.host = host
        self.port = port
        self.rpcPort = rpcPort
        self.httpPort = httpPort
        self.listen = listen
    }
}

/// How a node leaves whose clients have time to move.
public struct LameDuckConfiguration: Equatable, Sendable {
    /// From the request to the end, at most; a node without clients ends at once.
    public var duration = Instant.Span.seconds(120)
    /// How much of it clients have to leave by themselves; then they are disconnected one by one.
    public var grace = Instant.Span.seconds(10)

    /// Two minutes, and ten seconds, as nats-server has it.
    public init() {}
}

/// How much memory a node spends on what it must remember of its topics, all of them together.
///
/// What would need more is refused, not forgotten.
public struct MemoryLimits: Equatable, Sendable {
    /// For the ids of messages within their dedup windows, in bytes (`dedup_memory`).
    public var ids = DedupBudget.limitDefault
    /// For subjects and which messages they have, in bytes (`subject_memory`).
    public var subjects = SubjectBudget.limitDefault
    /// For when messages with a time to live go, in bytes (`ttl_memory`).
    public var timesToLive = DeadlineBudget.limitDefault

    /// The defaults: 256 MiB, 1 GiB and 256 MiB.
    public init() {}
}

/// What a node is told at its start; afterwards the meta group is the truth.
public struct NodeConfiguration: Sendable {
    /// The cluster's name, for people.
    public var cluster: String
    /// This node's id.
    public var nodeName: String
    /// All nodes, sorted by id; a node's number is its place in this list, from 1.
    public var nodes: [NodeAddress]
    /// Whether it only joins a cluster that there is, and never helps to form one.
    public var onlyJoins = false
    /// Whether it may form a new cluster while some of the configured nodes are missing.
    public var forcesBootstrap = false
    /// Why nodes on other machines cannot connect to this one; `nil` if no cause is known.
    public var listenProblem: String?
    /// The topics to create if they are missing.
    public var topics: [TopicConfiguration]
    /// Whether PUB and SUB create a missing topic.
    public var autoCreateTopics: Bool
    /// Whether INFO lists the nodes of the cluster (the opposite of `no_advertise`).
    public var advertisesNodes = true
    /// The version that INFO states.
    public var version: String
    /// How it leaves in lame duck mode.
    public var lameDuck: LameDuckConfiguration
    /// What must be free on its disk, in bytes, or publishes are refused; `nil`: 5 % of the file
    /// system, 256 MiB at most.
    public var diskReserve: UInt64?
    /// The most bytes that its data directory may hold; `nil`: as many as there are.
    public var diskQuota: UInt64?
    /// How it treats its clock.
    public var clock = ClockSettings()
    /// What it may remember.
    public var memory = MemoryLimits()
    /// Whether it has an archive, where what limits let go stays readable.
    public var hasArchive = false
    /// What it has and where it is; ``NodeTag`` says what a tag can be.
    public var tags: [String] = []
    /// The feature levels at which it works: what this binary can, or less.
    public var levels = LevelRange.supported
    /// The levels that the release supports, before the configuration caps them.
    public var releaseLevels = LevelRange.supported
    /// The versions of the protocol between nodes that it speaks.
    public var wire = WireVersions.supported

    /// What a node is told.
    ///
    /// - Precondition: `nodes` is sorted by id, without repeats, and has `nodeName`.
    public init(
        cluster: String,
        nodeName: String,
        nodes: [NodeAddress],
        topics: [TopicConfiguration] = [],
        autoCreateTopics: Bool = true,
        version: String = "0.1.0",
        lameDuck: LameDuckConfiguration = LameDuckConfiguration()
    ) {
        self.cluster = cluster
        self.nodeName = nodeName
        self.nodes = nodes
        self.topics = topics
        self.autoCreateTopics = autoCreateTopics
        self.version = version
        self.lameDuck = lameDuck
    }

    /// This node's number.
    public var nodeID: NodeID {
        NodeID(UInt64((nodes.firstIndex { $0.name == nodeName } ?? -1) + 1))
    }

    /// A hash of the list, so that nodes with different lists do not form a cluster
    /// (docs/invariants.md, "Cluster formation").
    package var listHash: UInt64 {
        var text = cluster
        for node in nodes { text += "|\(node.name) \(node.host) \(node.port) \(node.rpcPort ?? 0)" }
        let bytes = Array(text.utf8)
        let low = CRC32C.checksum(bytes)
        let high = bytes.withUnsafeBytes { CRC32C.checksum($0, from: 0x5749_4245) }
        return UInt64(high) << 32 | UInt64(low)
    }
}
