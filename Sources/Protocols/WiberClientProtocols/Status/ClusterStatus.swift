public import WiberAuth
public import WiberBase
import WiberJSON
public import WiberPeerProtocol
public import WiberTime

/// A node's view of the cluster: the document at `/api/cluster`.
public struct ClusterStatus: Sendable {
    /// The status of one node.
    public struct Node: Sendable {
        /// The node's ID in the configuration file.
        public var id: String
        /// The host at which other nodes reach the node.
        public var host: String
        /// The client port.
        public var port: Int
        /// The HTTP port.
        public var httpPort: Int
        /// The addresses at which clients reach the node, if they differ from `host`.
        public var advertised = AdvertisedAddresses()
        /// `alive`, `suspect` or `dead`.
        public var state: String
        /// Whether the node is drained of leaders and replicas.
        public var isDrained: Bool
        /// Whether the node is being removed.
        public var isLeaving: Bool
        /// `voter` or `learner` of the meta group, or `none`.
        public var metaRole: String
        /// The node's tags.
        public var tags: [String]
        /// The number of topics that have a replica on the node.
        public var replicas: Int
        /// The number of topics that the node leads.
        public var leaders: Int
        /// The time at which the node entered ``state``.
        public var since: Timestamp
        /// The round-trip time to the node; `nil` for the answering node.
        public var roundTrip: Instant.Span?
        /// The feature levels that the node supports, if known.
        public var levels: LevelRange?
        /// The peer protocol versions that the node supports, if known.
        public var wire: WireVersions?
        /// The node's release, if known.
        public var software: String?
        /// The state of the node's clock.
        public var clock = ClockState.unsynchronized
        /// The node's clock minus cluster time in nanoseconds, if known.
        public var clockOffset: Int64?
        /// The node's certificate that expires first, and its state; `nil` if none is known.
        public var certificate: (expiry: CertificateExpiry, state: CertificateExpiry.State)?
        /// The budgets that the node reports as exhausted.
        public var exhaustedBudgets = BudgetSet()
        /// Creates a node's status.
        public init(
            id: String,
            host: String,
            port: Int,
            httpPort: Int,
            state: String,
            isDrained: Bool,
            isLeaving: Bool,
            metaRole: String,
            tags: [String] = [],
            replicas: Int,
            leaders: Int,
            since: Timestamp,
            roundTrip: Instant.Span?,
            levels: LevelRange? = nil,
            wire: WireVersions? = nil,
            software: String? = nil
        ) {
            self.id = id
            self.host = host
            self.port = port
            self.httpPort = httpPort
            self.state = state
            self.isDrained = isDrained
            self.isLeaving = isLeaving
            self.metaRole = metaRole
            self.tags = tags
            self.replicas = replicas
            self.leaders = leaders
            self.since = since
            self.roundTrip = roundTrip
            self.levels = levels
            self.wire = wire
            self.software = software
        }
    }

    /// The cluster's name.
    public var cluster: String
    /// The cluster's ID, or zero if it is not formed yet.
    public var clusterID: UniqueID
    /// The answering node.
    public var node: String
    /// The leader of the meta group, if it is known.
    public var metaLeader: String?
    /// The cluster's feature level.
    public var level: FeatureLevel
    /// The reason why the level cannot rise to the next supported one, if there is any.
    public var levelWaitsFor: String?
    /// All nodes.
    public var nodes: [Node]
    /// The only account whose topics the nodes' figures count; `nil` if they count all.
    public var account: AccountName?
    /// Whether the answering node accepts MQTT clients.
    public var hasMQTT = false
    /// Whether the answering node accepts leaf nodes, or connects to a hub.
    public var hasLeaves = false

    /// Creates a cluster's status.
    public init(
        cluster: String,
        clusterID: UniqueID,
        node: String,
        metaLeader: String?,
        level: FeatureLevel = .base,
        levelWaitsFor: String? = nil,
        nodes: [Node]
    ) {
        self.cluster = cluster
        self.clusterID = clusterID
        self.node = node
        self.metaLeader = metaLeader
        self.level = level
        self.levelWaitsFor = levelWaitsFor
        self.nodes = nodes
    }

    /// The JSON of `/api/cluster`.
    public var json: [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("cluster", cluster)
            json.field("cluster_id", "\(clusterID)")
            json.field("node", node)
            if let account { json.field("account", account.description) }
            json.field("meta_leader", metaLeader)
            json.field("feature_level", UInt64(level.rawValue))
            json.field("feature_level_waits_for", levelWaitsFor)
            if hasMQTT { json.field("mqtt", true) }
            if hasLeaves { json.field("leafnodes", true) }
            json.array("nodes", nodes) { json, node in
                json.object { json in
                    json.field("id", node.id)
                    json.field("host", node.host)
                    json.field("port", UInt64(clamping: node.port))
                    json.field("http_port", UInt64(clamping: node.httpPort))
                    if let address = node.advertised.client {
                        json.field("advertise", address.description)
                    }
                    if let address = node.advertised.http {
                        json.field("http_advertise", address.description)
                    }
                    json.field("state", node.state)
                    json.field("drained", node.isDrained)
                    json.field("leaving", node.isLeaving)
                    json.field("meta", node.metaRole)
                    json.array("tags", node.tags) { $0.string($1) }
                    json.field("replicas", UInt64(clamping: node.replicas))
                    json.field("leaders", UInt64(clamping: node.leaders))
                    json.field("since", node.since)
                    if let roundTrip = node.roundTrip {
                        json.field("rtt_ms", thousandths: roundTrip.nanoseconds / 1_000)
                    }
                    json.field("clock", node.clock.rawValue)
                    json.field("clock_offset_ms", millisecondsOf: node.clockOffset)
                    node.writeCertificate(into: &json)
                    node.writeBudgets(into: &json)
                    node.writeVersions(into: &json)
                }
            }
        }
        return json.bytes
    }
}

extension ClusterStatus.Node {
    func writeCertificate(into json: inout JSONWriter) {
        guard let (expiry, state) = certificate else { return }
        json.object("certificate") { json in
            json.field("not_after", expiry.time)
            json.field("state", state.rawValue)
            json.field("kind", expiry.kind.rawValue)
            json.array("ports", expiry.ports) { $0.string($1.rawValue) }
        }
    }

    func writeBudgets(into json: inout JSONWriter) {
        guard !exhaustedBudgets.isEmpty else { return }
        json.array("exhausted_budgets", exhaustedBudgets.budgets) { json, budget in
            json.object { json in
                json.field("name", budget.name)
                json.field("effect", budget.effect)
                json.field("remedy", budget.remedy)
            }
        }
    }

    func writeVersions(into json: inout JSONWriter) {
        json.field("version", software)
        if let levels {
            json.field("feature_level_min", UInt64(levels.min.rawValue))
            json.field("feature_level_max", UInt64(levels.max.rawValue))
        }
        if let wire {
            json.field("wire_version_min", UInt64(wire.lowest))
            json.field("wire_version_max", UInt64(wire.highest))
        }
    }
}
