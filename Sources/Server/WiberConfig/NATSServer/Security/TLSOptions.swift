import WiberAuth
import WiberBase

/// The `tls` block and the flags that override it, which share all checks and defaults.
struct TLSOptions: Equatable, Sendable {
    /// The value of `--tls`, or `true` for a block; `nil` if the other flags decide.
    var isEnabled: Bool?
    /// Whether the HTTP port uses TLS.
    var coversHTTP = false
    /// Whether the client port also accepts plain text.
    var allowsPlainClients = false
    /// Whether a client's certificate selects its user.
    private(set) var mapsUsers = false
    private var port = TLSSettings.Port(certificateFile: "", keyFile: "")
    private var timing = TLSSettings()

    /// Applies one key, and returns `false` if Wiber does not support it.
    mutating func set(_ key: String, to value: SettingValue) throws(OptionError) -> Bool {
        switch key {
        case "cert_file": port.certificateFile = try value.nonEmptyString()
        case "key_file": port.keyFile = try value.nonEmptyString()
        case "ca_file": port.authorityFile = try value.optionalString()
        case "verify": port.requiresCertificate = try value.flag()
        case "verify_and_map": mapsUsers = try value.flag()
        case "timeout": timing.timeout = try value.duration(or: timing.timeout)
        case "min_version":
            guard ["1.2", "1.3"].contains(try value.string()) else {
                throw OptionError("expected \"1.2\" or \"1.3\"")
            }
            port.requiresVersion13 = value == .text("1.3")
        case "certs":
            guard value.items.count == 1 else {
                throw OptionError("expected one certificate, which may have several names")
            }
            try value.items[0].read {
                guard ["cert_file", "key_file"].contains($0) else { return false }
                return try set($0, to: $1)
            }
        case "handshake_first":
            guard let handshake = TLSSettings.Handshake(try value.string()) else {
                throw OptionError(TLSSettings.Handshake.syntax)
            }
            timing.handshake = handshake
        case _: return false
        }
        return true
    }

    /// Returns the settings of a further port, and lengthens the common time limit to its own.
    func further(in settings: inout TLSSettings) throws(OptionError) -> TLSSettings.Port? {
        if timing.timeout != TLSSettings().timeout {
            settings.timeout = max(settings.timeout, timing.timeout)
        }
        return try self.settings().clients
    }

    /// Checks that the options are complete, without opening the files.
    func settings() throws(OptionError) -> TLSSettings {
        guard isEnabled ?? (port != Self().port) else {
            guard coversHTTP else { return TLSSettings() }
            throw OptionError("The HTTPS port needs TLS. Add a `tls` block, or use an HTTP port.")
        }
        guard !port.certificateFile.isEmpty, !port.keyFile.isEmpty else {
            throw OptionError("TLS needs `cert_file` and `key_file`, or --tlscert and --tlskey.")
        }
        var port = port
        port.requiresCertificate = port.requiresCertificate || mapsUsers
        guard !port.requiresCertificate || port.authorityFile != nil else {
            throw OptionError("Verifying client certificates needs `ca_file` or --tlscacert.")
        }
        // Like nats-server, ask for a certificate only if it is required.
        if !port.requiresCertificate { port.authorityFile = nil }
        var settings = timing
        settings.allowsPlainClients = allowsPlainClients
        settings.clients = port
        settings.http = coversHTTP ? port : nil
        settings.http?.requiresCertificate = false
        return settings
    }
}
