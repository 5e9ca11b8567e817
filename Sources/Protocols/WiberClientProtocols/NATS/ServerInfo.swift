public import WiberAuth
public import WiberBase
import WiberJSON

/// The INFO line that a node sends first on every client connection, in either protocol.
public struct ServerInfo: Sendable {
    /// The nats-server version that Wiber reports, from which clients decide which features to use.
    public static let protocolVersion = "2.14.0"

    /// The ID of the node's data directory.
    public var serverID = ""
    /// The node's name.
    public var serverName = ""
    /// Wiber's own version.
    public var version = ""
    /// The cluster's name.
    public var cluster = ""
    /// The ID of this connection.
    public var clientID: UInt64 = 0
    /// The client's address, with or without its port.
    public var clientAddress = ""
    /// The host at which clients reach this node.
    public var host = ""
    /// The port at which clients reach this node.
    public var port = 0
    /// The HTTP port, for the console and metrics.
    public var httpPort = 0
    /// The advertised address of the HTTP port, if there is one.
    public var httpAdvertise: HostPort?
    /// The client port that the node binds, whereas ``port`` may be an advertised one.
    public var listenPort = 0
    /// The `host:port` of every node; empty for a single node.
    public var urls: [String] = []
    /// The longest message that the node accepts, in bytes.
    public var payloadMax = LineLimits.payloadLengthMax
    /// Whether the node is in lame duck mode, so that clients should move to another node.
    public var isLameDuck = false
    /// Whether the node has lost contact with the majority of its cluster.
    public var isCutOff = false
    /// Whether a publish to a topic name creates the topic if it is missing.
    public var autoCreatesTopics = true
    /// Whether the node serves the JetStream API.
    public var hasJetStream = false
    /// The level of the JetStream API.
    public var apiLevel: UInt64 = 0
    /// The JetStream domain; empty for none.
    public var domain = ""
    /// Whether clients must authenticate.
    public var requiresAuthentication = false
    /// Whether the client has logged in to the system account.
    public var isSystemAccount = false
    /// The text that an NKey signs.
    public var nonce: String?
    /// The ports that use TLS.
    public var tls = TLSSettings()

    /// Creates an INFO with default values.
    public init() {}

    /// Writes `INFO {…}`.
    public func write(into bytes: inout [UInt8]) {
        var json = JSONWriter()
        json.object { json in
            json.field("server_id", serverID)
            json.field("server_name", serverName)
            json.field("version", Self.protocolVersion)
            json.field("wiber_version", version)
            json.field("git_commit", "wiber-\(version)")
            // nats-server names its Go toolchain here, and some clients require the field.
            json.field("go", "swift6")
            json.field("proto", UInt64(1))
            json.field("host", host)
            json.field("port", UInt64(clamping: port))
            json.field("http_port", UInt64(clamping: httpPort))
            if let httpAdvertise {
                json.field("http_advertise", httpAdvertise.description)
                json.field("listen_port", UInt64(clamping: listenPort))
            }
            json.field("headers", true)
            if requiresAuthentication { json.field("auth_required", true) }
            if let nonce { json.field("nonce", nonce) }
            if let port = tls.clients {
                if tls.allowsPlainClients {
                    json.field("tls_available", true)
                } else {
                    json.field("tls_required", true)
                }
                if port.requiresCertificate { json.field("tls_verify", true) }
            }
            if tls.http != nil { json.field("https", true) }
            json.field("max_payload", UInt64(clamping: payloadMax))
            if hasJetStream { json.field("jetstream", true) }
            if hasJetStream, !domain.isEmpty { json.field("domain", domain) }
            json.field("api_lvl", apiLevel)
            json.field("auto_create_topics", autoCreatesTopics)
            json.field("client_id", clientID)
            json.field("client_ip", Self.withoutPort(clientAddress))
            json.field("cluster", cluster)
            if !urls.isEmpty { json.array("connect_urls", urls) { $0.string($1) } }
            if isSystemAccount { json.field("acc_is_sys", true) }
            if isCutOff { json.field("wiber_cut_off", true) }
            if isLameDuck { json.field("ldm", true) }
        }
        bytes.appendLiteral("INFO ")
        bytes += json.bytes
        bytes.appendLiteral(" \r\n")
    }

    /// Removes the port from an address such as `127.0.0.1:4222` or `[::1]:4222`.
    private static func withoutPort(_ address: String) -> String {
        guard let colon = address.lastIndex(of: ":"),
            address[colon...].dropFirst().allSatisfy(\.isNumber)
        else { return address }
        let host = address[..<colon]
        if host.hasPrefix("["), host.hasSuffix("]") { return String(host.dropFirst().dropLast()) }
        return host.contains(":") ? address : String(host)
    }
}
