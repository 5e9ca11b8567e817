import WiberBase
import WiberJSON

/// The pages of a nats-server that has one account, and neither gateways nor leaf nodes.
public struct AccountSummary: Sendable {
    /// The name that nats-server gives the account of all clients.
    public static let accountName = "$G"

    let serverID: String
    let now: Timestamp
    let hasJetStream: Bool
    let connections: UInt64
    let subscriptions: UInt64
    let slowConsumers: UInt64
    let sent: (messages: UInt64, bytes: UInt64)
    let received: (messages: UInt64, bytes: UInt64)

    /// The JSON of `/gatewayz`.
    public var gatewayzJSON: [UInt8] {
        page { json in
            json.object("outbound_gateways") { _ in }
            json.object("inbound_gateways") { _ in }
        }
    }

    /// The JSON of `/leafz`.
    public var leafzJSON: [UInt8] {
        page { json in
            json.field("leafnodes", UInt64(0))
            json.array("leafs", [String]()) { $0.string($1) }
        }
    }

    /// The JSON of `/accountz`, which lists the account or else describes it.
    public func accountzJSON(isDetailed: Bool) -> [UInt8] {
        page { json in
            guard isDetailed else {
                return json.array("accounts", [Self.accountName]) { $0.string($1) }
            }
            json.object("account_detail") { json in
                json.field("account_name", Self.accountName)
                json.field("expired", false)
                json.field("complete", true)
                json.field("jetstream_enabled", hasJetStream)
                json.field("leafnode_connections", UInt64(0))
                json.field("client_connections", connections)
                json.field("subscriptions", subscriptions)
            }
        }
    }

    /// The JSON of `/accstatz`, which leaves out an account without clients unless asked.
    public func accstatzJSON(includesUnused: Bool) -> [UInt8] {
        let names = includesUnused || connections > 0 ? [Self.accountName] : []
        return page { json in
            json.array("account_statz", names) { json, name in
                json.object { json in
                    json.field("acc", name)
                    json.field("name", name)
                    json.field("conns", connections)
                    json.field("leafnodes", UInt64(0))
                    json.field("total_conns", connections)
                    json.field("num_subscriptions", subscriptions)
                    for (direction, traffic) in [("sent", sent), ("received", received)] {
                        json.object(direction) { json in
                            json.field("msgs", traffic.messages)
                            json.field("bytes", traffic.bytes)
                        }
                    }
                    json.field("slow_consumers", slowConsumers)
                }
            }
        }
    }

    private func page(_ body: (inout JSONWriter) -> Void) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("server_id", serverID)
            json.field("now", now)
            body(&json)
        }
        return json.bytes
    }
}
