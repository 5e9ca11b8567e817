import WiberAuth
import WiberBase

/// The TLS settings of one port, from a `tls` block or from the flags that override it.
struct TLSOptions: Equatable, Sendable {
    /// The value of `--tls`, or `true` for a block; `nil` if the other flags decide.
    var isEnabled: Bool?
    /// Whether the HTTP port uses TLS.
    var coversHTTP = false
    /// Whether the client port also accepts plain text.
    var allowsPlainClients = false
    /// Whether a client's certificate selects its user.
    private(set) var mapsUsers = false
    /// The files and the checks of the port; a missing path is empty.
    var port = TLSSettings.Port(certificateFile: "", keyFile: "")
    /// The time limit and the order of the handshake.
    private(set) var timing = TLSSettings()

    /// Applies one key, and returns `false` if Wiber does not support it.
    mutating func set(_ key: String, to value: some ConfigurationValue) throws(OptionError) -> Bool
    {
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
            port.requiresVersion13 = try value.string() == "1.3"
        case "certs":
            let count = try value.list(of: "certificate") { item in
                try item.read(.certificate) { key, value in
                    try Section.certificate.keys.contains(key) && set(key, to: value)
                }
            }.count
            guard count == 1 else {
                throw OptionError("expected one certificate, which may have several names")
            }
        case "allow_non_tls": allowsPlainClients = try value.flag()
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

    /// The keys of the files that the port needs and lacks.
    var missingKeys: [String] {
        let needsAuthority = port.requiresCertificate || mapsUsers
        return (needsAuthority && port.authorityFile == nil ? ["ca_file"] : [])
            + (port.certificateFile.isEmpty ? ["cert_file"] : [])
            + (port.keyFile.isEmpty ? ["key_file"] : [])
    }

    /// Checks that the options are complete by the rules of nats-server, without opening the files.
    func settings() throws(OptionError) -> TLSSettings {
        guard isEnabled ?? (port != Self().port) else {
            guard coversHTTP else { return TLSSettings() }
            throw OptionError("The HTTPS port needs TLS. Add a `tls` block, or use an HTTP port.")
        }
        guard missingKeys.allSatisfy({ $0 == "ca_file" }) else {
            throw OptionError("TLS needs `cert_file` and `key_file`, or --tlscert and --tlskey.")
        }
        var port = port
        port.requiresCertificate = port.requiresCertificate || mapsUsers
        guard missingKeys.isEmpty else {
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
