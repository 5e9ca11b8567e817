public import WiberAuth
import WiberBase
import WiberJSON

/// The facts that one side of a leaf node connection states in its INFO or CONNECT.
///
/// Both objects share most fields. The side that accepts the connection sends INFO.
public struct LeafGreeting: Equatable, Sendable {
    /// The ID of the server.
    public var serverID = ""
    /// The name of the server.
    public var serverName = ""
    /// The name that all servers of the sender's cluster give; empty for none.
    public var cluster = ""
    /// The JetStream domain; empty for none.
    public var domain = ""
    /// The sender's account; empty in the first INFO.
    public var account = ""
    /// The version of nats-server.
    public var version = ServerInfo.protocolVersion
    /// Whether the sender supports headers.
    public var hasHeaders = false
    /// Whether the sender has JetStream.
    public var hasJetStream = false
    /// The `max_payload` of the sender, in bytes; 0 in the CONNECT of nats-server, which omits it.
    public var payloadMax = 0
    /// Whether the sender is a Wiber node.
    public private(set) var isWiber = false

    // MARK: INFO

    /// The ID of the connection.
    public var clientID: UInt64 = 0
    /// The `host:port` of the leaf node port of each server in the cluster.
    public var urls: [String] = []
    /// Whether the sender has lost contact with the majority of its cluster (`wiber_cut_off`).
    public var isCutOff = false
    /// The IDs of the servers of its cluster that the sender no longer hears (`wiber_lost`).
    public var lostServers: [String] = []

    /// Whether a second INFO follows CONNECT (`info_on_connect`).
    public var announcesAnswer = false
    /// Whether this INFO is the answer to CONNECT (`connect_info`).
    public var isAnswer = false
    /// The subjects that the dialing side may receive (`import`).
    public var imports = SubjectRules()
    /// The subjects that the dialing side may send (`export`).
    public var exports = SubjectRules()

    // MARK: CONNECT

    /// The credentials.
    public var login = Login()
    /// Whether the dialing side acts as the hub (`is_hub`).
    public var isHub = false
    /// Whether the dialing side wants no interest of other leaves (`isolate`).
    public var isIsolated = false
    /// The subjects that the dialing side does not want to receive (`deny_pub`).
    public var denied: [SubjectRule] = []
    /// Whether the sender is a client or a gateway, which has chosen the wrong port.
    public private(set) var isMisdirected = false

    /// Creates a greeting without any facts.
    public init() {}

    /// Parses the JSON of INFO or CONNECT, and returns `nil` if it is invalid.
    public init?(_ json: UnsafeRawBufferPointer) {
        var reader = JSONReader(json)
        do throws(JSONError) {
            try reader.object { (name, reader) throws(JSONError) in try read(name, &reader) }
            try reader.end()
        } catch {
            return nil
        }
        // For a URL without a password, nats-server sends the token as the user too.
        if login.password == nil, login.user == login.token?.revealed { login.user = nil }
    }

    private mutating func read(_ field: String, _ reader: inout JSONReader) throws(JSONError) {
        switch field {
        case "server_id": serverID = try Self.name(&reader)
        case "server_name", "name": serverName = try Self.name(&reader)
        case "cluster": cluster = try Self.name(&reader)
        case "domain": domain = try Self.name(&reader)
        case "remote_account": account = try Self.name(&reader)
        case "version": version = try Self.name(&reader)
        case "headers": hasHeaders = try reader.flag() ?? false
        case "jetstream": hasJetStream = try reader.flag() ?? false
        case "wiber": isWiber = try reader.flag() ?? false
        case "wiber_version": isWiber = try Self.value(&reader) != nil
        case "wiber_cut_off": isCutOff = try reader.flag() ?? false
        case "wiber_lost": lostServers = try Self.texts(&reader) ?? []
        case "client_id": clientID = try reader.unsigned() ?? 0
        case "leafnode_urls": urls = try Self.texts(&reader) ?? []
        case "max_payload": payloadMax = Int(clamping: max(0, try reader.integer() ?? 0))
        case "info_on_connect": announcesAnswer = try reader.flag() ?? false
        case "connect_info": isAnswer = try reader.flag() ?? false
        case "import": imports = try Self.rules(&reader)
        case "export": exports = try Self.rules(&reader)
        case "is_hub": isHub = try reader.flag() ?? false
        case "isolate": isIsolated = try reader.flag() ?? false
        case "deny_pub": denied = try Self.texts(&reader)?.compactMap(SubjectRule.init) ?? []
        case "lang", "gateway": if try Self.value(&reader) != nil { isMisdirected = true }
        case "user": login.user = try Self.value(&reader)
        case "pass": login.password = try Self.value(&reader).map { Secret($0) }
        case "auth_token": login.token = try Self.value(&reader).map { Secret($0) }
        case "jwt": login.jwt = try Self.value(&reader).map { Secret($0) }
        case "nkey": login.nkey = try Self.value(&reader)?.text
        case "sig": login.signature = try Self.value(&reader)?.text
        default: try reader.skip()
        }
    }

    private static func value(_ reader: inout JSONReader) throws(JSONError) -> ByteString? {
        try reader.byteString().flatMap { $0.isEmpty ? nil : $0 }
    }

    /// Reads a text that is safe to keep and to log.
    private static func name(_ reader: inout JSONReader) throws(JSONError) -> String {
        let text = try reader.text() ?? ""
        guard text.utf8.count <= LeafLimits.nameMax, text.utf8.allSatisfy({ $0 >= 0x20 }) else {
            throw reader.error("a name of at most \(LeafLimits.nameMax) printable bytes")
        }
        return text
    }

    private static func texts(_ reader: inout JSONReader) throws(JSONError) -> [String]? {
        guard !reader.takeNull() else { return nil }
        var texts: [String] = []
        try reader.array { reader throws(JSONError) in texts.append(try reader.text() ?? "") }
        return texts
    }

    private static func rules(_ reader: inout JSONReader) throws(JSONError) -> SubjectRules {
        var rules = SubjectRules()
        guard !reader.takeNull() else { return rules }
        try reader.object { (name, reader) throws(JSONError) in
            switch name {
            case "allow": rules.allow = try texts(&reader)?.compactMap(SubjectRule.init)
            case "deny": rules.deny = try texts(&reader)?.compactMap(SubjectRule.init) ?? []
            default: try reader.skip()
            }
        }
        return rules
    }

    // MARK: Writing

    /// Writes `INFO {…}`; `extra` has the fields that a leaf node port shares with a client port.
    public func writeInfo(with extra: ServerInfo, into bytes: inout [UInt8]) {
        write("INFO ", into: &bytes) { json in
            json.field("server_name", serverName)
            json.field("wiber_version", extra.version)
            // With a higher level, nats-server would expect this node to continue its traces.
            json.field("proto", UInt64(1))
            json.field("host", extra.host)
            json.field("port", UInt64(clamping: extra.port))
            if extra.requiresAuthentication { json.field("auth_required", true) }
            if let nonce = extra.nonce { json.field("nonce", nonce) }
            if let port = extra.tls.leaf {
                json.field("tls_required", true)
                if port.requiresCertificate { json.field("tls_verify", true) }
            }
            json.field("api_lvl", extra.apiLevel)

            json.field("client_id", clientID)
            json.array("leafnode_urls", urls) { $0.string($1) }
            if isCutOff { json.field("wiber_cut_off", true) }
            if !lostServers.isEmpty { json.array("wiber_lost", lostServers) { $0.string($1) } }
            json.field("info_on_connect", announcesAnswer)
            guard isAnswer else { return }
            json.field("connect_info", true)
            if extra.isSystemAccount { json.field("acc_is_sys", true) }
            Self.write(imports, as: "import", into: &json)
            Self.write(exports, as: "export", into: &json)
        }
    }

    /// Writes `CONNECT {…}`.
    public func writeConnect(into bytes: inout [UInt8]) {
        write("CONNECT ", into: &bytes) { json in
            json.field("name", serverName)
            json.field("protocol", UInt64(1))
            json.field("wiber", true)
            if isHub { json.field("is_hub", true) }
            if !denied.isEmpty { json.array("deny_pub", denied) { $0.string($1.description) } }
            let credentials: [(String, String?)] = [
                ("user", login.user?.text), ("pass", login.password?.revealed.text),
                ("auth_token", login.token?.revealed.text), ("jwt", login.jwt?.revealed.text),
                ("nkey", login.nkey), ("sig", login.signature),
            ]
            for case (let name, let value?) in credentials { json.field(name, value) }
        }
    }

    private func write(
        _ verb: StaticString,
        into bytes: inout [UInt8],
        _ body: (inout JSONWriter) -> Void
    ) {
        var json = JSONWriter()
        json.object { json in
            json.field("server_id", serverID)
            json.field("version", version)
            json.field("headers", hasHeaders)
            json.field("max_payload", UInt64(clamping: payloadMax))
            if hasJetStream { json.field("jetstream", true) }
            for (name, text) in [
                ("cluster", cluster), ("domain", domain), ("remote_account", account),
            ]
            where !text.isEmpty { json.field(name, text) }
            body(&json)
        }
        bytes.appendLiteral(verb)
        bytes += json.bytes
        bytes.appendLiteral("\r\n")
    }

    private static func write(_ rules: SubjectRules, as name: String, into json: inout JSONWriter) {
        guard rules != SubjectRules() else { return }
        json.object(name) { json in
            if let allow = rules.allow { json.array("allow", allow) { $0.string($1.description) } }
            if !rules.deny.isEmpty { json.array("deny", rules.deny) { $0.string($1.description) } }
        }
    }
}
