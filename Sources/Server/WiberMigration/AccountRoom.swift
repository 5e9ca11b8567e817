import WiberBase
import WiberJSON

/// The room that the target's account has left for the streams of a migration.
///
/// The node checks one creation at a time, and sees neither their sum nor the later consumers.
struct AccountRoom {
    /// The response to `$JS.API.INFO`.
    private let info: JSONObject
    /// The streams and the bytes that earlier streams will add, by tier.
    private var planned: [String: (streams: UInt64, bytes: UInt64)] = [:]

    init(_ info: JSONObject) { self.info = info }

    /// Counts a stream, which a `new` one adds to the account, and returns the limits that it exceeds.
    mutating func admit(_ plan: StreamPlan, isNew: Bool) -> [String] {
        let name: String = info["tiers"] == nil ? "" : "R\(max(1, plan.topic?.replicas ?? 1))"
        let tier: JSONObject = info.object("tiers")?.object(name) ?? info
        var exceeded: [String] = []
        func check(_ need: UInt64, _ limit: String, _ noun: String) {
            guard let most = tier.object("limits")?.number(limit), need > most else { return }
            exceeded.append("The account allows \(most) \(noun), and would need \(need).")
        }
        if isNew {
            let isOnDisk: Bool = plan.info.object("config")?.text("storage") != "memory"
            let before = planned[name] ?? (0, 0)
            let after = (before.streams + 1, before.bytes &+ (isOnDisk ? plan.bytes : 0))
            planned[name] = after
            check((tier.number("streams") ?? 0) + after.0, "max_streams", "topics")
            check((tier.number("storage") ?? 0) &+ after.1, "max_storage", "bytes on disk")
        }
        check(UInt64(plan.consumers.count), "max_consumers", "consumers for each topic")
        let pending: UInt64 = plan.consumers.map(\.ackPendingMax).max() ?? 0
        check(pending, "max_ack_pending", "unacknowledged messages for each consumer")
        return exceeded
    }
}
