import WiberAuth
import WiberBase
import WiberJSON
import WiberShardContext

extension MQTTSettings {
    /// Writes the fields of the `mqtt` block of `/varz`.
    func write(_ shard: ShardContext, _ policy: AccessPolicy, into json: inout JSONWriter) {
        let tls = shard.configuration.tls
        json.field("host", host ?? shard.ownAddress?.listen ?? "")
        json.field("port", UInt64(clamping: usesPort ? port : (tlsPort ?? 0)))
        json.field("auth_timeout", thousandths: policy.on(.mqtt).timeout.nanoseconds / 1_000_000)
        json.field("tls_timeout", thousandths: tls.timeout.nanoseconds / 1_000_000)
        json.field("ack_wait", ackWait.nanoseconds)
        json.field("max_ack_pending", UInt64(clamping: inFlightMax))
    }
}
