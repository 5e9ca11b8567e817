import WiberAuth
import WiberCluster
import WiberJSON
import WiberJetStream

/// The response to `$JS.API.INFO`.
struct AccountInfo {
    let usage: AccountUsage
    let limits: JetStreamLimits
    /// The limit on the topics of the whole cluster.
    let topicsMax: Int?
    /// The requests that the node has answered for the account.
    let requests: (total: UInt64, errors: UInt64)

    /// Writes the fields into an object that the caller has opened.
    func write(domain: String, into json: inout JSONWriter) {
        write(usage.total, limits.tiers.isEmpty ? limits.all : TopicLimits(), into: &json)
        if !domain.isEmpty { json.field("domain", domain) }
        json.object("api") { json in
            json.field("level", APIResponse.level)
            json.field("total", requests.total)
            json.field("errors", requests.errors)
        }
        guard !limits.tiers.isEmpty else { return }
        json.object("tiers") { json in
            for (replicas, tier) in limits.tiers.sorted(by: { $0.key < $1.key }) {
                json.key("R\(replicas)")
                json.object { write(usage.tiers[replicas] ?? TopicUsage(), tier, into: &$0) }
            }
        }
    }

    private func write(_ usage: TopicUsage, _ limits: TopicLimits, into json: inout JSONWriter) {
        func signed(_ limit: (some BinaryInteger)?) -> Int64 {
            limit.map { Int64(clamping: $0) } ?? -1
        }
        json.field("memory", usage.used.memory)
        json.field("storage", usage.used.disk)
        json.field("reserved_memory", usage.reserved.memory)
        json.field("reserved_storage", usage.reserved.disk)
        json.field("streams", UInt64(usage.topics))
        json.field("consumers", UInt64(usage.consumers))
        let topics = [limits.topics, topicsMax].compactMap { $0 }.min()
        json.object("limits") { json in
            json.field("max_memory", signed: signed(limits.memoryBytes))
            json.field("max_storage", signed: signed(limits.diskBytes))
            json.field("max_streams", signed: signed(topics))
            json.field("max_consumers", signed: signed(limits.consumers))
            json.field("max_ack_pending", signed: signed(limits.ackPending))
            json.field("memory_max_stream_bytes", signed: signed(limits.memoryTopicBytes))
            json.field("storage_max_stream_bytes", signed: signed(limits.diskTopicBytes))
            json.field("max_bytes_required", limits.requiresMaxBytes)
        }
    }
}
