import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberFrontend
package import WiberJSON
import WiberLeafService
package import WiberShardContext
import WiberTransport

/// Serves the monitoring pages of nats-server: `/varz`, `/connz`, `/subsz` and `/routez`.
package final class NATSMonitor {
    private let shard: ShardContext
    private let peers: PeerTable
    private let sessions: SessionTable
    private let inspector: RouterInspector
    private let leaves: LeafService?
    private let announcer: InfoAnnouncer
    package let accounts: AccountMonitor

    private static let closedConnectionsMax = 1_024

    /// The last ``closedConnectionsMax`` connections that closed, oldest first.
    private var closedConnections = RingBuffer<ConnectionReport>()

    init(
        _ lower: FrontendDependencies,
        _ frontend: Frontend,
        _ leaves: LeafService?
    ) {
        shard = lower.shard
        peers = lower.transport.peers
        (sessions, inspector, announcer) = (
            frontend.sessions, frontend.inspector, frontend.announcer
        )
        self.leaves = leaves
        accounts = AccountMonitor(shard, frontend)
    }

    /// About ten times the time that a report takes before it writes its rows, in nanoseconds.
    var reportCost: Int { 5_000 * sessions.count + 500 * inspector.subscriberCount }

    // MARK: Connections

    /// The JSON of `/connz`, which lists client connections.
    ///
    /// A response has at most ``MonitoringQuery/rowsMax`` connections, and the subscriptions
    /// that a ``SubscriptionBudget`` allows.
    package func connzJSON(_ query: MonitoringQuery) -> Scan<[UInt8]> {
        reports(query).page(offset: query.offset, limit: query.limit) {
            ConnectionReport.isBefore($0, $1, by: query.order)
        }.then { [self] page in
            rows(of: page.elements, query).map { [shard] rows in
                MonitoringPage.json(shard) { json in
                    json.field("num_connections", UInt64(rows.count))
                    json.field("total", UInt64(page.total))
                    json.field("offset", UInt64(query.offset))
                    json.field("limit", UInt64(query.limit))
                    json.array("connections", rows) { $0.rawValue($1) }
                }
            }
        }
    }

    private func rows(of page: [ConnectionReport], _ query: MonitoringQuery) -> Scan<[[UInt8]]> {
        var budget = SubscriptionBudget()
        return Scan(page, into: []) { [self] rows, report in
            var json = JSONWriter()
            json.object { json in
                report.write(into: &json)
                guard report.end == nil else { return }
                write(query.subscriptions, of: report.id, &budget, into: &json)
            }
            rows.append(json.bytes)
        }
    }

    private func isSelected(_ report: ConnectionReport, by query: MonitoringQuery) -> Bool {
        guard query.connection ?? report.id.rawValue == report.id.rawValue,
            query.account ?? report.account == report.account,
            query.user ?? report.user == report.user,
            query.mqttClient ?? report.mqttClient == report.mqttClient
        else { return false }
        guard let filter = query.filterSubject else { return true }
        return inspector.hasSubscription(report.id, within: filter)
    }

    /// Records a closing connection for `/connz?state=closed`, and returns its last row.
    func rememberClosed(_ session: Session, _ explicitReason: CloseReason?) -> ConnectionReport {
        accounts.closed(session)
        var report = self.report(session)
        let reason =
            explicitReason ?? inspector.client(session).closeReason
        report.end = (at: shard.time.wall, reason: reason)
        report.isSlow = false
        if closedConnections.count >= Self.closedConnectionsMax { closedConnections.popFirst() }
        closedConnections.append(report)
        return report
    }

    /// The connections that a query selects, in no particular order.
    private func reports(_ query: MonitoringQuery) -> Scan<[ConnectionReport]> {
        let closed = (0..<(query.state == .open ? 0 : closedConnections.count))
            .map { closedConnections[$0] }.filter { isSelected($0, by: query) }
        return sessions.scan(into: closed) { [self] reports, session in
            let isWanted = query.connection.map { $0 == session.connection.rawValue }
            guard query.state != .closed, isWanted ?? !session.port.isLeaf,
                query.account ?? session.account == session.account
            else { return }
            let report = report(session)
            if isSelected(report, by: query) { reports.append(report) }
        }
    }

    func report(_ session: Session) -> ConnectionReport {
        var report = ConnectionReport(session, inspector.client(session), at: shard.time)
        report.account = accounts.account(of: session)
        return report
    }

    /// Writes the subscriptions of a connection, and says so if the budget leaves some out.
    private func write(
        _ kind: MonitoringQuery.Subscriptions,
        of connection: ConnectionID,
        _ budget: inout SubscriptionBudget,
        into json: inout JSONWriter
    ) {
        guard kind != .none,
            let all = inspector.subscriptions(of: connection, most: budget.count + 1)
        else { return }
        let subscriptions = budget.take(all)
        if subscriptions.count < all.count { json.field("subscriptions_truncated", true) }
        guard kind == .details else {
            return json.array("subscriptions_list", subscriptions) {
                $0.string(text($1.interest.subject))
            }
        }
        json.array("subscriptions_list_detail", subscriptions) { json, subscription in
            json.object { json in write(subscription, into: &json) }
        }
    }

    // MARK: Subscriptions

    /// The JSON of `/subsz`, which describes the subscriptions and the match cache.
    package func subszJSON(_ query: MonitoringQuery) -> [UInt8] {
        MonitoringPage.json(shard) { json in
            if let account = query.account {
                json.field("num_subscriptions", accounts.use(of: account).subscriptions)
            } else {
                json.field("num_subscriptions", UInt64(inspector.subscriberCount))
                json.field("num_inserts", inspector.changes.inserted)
                json.field("num_removes", inspector.changes.removed)
            }
            MonitoringPage.writeMatches(inspector.matches(in: query.account), into: &json)
            guard query.subscriptions != .none else { return }
            let found = inspector.subscriptions(
                in: query.account,
                matching: query.test,
                offset: query.offset,
                limit: query.limit
            )
            var budget = SubscriptionBudget()
            let page = budget.take(found.page)
            json.field("total", UInt64(found.total))
            json.field("offset", UInt64(query.offset))
            json.field("limit", UInt64(page.count < found.page.count ? page.count : query.limit))
            json.array("subscriptions_list", page) { json, subscription in
                json.object { json in write(subscription, into: &json) }
            }
        }
    }

    private func write(_ subscription: RouterInspector.Subscription, into json: inout JSONWriter) {
        let account = subscription.interest.account
        if !account.isGlobal { json.field("account", account.description) }
        json.field("subject", text(subscription.interest.subject))
        if let queue = subscription.interest.queue { json.field("qgroup", text(queue)) }
        guard let client = subscription.client else { return }
        json.field("sid", text(client.sid))
        json.field("msgs", subscription.delivered)
        if subscription.max > 0 { json.field("max", subscription.max) }
        json.field("cid", client.connection.rawValue)
    }

    // MARK: The node

    /// The JSON of `/varz`, which describes the node.
    ///
    /// It has the fields that tools for nats-server read, as far as this node has real values for
    /// them.
    package func varzJSON(_ process: ProcessFacts, _ jetStream: JetStreamSummary) -> [UInt8] {
        var json = JSONWriter()
        json.object { json in
            json.field("server_id", shard.serverID)
            json.field("server_name", shard.configuration.serverName)
            json.field("version", ServerInfo.protocolVersion)
            json.field("wiber_version", shard.configuration.version)
            json.field("git_commit", "wiber-\(shard.configuration.version)")
            json.field("proto", UInt64(1))
            writeSettings(process, jetStream, into: &json)
            writeOtherSettings(into: &json)
            json.field("start", wall(of: shard.startedAt))
            json.field("now", shard.time.wall)
            json.field("uptime", ElapsedText.uptime(shard.now.since(shard.startedAt)))
            json.field("mem", process.memory)
            json.field("cores", process.cores)
            json.field("gomaxprocs", process.cores)
            json.field("cpu", thousandths: process.cpuThousandths)
            writeTraffic(into: &json)
            json.object("http_req_stats") { json in
                for (path, count) in process.requests { json.field(path, count) }
            }
            json.field("system_account", shard.accounts.system.description)
            json.field("config_load_time", wall(of: shard.limits.reloadedAt ?? shard.startedAt))
        }
        return json.bytes
    }

    /// The traffic of this node's clients, without the reads that other nodes proxy here.
    package var ownTraffic: (published: UInt64, delivered: UInt64, received: UInt64, sent: UInt64) {
        let counters = sessions.counters
        return (
            counters.natsMessagesIn &+ counters.textPublishes,
            counters.natsMessagesOut &+ (counters.delivered - counters.proxiedDeliveries),
            counters.clientBytesReceived - counters.proxiedBytesReceived,
            counters.clientBytesSent - counters.proxiedBytesSent
        )
    }

    /// Writes the traffic fields of `/api/stats`.
    package func writeOwnTraffic(into json: inout JSONWriter) {
        let traffic = ownTraffic
        json.field("published_messages", traffic.published)
        json.field("delivered_messages", traffic.delivered)
        json.field("received_bytes", traffic.received)
        json.field("sent_bytes", traffic.sent)
        let clients = sessions.values.filter { !$0.isProxied && !$0.port.isLeaf }
        json.field("connections", UInt64(clients.count))
        json.field("slow_consumers", UInt64(clients.count(where: isSlow)))
    }

    private func writeSettings(
        _ process: ProcessFacts,
        _ jetStream: JetStreamSummary,
        into json: inout JSONWriter
    ) {
        let own = peers.first { $0.id == shard.selfID }?.address
        json.field("host", own?.listen ?? "")
        json.field("port", UInt64(clamping: own?.port ?? 0))
        let connections = UInt64(clamping: shard.limits.clients.connections)
        let tls = shard.configuration.tls
        if sessions.policy.isEnabled { json.field("auth_required", true) }
        if tls.clients != nil, !tls.allowsPlainClients { json.field("tls_required", true) }
        if let time = process.clientCertificateExpiry { json.field("tls_cert_not_after", time) }
        json.field("max_connections", min(connections, process.connectionsMax))
        json.field("ping_interval", shard.limits.clients.pingInterval.nanoseconds)
        json.field("ping_max", UInt64(clamping: shard.limits.clients.pingsMax))
        json.field("http_host", own?.listen ?? "")
        json.field("http_port", UInt64(clamping: own?.httpPort ?? 0))
        json.field("https_port", UInt64(clamping: tls.http == nil ? 0 : own?.httpPort ?? 0))
        json.field("max_control_line", UInt64(NATSLimits.controlLineMax))
        json.field("max_payload", UInt64(clamping: shard.limits.clients.payloadBytes))
        json.field("max_pending", UInt64(clamping: shard.limits.clients.pendingBytes))
        json.field(
            "max_subscriptions",
            UInt64(clamping: shard.limits.clients.natsSubscriptionsPerConnection)
        )
        json.field("max_topics", UInt64(clamping: shard.limits.clients.topics ?? 0))
        json.field("client_memory", UInt64(clamping: sessions.clientMemory.limit))
        json.field("client_memory_used", UInt64(clamping: sessions.clientMemory.used))
        json.field("write_deadline", shard.limits.clients.slowReader.nanoseconds)
        json.field("lame_duck_duration", shard.configuration.lameDuck.duration.nanoseconds)
        json.object("cluster") { json in
            guard peers.present.count > 1 else { return }
            json.field("name", shard.configuration.cluster)
            json.field("addr", own?.listen ?? "")
            json.field("cluster_port", UInt64(clamping: own?.rpcPort ?? 0))
            json.array("urls", peers.present.filter { $0.id != shard.selfID }) { json, peer in
                json.string("\(peer.address.host):\(peer.address.rpcPort ?? 0)")
            }
            if let time = process.peerCertificateExpiry { json.field("tls_cert_not_after", time) }
        }
        json.object("jetstream") { jetStream.writeForVarz(into: &$0) }
        for (key, port) in [("connect_urls", ClientPort.standard), ("ws_connect_urls", .webSocket)]
        {
            let urls = announcer.urls(of: port)
            if !urls.isEmpty { json.array(key, urls) { $0.string($1) } }
        }
        json.object("websocket") { json in
            guard let settings = shard.configuration.webSocket else { return }
            json.field("host", settings.host ?? own?.listen ?? "")
            json.field("port", UInt64(clamping: settings.port))
            if tls.webSocket == nil { json.field("no_tls", true) }
            if settings.compresses { json.field("compression", true) }
        }
    }

    /// Writes the time limits, the tags, and the blocks of optional features.
    private func writeOtherSettings(into json: inout JSONWriter) {
        let (tls, tags) = (shard.configuration.tls, shard.configuration.tags)
        json.field("auth_timeout", thousandths: sessions.policy.timeout.nanoseconds / 1_000_000)
        json.field("tls_timeout", thousandths: tls.timeout.nanoseconds / 1_000_000)
        if tls.clients?.requiresCertificate == true { json.field("tls_verify", true) }
        json.field("http_base_path", "")
        if !tags.isEmpty { json.array("tags", tags) { $0.string($1) } }
        json.object("gateway") { _ in }
        json.object("mqtt") { shard.configuration.mqtt?.write(shard, sessions.policy, into: &$0) }
        json.object("leaf") { leaves?.writeSettings(into: &$0) }
    }

    /// The `statsz` object of `$SYS` replies and events.
    package func statszJSON(_ process: ProcessFacts, _ jetStream: JetStreamSummary) -> [UInt8] {
        let (counters, linked) = (sessions.counters, peers.filter { $0.openLink != nil })
        let sent = Traffic(messages: counters.natsMessagesOut, bytes: counters.natsBytesOut)
        let received = Traffic(messages: counters.natsMessagesIn, bytes: counters.natsBytesIn)
        var json = JSONWriter()
        json.object { json in
            json.field("start", wall(of: shard.startedAt))
            json.field("mem", process.memory)
            json.field("cores", process.cores)
            json.field("gomaxprocs", process.cores)
            json.field("cpu", thousandths: process.cpuThousandths)
            json.field("connections", UInt64(clamping: clientCount))
            json.field("total_connections", counters.connectionsOpened)
            json.field(
                "active_accounts",
                UInt64(accounts.uses().values.count { $0.connections > 0 })
            )
            json.field("subscriptions", UInt64(inspector.subscriberCount))
            for name in ["sent", "sent_to_clients"] { sent.write(name, into: &json) }
            for name in ["received", "received_from_clients"] { received.write(name, into: &json) }
            json.field("slow_consumers", counters.slowConsumers)
            json.field("stale_connections", counters.staleConnections)
            json.array("routes", linked) { json, peer in
                json.object { json in
                    json.field("rid", peer.openLink?.rawValue ?? 0)
                    json.field("name", peer.address.name)
                    json.field("pending", UInt64(peer.out.count))
                }
            }
            json.field("active_servers", UInt64(linked.count + 1))
            guard shard.configuration.jetStream.isEnabled else { return }
            json.object("jetstream") { jetStream.writeForVarz(into: &$0) }
        }
        return json.bytes
    }

    private func writeTraffic(into json: inout JSONWriter) {
        let linkCount = UInt64(peers.count { $0.openLink != nil })
        json.field("connections", UInt64(clamping: clientCount))
        json.field("total_connections", sessions.counters.connectionsOpened)
        json.field("routes", linkCount)
        json.field("remotes", linkCount)
        json.field("leafnodes", UInt64(leaves?.reports.count ?? 0))
        json.field("in_msgs", sessions.counters.natsMessagesIn)
        json.field("in_bytes", sessions.counters.natsBytesIn)
        json.field("out_msgs", sessions.counters.natsMessagesOut)
        json.field("out_bytes", sessions.counters.natsBytesOut)
        json.field("slow_consumers", sessions.counters.slowConsumers)
        json.field("stale_connections", sessions.counters.staleConnections)
        json.field("subscriptions", UInt64(inspector.subscriberCount))
        json.object("slow_consumer_stats") { json in
            json.field("clients", sessions.counters.slowConsumers)
            for name in ["routes", "gateways", "leafs"] { json.field(name, UInt64(0)) }
        }
    }

    /// The number of connections, without those of other servers.
    private var clientCount: Int { sessions.count - (leaves?.connectionCount ?? 0) }

    /// Whether the client is not reading its output.
    private func isSlow(_ session: Session) -> Bool {
        inspector.client(session).isSlow
    }

    // MARK: Routes

    /// The JSON of `/routez`, which lists the open peer links.
    package func routezJSON() -> [UInt8] {
        let open = peers.filter { $0.openLink != nil }
        return MonitoringPage.json(shard) { json in
            json.field("server_name", shard.configuration.serverName)
            json.field("num_routes", UInt64(open.count))
            json.array("routes", open) { json, peer in
                json.object { json in
                    json.field("rid", peer.openLink?.rawValue ?? 0)
                    json.field("remote_id", "\(shard.fingerprint(of: peer.storeID))")
                    json.field("remote_name", peer.address.name)
                    json.field("did_solicit", true)
                    json.field("is_configured", true)
                    json.field("ip", peer.address.host)
                    json.field("port", UInt64(clamping: peer.address.rpcPort ?? 0))
                    json.field("start", peer.healthSince)
                    if let heard = peer.lastHeard {
                        json.field("last_activity", wall(of: heard))
                        json.field("idle", ElapsedText.uptime(shard.now.since(heard)))
                    }
                    if let roundTrip = peer.roundTrip {
                        json.field("rtt", ElapsedText.exact(roundTrip))
                    }
                    json.field("pending_size", UInt64(peer.out.count))
                    if let peerIndex = peers.index(of: peer.id) {
                        let count = inspector.interestCount(ofPeer: peerIndex)
                        json.field("subscriptions", UInt64(count))
                    }
                }
            }
        }
    }

    /// The JSON of `/gatewayz`, which is empty because Wiber has no gateways.
    package func gatewayzJSON() -> [UInt8] {
        MonitoringPage.json(shard) { json in
            json.object("outbound_gateways") { _ in }
            json.object("inbound_gateways") { _ in }
        }
    }

    /// The JSON of `/leafz`, which lists the connections to leaves and to hubs.
    package func leafzJSON(_ query: MonitoringQuery) -> [UInt8] {
        let links =
            leaves?.reports.filter { query.account ?? $0.session.account == $0.session.account }
            ?? []
        var budget = SubscriptionBudget()
        return MonitoringPage.json(shard) { json in
            json.field("leafnodes", UInt64(links.count))
            json.array("leafs", links.dropFirst(query.offset).prefix(MonitoringQuery.rowsMax)) {
                json,
                link in
                json.object { json in
                    write(link, into: &json)
                    guard query.subscriptions != .none else { return }
                    write(.subjects, of: link.session.connection, &budget, into: &json)
                }
            }
        }
    }

    private func write(_ link: LeafReport, into json: inout JSONWriter) {
        let client = inspector.client(link.session)
        let (host, port) = ConnectionReport.parts(of: link.session.address)
        json.field("id", link.session.connection.rawValue)
        json.field("name", link.serverName)
        json.field("is_spoke", link.isSpoke)
        if link.isIsolated { json.field("is_isolated", true) }
        if link.isStandby { json.field("is_standby", true) }
        json.field("account", link.session.account.description)
        json.field("ip", host)
        json.field("port", port)
        if let time = client.roundTrip { json.field("rtt", ElapsedText.exact(time)) }
        json.field("in_msgs", client.messages.received)
        json.field("out_msgs", client.messages.sent)
        json.field("in_bytes", client.bytes.received)
        json.field("out_bytes", client.bytes.sent)
        json.field("subscriptions", UInt64(client.subscriptionCount + link.waitingCount))
        json.field("compression", "off")
    }

    // MARK: Helpers

    /// The wall-clock time of a past instant, assuming that the clock has not been set since.
    private func wall(of instant: Instant) -> Timestamp { shard.time.wall(at: instant) }

    private func text(_ bytes: [UInt8]) -> String { String(decoding: bytes, as: UTF8.self) }
}
