import WiberAuth
import WiberBase
import WiberClientProtocols
package import WiberFrontend
package import WiberJSON
package import WiberShardContext

/// The state of a leaf node connection, for `/leafz`.
package struct LeafReport {
    package let session: Session
    package let serverName: String
    /// Whether this node is the leaf, and the other server the hub.
    package let isSpoke: Bool
    package let isIsolated: Bool
    package let isStandby: Bool
    /// The number of the other server's subjects that have no subscription yet.
    package let waitingCount: Int
}

/// The reports about leaf node connections.
extension LeafService {
    /// The connections whose handshake is complete.
    var established: [LeafLink] { links.filter(\.isEstablished) }

    /// The number of all connections, even of those in their handshake.
    package var connectionCount: Int { links.count }

    /// Describes the connections whose handshake is complete.
    package var reports: [LeafReport] {
        established.map { link in
            LeafReport(
                session: link.routed.session,
                serverName: link.peer.serverName,
                isSpoke: link.isSpoke,
                isIsolated: link.isIsolated,
                isStandby: link.state == .standby,
                waitingCount: link.waiting.count
            )
        }
    }

    /// Writes the fields of the `leaf` block of `/varz`.
    package func writeSettings(into json: inout JSONWriter) {
        if let port = settings.port {
            json.field("host", settings.host ?? shard.ownAddress?.listen ?? "")
            json.field("port", UInt64(clamping: port))
            let timeout = frontend.sessions.policy.on(.leaf).timeout
            json.field("auth_timeout", thousandths: timeout.nanoseconds / 1_000_000)
        }
        if let tls = shard.configuration.tls.leaf {
            json.field("tls_required", true)
            if tls.requiresCertificate { json.field("tls_verify", true) }
        }
        guard !settings.remotes.isEmpty else { return }
        json.array("remotes", settings.remotes) { json, remote in
            json.object { json in
                json.field("local_account", remote.account.description)
                json.array("urls", remote.urls) { $0.string($1.address.description) }
                guard !remote.deniedExports.isEmpty || !remote.deniedImports.isEmpty else { return }
                json.object("deny") { json in
                    json.array("exports", remote.deniedExports) { $0.string($1) }
                    json.array("imports", remote.deniedImports) { $0.string($1) }
                }
            }
        }
    }

    /// Counts a message that exceeds the other server's `max_payload`, and logs the first ones.
    func dropOversized(for link: LeafLink) {
        counters.dropped += 1
        counters.oversized += 1
        counters.lastOversizedAt = shard.now
        guard counters.oversized.nonzeroBitCount == 1 else { return }
        let facts: [(String, any UTF8Text)] = [
            ("max_payload", "\(link.peer.payloadMax)"), ("dropped_so_far", "\(counters.oversized)"),
        ]
        shard.trace(
            .warning,
            "message dropped: it exceeds the max_payload of a leaf node or hub",
            link.facts + facts
        )
    }

    /// The messages that were too large for a link since the start; `nil` after a day without one.
    package var oversizedCount: UInt64? {
        guard let last = counters.lastOversizedAt, shard.now < last + .seconds(86_400) else {
            return nil
        }
        return counters.oversized
    }

    /// The number of configured hubs to which this node has no connection.
    package var disconnectedHubCount: Int {
        settings.remotes.count - established.count { $0.remote != nil }
    }

    package var metrics: [Metric] {
        let open = established
        return [
            .gauge(
                "wiber_leaf_connections",
                "Open connections to leaf nodes and to hubs.",
                open.count
            ),
            .gauge(
                "wiber_leaf_hubs_disconnected",
                "Configured hubs to which this node has no connection.",
                disconnectedHubCount
            ),
            .gauge(
                "wiber_leaf_subscriptions",
                "Subjects and queue groups that leaf nodes and hubs have announced to this node.",
                open.reduce(0) { $0 + $1.routed.subscriptionCount + $1.waiting.count }
            ),
            .counter(
                "wiber_leaf_connections_total",
                "Leaf node connections that completed their handshake.",
                counters.opened
            ),
            .counter(
                "wiber_leaf_dial_failures_total",
                "Failed attempts to connect to a hub.",
                dialer.failureCount
            ),
            .counter(
                "wiber_leaf_loops_total",
                "Leaf node connections closed because they formed a loop.",
                counters.loops
            ),
            .counter(
                "wiber_leaf_messages_received_total",
                "Messages received on leaf node connections.",
                counters.received
            ),
            .counter(
                "wiber_leaf_messages_sent_total",
                "Messages sent on leaf node connections.",
                counters.sent
            ),
            .counter(
                "wiber_leaf_messages_dropped_total",
                "Messages on leaf node connections dropped because of their subject or size.",
                counters.dropped
            ),
        ]
    }
}
