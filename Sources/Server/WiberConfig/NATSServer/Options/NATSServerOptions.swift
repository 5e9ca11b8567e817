import WiberBase
import WiberShardContext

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
    package var serverName: String?
    package var hasJetStream = false
    var domain = ""
    package var storeDirectory: String?
    var diskQuota: UInt64?
    package var logFile: String?
    package var isDebug = false
    package var isTrace = false
    var limits = ClientLimits()
    var lameDuck = LameDuckConfiguration()
    var tls = TLSOptions()
    var authorization = AuthorizationOptions()

    /// Applies one top-level key, in lower case.
    ///
    /// - Returns: `false` if Wiber does not support the key.
    mutating func set(_ key: String, to value: SettingValue) throws(OptionError) -> Bool {
        switch key {
        case "port": setPort(try value.port())
        case "net", "host": host = try value.host() ?? Self().host
        case "listen":
            let address = try value.address()
            host = address.host ?? host
            setPort(address.port)
        case "http_port", "monitor_port", "https_port": try setHTTPPort(try value.port(), key: key)
        case "http", "https":
            let address = try value.address()
            httpHost = address.host
            try setHTTPPort(address.port, key: key)
        case "http_api": opensHTTPAPI = try value.flag()
        case "server_name": serverName = try Self.nonEmpty(value)
        case "jetstream":
            guard case .map = value else { return try setJetStream("enabled", to: value) }
            hasJetStream = true
            try value.read { try setJetStream($0, to: $1) }
        case "tls":
            tls.isEnabled = true
            try value.read { try tls.set($0, to: $1) }
        case "allow_non_tls": tls.allowsPlainClients = try value.flag()
        case "authorization":
            authorization.hasBlock = true
            try value.read { try authorization.set($0, to: $1) }
        case "no_auth_user": authorization.anonymousUser = try value.nonEmptyString()
        case "store_dir", "storedir": storeDirectory = try Self.nonEmpty(value)
        case "log_file", "logfile": logFile = try Self.nonEmpty(value)
        case "debug": isDebug = try value.flag()
        case "trace": isTrace = try value.flag()
        case "lame_duck_duration": lameDuck.duration = try value.duration()
        case "lame_duck_grace_period": lameDuck.grace = try value.duration()
        case _: return try setLimit(key, to: value)
        }
        return true
    }

    /// Applies the key that a flag stands for, which may belong to a block.
    mutating func override(_ key: String, with value: SettingValue) throws(OptionError) {
        switch key {
        case "tls": tls.isEnabled = try value.flag()
        case "cert_file", "key_file", "ca_file", "verify": _ = try tls.set(key, to: value)
        case "user", "password", "token": _ = try authorization.set(key, to: value)
        case _: _ = try set(key, to: value)
        }
    }

    /// Applies one key of the `jetstream` block, like ``set(_:to:)``.
    mutating func setJetStream(_ key: String, to value: SettingValue) throws(OptionError) -> Bool {
        switch key {
        case "enabled", "enable": hasJetStream = try value.flag()
        case "store_dir", "storedir", "store": storeDirectory = try Self.nonEmpty(value)
        case "domain":
            domain = try value.string()
            if let rule = JetStreamSettings.rule(brokenByDomain: domain) { throw OptionError(rule) }
        case "max_file_store", "max_file":
            let range = Int(ClusterConfiguration.diskQuotaMin)...Int.max
            diskQuota = value == .text("-1") ? nil : UInt64(try value.integer(in: range))
        case _: return false
        }
        return true
    }

    /// A hash of each setting that a reload cannot change, comparable within one process.
    var startupSettings: [String: Int] {
        [
            "listen": "\(host):\(port)", "http": "\(httpHost ?? ""):\(httpPort ?? 0)",
            "http_api": "\(opensHTTPAPI)",
            "server_name": serverName ?? "", "log_file": logFile ?? "",
            "jetstream": "\(hasJetStream) \(domain) \(diskQuota ?? 0)",
            "store_dir": storeDirectory ?? "", "debug": "\(isDebug || isTrace)",
            "lame_duck_duration": "\(lameDuck.duration.nanoseconds)",
            "lame_duck_grace_period": "\(lameDuck.grace.nanoseconds)", "tls": "\(tls)",
        ].mapValues { (text: String) in text.hashValue }
    }

    private mutating func setLimit(
        _ key: String,
        to value: SettingValue
    ) throws(OptionError) -> Bool {
        switch key {
        case "max_payload":
            limits.payloadBytes = try value.integer(in: 1...ClientLimits.payloadBytesMax)
        case "max_connections", "max_conn":
            limits.connections = try value.integer(in: 1...ClientLimits.connectionsMax)
        case "max_pending": limits.pendingBytes = try value.integer(in: (1 << 10)...Int.max)
        case "ping_interval": limits.pingInterval = try value.duration()
        case "ping_max": limits.pingsMax = try value.integer(in: 1...1_000)
        case _: return false
        }
        return true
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

    private static func nonEmpty(_ value: SettingValue) throws(OptionError) -> String? {
        let text = try value.string()
        return text.isEmpty ? nil : text
    }
}
