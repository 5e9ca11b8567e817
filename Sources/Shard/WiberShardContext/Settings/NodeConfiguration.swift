public import WiberAuth
public import WiberBase
import WiberPeerProtocol
public import WiberSubject
public import WiberTime

/// The settings with which a node starts.
///
/// Once the cluster has formed, the meta log decides which nodes and topics exist.
public struct NodeConfiguration: Sendable {
    /// The cluster's name.
    public var cluster: String
    /// This node's `id` in the configuration file.
    public var nodeName: String
    /// The name that NATS clients see, which is ``nodeName`` unless it is changed.
    public var serverName: String
    /// All nodes, sorted by name.
    ///
    /// A founding node's number is its position in this list, counted from 1.
    public var nodes: [NodeAddress]
    /// The node's part in forming a new cluster.
    public var bootstrap = BootstrapOptions()
    /// How the node finds the other nodes; `nil` if ``nodes`` lists them.
    public var routes: RouteSettings?
    /// Why nodes on other machines cannot connect to this one; `nil` if no cause is known.
    public var listenProblem: String?
    /// The topics to create if they are missing.
    public var topics: [TopicConfiguration]
    /// Whether PUB and SUB create a missing topic.
    public var autoCreateTopics: Bool
    /// Whether INFO lists the nodes of the cluster (the opposite of `no_advertise`).
    public var advertisesNodes = true
    /// The version that INFO reports.
    public var version: String
    /// The timing of lame duck mode.
    public var lameDuck: LameDuckConfiguration
    /// The free disk space below which publishes are refused, in bytes.
    ///
    /// With `nil`, it is 5 % of the file system, but at most 256 MiB.
    public var diskReserve: UInt64?
    /// The maximum size of the data directory, in bytes; `nil` for no limit.
    public var diskQuota: UInt64?
    /// The settings of the cluster clock.
    public var clock = ClockSettings()
    /// The memory limits for the indexes of topics.
    public var memory = MemoryLimits()
    /// When the traces of deleted topics are removed.
    public var cleanup = CleanupSettings()
    /// The settings of the JetStream API.
    public var jetStream = JetStreamSettings()
    /// The `store_dir` that the monitoring pages report; `nil` unless it replaces nats-server.
    public var storeDirectory: String?
    /// The users, until a reload replaces them.
    public var access = AccessPolicy()
    /// The subject mappings, until a reload replaces them.
    public var mappings: [SubjectMapping] = []
    /// The TLS settings, with the paths of this node's files.
    public var tls = TLSSettings()
    /// The settings of the WebSocket port; `nil` if the node has none.
    public var webSocket: WebSocketSettings?
    /// The settings of the MQTT port; `nil` if the node has none.
    public var mqtt: MQTTSettings?
    /// The settings of the HTTP port for applications; `nil` if the node has none.
    public var app: AppSettings?
    /// The settings for leaf nodes; `nil` if the node neither accepts leaves nor is one.
    public var leaves: LeafSettings?
    /// The settings for the archive of tiered topics; `nil` if the node has none.
    public var archive: ArchiveSettings?
    /// The rules of the time zones that schedules use.
    public var timeZones = TimeZoneSource()
    /// The node's tags for replica placement, in the syntax of `NodeTag`.
    public var tags: [String] = []
    /// The formats that the node can read and write.
    public var formats = SupportedFormats()

    /// Creates a configuration with defaults for all other settings.
    ///
    /// - Precondition: `nodes` is sorted by name, has no duplicates, and contains `nodeName`.
    public init(
        cluster: String,
        nodeName: String,
        nodes: [NodeAddress],
        topics: [TopicConfiguration] = [],
        autoCreateTopics: Bool = true,
        version: String = "1.0.0",
        lameDuck: LameDuckConfiguration = LameDuckConfiguration()
    ) {
        self.cluster = cluster
        self.nodeName = nodeName
        serverName = nodeName
        self.nodes = nodes
        self.topics = topics
        self.autoCreateTopics = autoCreateTopics
        self.version = version
        self.lameDuck = lameDuck
    }

    /// This node's position in ``nodes``, counted from 1, or zero if it is not listed.
    public var nodeID: NodeID {
        NodeID(UInt64((nodes.firstIndex { $0.name == nodeName } ?? -1) + 1))
    }

    /// Whether the node has routes but no JetStream, and so only passes core messages on.
    package var isMesh: Bool { routes != nil && !jetStream.isEnabled }

    /// Whether other nodes may have copies of this node's data.
    package var hasPeers: Bool { nodes.count > 1 || routes != nil }

    /// Gives the node a WebSocket port, which clients reach at `advertised` if that is set.
    package mutating func serveWebSockets(_ settings: WebSocketSettings, advertised: HostPort?) {
        webSocket = settings
        guard let index = nodes.firstIndex(where: { $0.name == nodeName }) else { return }
        nodes[index].advertised.webSocket =
            advertised ?? HostPort(host: settings.host ?? nodes[index].listen, port: settings.port)
    }

    /// A hash of the list, so that nodes with different lists do not form a cluster
    /// (docs/design/membership.md#cluster-formation).
    package var listHash: UInt64 {
        guard !isMesh else { return 0 }  // Each node of a mesh lists only itself.
        var text = cluster
        for node in nodes { text += "|\(node.name) \(node.host) \(node.port) \(node.rpcPort ?? 0)" }
        let bytes = Array(text.utf8)
        let low = CRC32C.checksum(bytes)
        let high = bytes.withUnsafeBytes { CRC32C.checksum($0, from: 0x5749_4245) }
        return UInt64(high) << 32 | UInt64(low)
    }
}
