import WiberBase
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
    var cluster: (name: String, leader: String?, size: Int)?
    var messages: UInt64 = 0
    var bytes: UInt64 = 0
    var replicatedTopics: UInt64 = 0
    /// The topics of which the node has a replica, in no particular order.
    public internal(set) var topics: [ConsumerCount] = []

    /// Whether the node answers the JetStream API.
    public var isEnabled: Bool { settings.isEnabled }

    /// Writes the top-level fields of `/jsz`.
    public func write(into json: inout JSONWriter) {
        json.field("server_id", serverID)
        json.field("now", now)
        guard isEnabled else { return json.field("disabled", true) }
        writeStatistics(into: &json)
        writeSettings(into: &json)
        json.field("streams", UInt64(topics.count))
        json.field("consumers", topics.reduce(0) { $0 + UInt64($1.consumers) })
        json.field("messages", messages)
        json.field("bytes", bytes)
        writeCluster("meta_cluster", into: &json)
    }

    /// Writes the fields that the node and its only account have in common.
    public func writeUsage(into json: inout JSONWriter) {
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
        writeUsage(into: &json)
        json.field("accounts", UInt64(1))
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
            json.field("cluster_size", UInt64(cluster.size))
        }
    }
}
