package import WiberBase
import WiberShardContext
import WiberSubject

/// The settings from nats-server's flags and configuration file.
package struct NATSServerOptions: Equatable, Sendable {
    /// The port that stands for any free port.
    package static let anyPort = -1

    package var host = "0.0.0.0"
    /// The client port, or ``anyPort``.
    package var port = 4_222
    /// The address of the HTTP port; `nil` for ``host``.
    package var httpHost: String?
    /// The HTTP port, ``anyPort``, or `nil` for none.
    package var httpPort: Int?
    /// Whether the HTTP port serves the whole API without users, which nats-server has no key for.
    var opensHTTPAPI = false
    /// Whether a part of the monitoring pages needs no login, which nats-server has no key for.
    var hasPublicMonitoring = true
    /// The highest feature level to use, which nats-server has no key for.
    var levelMax: FeatureLevel?
    /// The YAML file with the `remotes`, which nats-server has no key for.
    var remotesFile: String?
    /// The YAML file with the `archive`, which nats-server has no key for.
    var archiveFile: String?
    package var serverName: String?
    package var hasJetStream = false
    var domain = ""
    /// The key of `unique_tag`, without its colon.
    var uniqueTag: String?
    package var storeDirectory: String?
    var diskQuota: UInt64?
    /// The value of `client_advertise`, whose port may be missing.
    private var advertised: String?
    /// The placement tags, sorted.
    package private(set) var tags: [String] = []
    package var process = ProcessOptions()
    var limits = ClientLimits()
    var lameDuck = LameDuckConfiguration()
    var tls = TLSOptions()
    package var cluster = ClusterOptions()
    var authorization = AuthorizationOptions()
    var mappings: [SubjectMapping] = []
    var webSocket = WebSocketOptions()
    var mqtt = MQTTOptions()
    var leaves = LeafOptions()
    /// Knows the keys and flags that have no effect.
    var screen = OptionScreen()
    /// One sentence for each value that Wiber had to change.
    private(set) var adjustments: [String] = []

    /// Applies one top-level key that ``OptionBlock/server`` honors, by its usual name.
    ///
    /// - Returns: `false` if Wiber does not support the key.
    mutating func set(_ key: String, to value: SettingValue) throws(OptionError) -> Bool {
        switch key {
        case "port": setPort(try value.port())
        case "host": host = try value.host() ?? Self().host
        case "listen":
            let address = try value.address()
            host = address.host ?? host
            setPort(address.port)
        case "http_port", "https_port": try setHTTPPort(try value.port(), key: key)
        case "http", "https":
            let address = try value.address()
            httpHost = address.host
            try setHTTPPort(address.port, key: key)
        case "client_advertise":
            advertised = try value.optionalString()
            guard advertised == nil || advertisedAddress(port: Self().port) != nil else {
                throw OptionError("expected HOST or HOST:PORT")
            }
        case "http_api": opensHTTPAPI = try value.flag()
        case "public_monitoring": hasPublicMonitoring = try value.flag()
        case "feature_level_max":
            let lowest = Int(LevelRange.supported.min.rawValue)
            levelMax = FeatureLevel(
                rawValue: UInt16(try value.integer(in: lowest...Int(UInt16.max)))
            )
        case "remotes_file": remotesFile = try value.optionalString()
        case "archive_file": archiveFile = try value.optionalString()
        case "server_name": serverName = try value.optionalString()
        case "server_tags": for item in value.items { addTag(try item.string().lowercased()) }
        case "jetstream":
            guard case .map = value else { return try setJetStream("enabled", to: value) }
            hasJetStream = true
            try value.read { try setJetStream($0, to: $1) }
        case "tls":
            tls.isEnabled = true
            try value.read { try tls.set($0, to: $1) }
        case "cluster": try value.read { try cluster.set($0, to: $1) }
        case "allow_non_tls": tls.allowsPlainClients = try value.flag()
        case "authorization":
            authorization.hasBlock = true
            try value.read { try authorization.set($0, to: $1) }
        case "no_auth_user": authorization.anonymousUser = try value.optionalString()
        case "accounts": try authorization.accounts.read(value)
        case "system_account":
            authorization.accounts.system = value.isEmpty ? .system : try value.accountName()
        case "mappings": mappings = try value.mappings()
        case "websocket": try value.read { try webSocket.set($0, to: $1) }
        case "mqtt": try value.read { try mqtt.set($0, to: $1) }
        case "leafnodes": try value.read { try leaves.set($0, to: $1) }
        case "store_dir": storeDirectory = try value.optionalString()
        case "lame_duck_duration": lameDuck.duration = try value.duration(or: lameDuck.duration)
        case "lame_duck_grace_period": lameDuck.grace = try value.duration(or: lameDuck.grace)
        case _:
            if try process.set(key, to: value) { return true }
            if try authorization.operatorMode.set(key, to: value) { return true }
            return try setLimit(key, to: value)
        }
        return true
    }

    /// The address of the MQTT port, whose number may be ``anyPort``; `nil` for none.
    package var mqttAddress: HostPort? { mqtt.address }

    /// The same for a port of its own for MQTT with TLS.
    package var mqttTLSAddress: HostPort? { mqtt.tlsAddress }

    /// The address of the port for leaf nodes, whose number may be ``anyPort``; `nil` for none.
    package var leafAddress: HostPort? { leaves.address }

    /// The address that clients are given, if it differs from the one that the server binds.
    package func advertisedAddress(port: Int) -> HostPort? {
        advertised.flatMap { HostPort($0, defaultPort: port) }
    }

    /// Applies the key that a flag stands for, which may belong to a block.
    mutating func override(_ key: String, with value: SettingValue) throws(OptionError) {
        switch key {
        case "tls": tls.isEnabled = try value.flag()
        case "cert_file", "key_file", "ca_file", "verify": _ = try tls.set(key, to: value)
        case "user", "password", "token": _ = try authorization.set(key, to: value)
        case _ where key.hasPrefix("cluster."):
            let name = String(key.dropFirst("cluster.".count))
            if let option = OptionBlock.cluster[name], case .ignored = option.treatment {
                return screen.note(key, option)
            }
            try cluster.override(name, with: value)
        case _:
            if let option = OptionBlock.server[key], case .ignored = option.treatment {
                return screen.note(key, option)
            }
            _ = try set(key, to: value)
        }
    }

    /// Applies one key of the `jetstream` block, like ``set(_:to:)``.
    mutating func setJetStream(_ key: String, to value: SettingValue) throws(OptionError) -> Bool {
        switch key {
        case "enabled": hasJetStream = try value.flag()
        case "store_dir": storeDirectory = try value.optionalString()
        case "domain":
            domain = try value.string()
            if !domain.isEmpty, let rule = JetStreamSettings.rule(brokenByDomain: domain) {
                throw OptionError(rule)
            }
        case "unique_tag":
            let prefix = try value.optionalString()?.lowercased()
            uniqueTag = prefix.map { $0.hasSuffix(":") ? String($0.dropLast()) : $0 }
        case "max_file_store":
            let range = Int(ClusterConfiguration.diskQuotaMin)...Int.max
            // Zero permits no file streams on nats-server, so it must not mean "unlimited".
            let size = value == .text("0") ? .text("1") : value
            diskQuota = try limit(key, size, in: range).map { UInt64($0) }
        case _: return false
        }
        return true
    }

    /// A hash of each setting that a reload cannot change, comparable within one process.
    var startupSettings: [String: Int] {
        [
            "listen": "\(host):\(port)", "http": "\(httpHost ?? ""):\(httpPort ?? 0)",
            "http_api": "\(opensHTTPAPI)", "websocket": webSocket.startupText,
            "public_monitoring": "\(hasPublicMonitoring)",
            "feature_level_max": "\(levelMax?.rawValue ?? 0)",
            "server_name": serverName ?? "", "server_tags": "\(tags)",
            "client_advertise": advertised ?? "",
            "jetstream": "\(hasJetStream) \(domain) \(uniqueTag ?? "")",
            "store_dir": storeDirectory ?? "", "log and process files": process.startupText,
            "lame_duck_duration": "\(lameDuck.duration.nanoseconds)",
            "lame_duck_grace_period": "\(lameDuck.grace.nanoseconds)", "tls": "\(tls)",
        ].mapValues { (text: String) in text.hashValue }
    }

    private mutating func setLimit(
        _ key: String,
        to value: SettingValue
    ) throws(OptionError) -> Bool {
        let standard = ClientLimits()
        switch key {
        case "max_payload":
            let range = 1...ClientLimits.payloadBytesMax
            limits.payloadBytes = try limit(key, value, in: range) ?? standard.payloadBytes
        case "max_connections":
            // With zero or less, nats-server admits no client.
            _ = try value.integer(in: 1...Int.max)
            let range = 1...ClientLimits.connectionsMax
            limits.connections = try limit(key, value, in: range) ?? standard.connections
        case "max_pending":
            let range = (1 << 10)...Int.max
            limits.pendingBytes = try limit(key, value, in: range) ?? standard.pendingBytes
        case "max_subscriptions":
            let most = standard.natsSubscriptionsPerConnection
            limits.natsSubscriptionsPerConnection = try limit(key, value, in: 1...most) ?? most
        case "ping_interval": limits.pingInterval = try value.duration(or: standard.pingInterval)
        case "ping_max": limits.pingsMax = try limit(key, value, in: 1...1_000) ?? standard.pingsMax
        case "write_deadline": limits.slowReader = try value.duration(or: standard.slowReader)
        case _: return false
        }
        return true
    }

    /// Reads a limit, and records if Wiber uses the nearest value in `range` instead.
    private mutating func limit(
        _ key: String,
        _ value: SettingValue,
        in range: ClosedRange<Int>
    ) throws(OptionError) -> Int? {
        let nearest = try value.limit(in: range)
        if let nearest, try nearest != value.limit(in: 1...Int.max) {
            adjustments.append(
                "`\(key)` is set to \(nearest), the nearest value that Wiber allows."
            )
        }
        return nearest
    }

    private mutating func addTag(_ tag: String) {
        guard !tag.isEmpty, !tags.contains(tag) else { return }
        guard let refusal = NodeTag.refusal(of: tags + [tag]) else {
            tags = (tags + [tag]).sorted()
            return
        }
        let note = "One of the `server_tags` is left out. \(refusal)"
        if adjustments.last != note { adjustments.append(note) }
    }

    private mutating func setPort(_ number: Int) { port = number == 0 ? Self().port : number }

    private mutating func setHTTPPort(_ number: Int, key: String) throws(OptionError) {
        let isSecure = key.hasPrefix("https")
        guard httpPort == nil || tls.coversHTTP == isSecure else {
            if number == 0 { return }
            throw OptionError("use an HTTP port or an HTTPS port, not both")
        }
        httpPort = number == 0 ? nil : number
        tls.coversHTTP = isSecure && number != 0
    }
}
