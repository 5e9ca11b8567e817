import WiberBase
import WiberClientProtocols
import WiberJSON
import WiberShardContext

/// The facts by which `$SYS` replies and events identify a node, and requests select it.
struct NodeDescription {
    let name: String
    let host: String
    let id: String
    let cluster: String
    let domain: String
    let tags: [String]
    let hasJetStream: Bool

    init(_ shard: ShardContext) {
        let configuration = shard.configuration
        name = configuration.serverName
        host = shard.ownAddress?.listen ?? ""
        id = shard.serverID
        cluster = configuration.cluster
        domain = configuration.jetStream.domain
        tags = configuration.tags
        hasJetStream = configuration.jetStream.isEnabled
    }

    /// Writes the fields of the reply to IDZ.
    func writeIdentity(into json: inout JSONWriter) {
        json.field("name", name)
        json.field("host", host)
        json.field("id", id)
    }

    /// Writes the fields of a `server` object.
    func write(sequence: UInt64, at time: Timestamp, into json: inout JSONWriter) {
        writeIdentity(into: &json)
        json.field("cluster", cluster)
        if !domain.isEmpty { json.field("domain", domain) }
        json.field("ver", ServerInfo.protocolVersion)
        if !tags.isEmpty { json.array("tags", tags) { $0.string($1) } }
        json.field("jetstream", hasJetStream)
        json.field("flags", UInt64(hasJetStream ? 1 : 0))
        json.field("seq", sequence)
        json.field("time", time)
    }
}
