import WiberAuth
import WiberBase
import WiberClientProtocols
import WiberFrontend
import WiberJSON
import WiberShardContext

/// One client connection, as a row of `/connz`.
struct ConnectionReport {
    var id: ConnectionID
    var address: String
    /// `mqtt`, `websocket`, `nats`, or `lines` for the text protocol.
    var kind: StaticString
    var start: Timestamp
    var lastActivity: Timestamp
    var uptime: Instant.Span
    var idle: Instant.Span
    var roundTrip: Instant.Span?
    var pendingBytes = 0
    var messagesIn: UInt64 = 0
    var messagesOut: UInt64 = 0
    var bytesIn: UInt64 = 0
    var bytesOut: UInt64 = 0
    var subscriptionCount = 0
    var name = ""
    var language = ""
    var version = ""
    /// Whether the client is not reading its output, so that the socket's buffer is full.
    var isSlow = false
    var user: ByteString?
    /// `nil` until the client has authenticated.
    var account: AccountName?
    var tlsVersion: String?
    /// The client ID of an MQTT client, which has no name.
    var mqttClient: ByteString?
    /// When and why the connection closed; `nil` while it is open.
    var end: (at: Timestamp, reason: CloseReason)?

    /// Writes the fields into an open JSON object, to which the caller may add the subscriptions.
    func write(into json: inout JSONWriter) {
        let (host, port) = Self.parts(of: address)
        json.field("cid", id.rawValue)
        json.field("kind", "Client")
        json.field("type", "\(kind)")
        json.field("ip", host)
        json.field("port", port)
        json.field("start", start)
        json.field("last_activity", lastActivity)
        if let end {
            json.field("stop", end.at)
            json.field("reason", end.reason.rawValue)
        }
        if let roundTrip { json.field("rtt", ElapsedText.exact(roundTrip)) }
        json.field("uptime", ElapsedText.uptime(uptime))
        json.field("idle", ElapsedText.uptime(idle))
        json.field("pending_bytes", UInt64(clamping: pendingBytes))
        if isSlow { json.field("slow", true) }
        json.field("in_msgs", messagesIn)
        json.field("out_msgs", messagesOut)
        json.field("in_bytes", bytesIn)
        json.field("out_bytes", bytesOut)
        json.field("subscriptions", UInt64(clamping: subscriptionCount))
        if !name.isEmpty { json.field("name", name) }
        if !language.isEmpty { json.field("lang", language) }
        if !version.isEmpty { json.field("version", version) }
        if let tlsVersion { json.field("tls_version", tlsVersion) }
        if let user { json.field("authorized_user", user) }
        if let account, !account.isGlobal { json.field("account", account.description) }
        if let mqttClient { json.field("mqtt_client", mqttClient) }
    }

    /// Writes the fields of the `client` object of a `$SYS` event.
    func writeForEvent(into json: inout JSONWriter) {
        json.field("start", start)
        json.field("host", Self.parts(of: address).host)
        json.field("id", id.rawValue)
        if let account { json.field("acc", account.description) }
        if let user { json.field("user", user) }
        for (key, value) in [("name", name), ("lang", language), ("ver", version)]
        where !value.isEmpty {
            json.field(key, value)
        }
        if let roundTrip { json.field("rtt", roundTrip.nanoseconds) }
        if let end { json.field("stop", end.at) }
        json.field("kind", "Client")
        json.field("client_type", "\(kind)")
        if let mqttClient { json.field("client_id", mqttClient) }
    }

    /// Splits an address such as `127.0.0.1:4222` or `[::1]:4222` into host and port.
    static func parts(of address: String) -> (host: String, port: UInt64) {
        guard let colon = address.lastIndex(of: ":"),
            let port = UInt64(address[colon...].dropFirst())
        else { return (address, 0) }
        let host = address[..<colon]
        let isBracketed = host.hasPrefix("[") && host.hasSuffix("]")
        return (isBracketed ? String(host.dropFirst().dropLast()) : String(host), port)
    }

    /// Compares two rows by the requested order, and breaks ties by connection ID.
    static func isBefore(
        _ one: ConnectionReport,
        _ other: ConnectionReport,
        by order: MonitoringQuery.Order
    ) -> Bool {
        func descending<Key: Comparable>(_ key: (ConnectionReport) -> Key) -> Bool {
            let (first, second) = (key(one), key(other))
            return first == second ? one.id.rawValue < other.id.rawValue : first > second
        }
        switch order {
        case .cid: return one.id.rawValue < other.id.rawValue
        case .start: return (one.start, one.id.rawValue) < (other.start, other.id.rawValue)
        case .subs: return descending(\.subscriptionCount)
        case .pending: return descending(\.pendingBytes)
        case .last: return descending(\.lastActivity)
        case .idle: return descending(\.idle)
        case .uptime: return descending(\.uptime)
        case .rtt: return descending { $0.roundTrip?.nanoseconds ?? 0 }
        case .messagesTo: return descending(\.messagesOut)
        case .messagesFrom: return descending(\.messagesIn)
        case .bytesTo: return descending(\.bytesOut)
        case .bytesFrom: return descending(\.bytesIn)
        case .stop: return descending { $0.end?.at ?? $0.start }
        case .reason:
            let (first, second) = (one.end?.reason.rawValue ?? "", other.end?.reason.rawValue ?? "")
            return first == second ? one.id.rawValue < other.id.rawValue : first < second
        }
    }
}

extension ConnectionReport {
    /// The most bytes of a text that a client has chosen.
    private static let textBytesMax = 256

    init(_ session: Session, _ client: RouterInspector.Client, at time: ShardTime) {
        func cut(_ text: String) -> String {
            guard text.utf8.count > Self.textBytesMax else { return text }
            return String(decoding: text.utf8.prefix(Self.textBytesMax), as: UTF8.self) + "..."
        }
        self.init(
            id: session.connection,
            address: session.address,
            kind: session.port.clientType ?? (client.isRouted ? "nats" : "lines"),
            start: time.wall(at: client.since),
            lastActivity: time.wall(at: client.lastActivity),
            uptime: time.now.since(client.since),
            idle: time.now.since(client.lastActivity),
            roundTrip: client.roundTrip,
            pendingBytes: client.pendingBytes,
            messagesIn: client.messages.received,
            messagesOut: client.messages.sent,
            bytesIn: client.bytes.received,
            bytesOut: client.bytes.sent,
            subscriptionCount: client.subscriptionCount,
            name: session.port.isMQTT ? "" : cut(client.name),
            language: cut(client.language),
            version: cut(client.version),
            isSlow: client.isSlow,
            user: session.identity?.user?.name,
            tlsVersion: session.identity?.tlsVersion
        )
        if session.port.isMQTT, !client.name.isEmpty { mqttClient = ByteString(client.name) }
    }
}
