import WiberBase
import WiberJSON
import WiberJetStream
import WiberShardContext

/// Publishes the advisories of snapshots and restores.
struct TransferAnnouncer {
    enum Event: String {
        case snapshotCreate = "snapshot_create"
        case snapshotComplete = "snapshot_complete"
        case restoreCreate = "restore_create"
        case restoreComplete = "restore_complete"
    }

    let shard: ShardContext
    let responder: Responder

    /// Publishes an event whose own fields `body` writes; `start` is the beginning of one that ends.
    func announce(
        _ event: Event,
        _ stream: TopicName,
        since start: Timestamp? = nil,
        _ body: (inout JSONWriter) -> Void = { _ in }
    ) {
        let now = shard.clock.estimate
        let json = Advisory.json(
            type: "advisory.v1.\(event.rawValue)",
            id: "\(shard.selfID)-\(shard.token())",
            time: now,
            domain: shard.configuration.jetStream.domain
        ) { json in
            json.field("stream", stream.name)
            if let start {
                json.field("start", start.apiText)
                json.field("end", now.apiText)
            }
            json.object("client") { $0.field("acc", stream.account.description) }
            body(&json)
        }
        let subject = "$JS.EVENT.ADVISORY.STREAM.\(event.rawValue.uppercased()).\(stream.name)"
        responder.announce(json, on: subject, in: stream.account)
    }
}
