public import WiberBase
public import WiberJSON
import WiberJetStream
import WiberShardContext

/// The JetStream figures of one node, in the format of nats-server's `/jsz` and `/varz`.
public struct JetStreamSummary: Sendable {
    let serverID: String
    let now: Timestamp
    let settings: JetStreamSettings
    let storageMax: UInt64?
    let storeDirectory: String?
    let requests: (total: UInt64, errors: UInt64)
    /// The meta group; `nil` on a single node.
    var cluster: MetaGroup?
    var messages: UInt64 = 0
    var bytes: UInt64 = 0
    /// The part of ``bytes`` that is on this node's disk, and not only in the archive.
    var storedBytes: UInt64 = 0
    var replicatedTopics: UInt64 = 0
    /// The topics of which the node has a replica, and their consumers.
    var counts = (topics: UInt64(0), consumers: UInt64(0))
    /// The part of ``counts`` that the node leads.
    var ledCounts = (topics: UInt64(0), consumers: UInt64(0))
    /// The accounts that have JetStream, ordered by name.
    public internal(set) var accounts: [Usage] = []

    /// The part of the figures that belongs to one account.
    public struct Usage: Sendable {
        /// The account.
        public let account: AccountName
        let requests: (total: UInt64, errors: UInt64)
        var bytes: UInt64 = 0
        /// The topics of which the node has a replica, in no particular order.
        public internal(set) var topics: [ConsumerCount] = []
        /// The names of the topics that the node leads.
        public internal(set) var ledTopics: Set<ByteString> = []

        /// Writes the fields of an element of `account_details`, apart from its streams.
        public func write(into json: inout JSONWriter) {
            json.field("name", account.description)
            json.field("id", account.description)
            JetStreamSummary.writeUsage(bytes: bytes, requests: requests, into: &json)
        }
    }

    struct MetaGroup {
        let name: String
        let ownName: String
        let leader: String?
        let size: Int
        /// Empty unless this node leads.
        let followers: [RaftMonitor.Follower]
    }

    /// Whether the node answers the JetStream API.
    public var isEnabled: Bool { settings.isEnabled }

    /// Whether the node leads the meta group, or is alone.
    public var isMetaLeader: Bool { cluster.map { $0.leader == $0.ownName } ?? true }

    /// Writes the top-level fields of `/jsz`.
    public func write(into json: inout JSONWriter) {
        json.field("server_id", serverID)
        json.field("now", now)
        guard isEnabled else { return json.field("disabled", true) }
        writeStatistics(into: &json)
        writeSettings(into: &json)
        json.field("streams", counts.topics)
        json.field("streams_leader", ledCounts.topics)
        json.field("consumers", counts.consumers)
        json.field("consumers_leader", ledCounts.consumers)
        json.field("messages", messages)
        json.field("bytes", bytes)
        writeCluster("meta_cluster", into: &json)
        json.field("total", UInt64(accounts.count))
    }

    private static func writeUsage(
        bytes: UInt64,
        requests: (total: UInt64, errors: UInt64),
        into json: inout JSONWriter
    ) {
        // Every stream is stored on disk, and none reserves space.
        json.field("memory", UInt64(0))
        json.field("storage", bytes)
        json.field("reserved_memory", UInt64(0))
        json.field("reserved_storage", UInt64(0))
        json.object("api") { json in
            json.field("level", APIResponse.level)
            json.field("total", requests.total)
            json.field("errors", requests.errors)
        }
    }

    /// Writes the fields of the `jetstream` object of `/varz`.
    func writeForVarz(into json: inout JSONWriter) {
        guard isEnabled else { return }
        writeSettings(into: &json)
        json.object("stats") { writeStatistics(into: &$0) }
        writeCluster("meta", into: &json)
    }

    private func writeStatistics(into json: inout JSONWriter) {
        Self.writeUsage(bytes: storedBytes, requests: requests, into: &json)
        json.field("accounts", UInt64(accounts.count))
        json.field("ha_assets", replicatedTopics)
    }

    private func writeSettings(into json: inout JSONWriter) {
        json.object("config") { json in
            json.field("max_memory", signed: -1)
            json.field("max_storage", signed: storageMax.map { Int64(clamping: $0) } ?? -1)
            if let storeDirectory { json.field("store_dir", storeDirectory) }
            json.field("sync_always", true)
            if !settings.domain.isEmpty { json.field("domain", settings.domain) }
        }
        json.object("limits") { _ in }
    }

    private func writeCluster(_ name: String, into json: inout JSONWriter) {
        guard let cluster else { return }
        json.object(name) { json in
            json.field("name", cluster.name)
            if let leader = cluster.leader { json.field("leader", leader) }
            if let leader = cluster.leader { json.field("peer", leader) }
            json.field("cluster_size", UInt64(cluster.size))
            guard !cluster.followers.isEmpty else { return }
            json.array("replicas", cluster.followers) { json, follower in
                json.object { json in
                    json.field("name", follower.name)
                    json.field("current", follower.isCurrent)
                    if !follower.isOnline { json.field("offline", true) }
                    json.field("active", follower.silence.nanoseconds)
                    if follower.lag > 0 { json.field("lag", follower.lag) }
                    json.field("peer", follower.name)
                }
            }
        }
    }
}
