import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberJSON
import WiberShardContext

/// The reports about leaf node connections.
extension LeafService {
    /// The connections whose handshake is complete.
    var established: [LeafLink] { links.filter(\.isEstablished) }

    /// Writes a row of `/leafz`, with at most `remaining` subjects.
    func write(_ link: LeafLink, subjects remaining: inout Int?, into json: inout JSONWriter) {
        let client = link.client
        let (host, port) = ConnectionReport.parts(of: client.address)
        json.field("id", client.connection.rawValue)
        json.field("name", link.peer.serverName)
        json.field("is_spoke", link.isSpoke)
        if link.isIsolated { json.field("is_isolated", true) }
        if link.state == .standby { json.field("is_standby", true) }
        json.field("account", link.account.description)
        json.field("ip", host)
        json.field("port", port)
        if let time = client.ping.roundTrip { json.field("rtt", ElapsedText.exact(time)) }
        json.field("in_msgs", client.messagesIn)
        json.field("out_msgs", client.messagesOut)
        json.field("in_bytes", client.bytesIn)
        json.field("out_bytes", client.bytesOut)
        json.field("subscriptions", UInt64(client.subscriptions.count + link.waiting.count))
        json.field("compression", "off")
        guard let most = remaining else { return }
        // Take the prefix before sorting, because a server may have millions of subscriptions.
        let ids = client.subscriptions.values.prefix(most).sorted()
        remaining = most - ids.count
        json.array("subscriptions_list", ids.compactMap { router.hub[$0] }) { json, subscription in
            json.string(ByteString(bytes: subscription.interest.subject))
        }
    }

    /// Writes the fields of the `leaf` block of `/varz`.
    func writeSettings(into json: inout JSONWriter) {
        if let port = settings.port {
            json.field("host", settings.host ?? shard.ownAddress?.listen ?? "")
            json.field("port", UInt64(clamping: port))
            let timeout = router.sessions.policy.on(.leaf).timeout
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

    /// The number of configured hubs to which this node has no connection.
    package var disconnectedHubCount: Int {
        settings.remotes.count - established.count { $0.remote != nil }
    }

    var metrics: [Metric] {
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
                open.reduce(0) { $0 + $1.client.subscriptions.count + $1.waiting.count }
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
