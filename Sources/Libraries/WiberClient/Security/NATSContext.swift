#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif

/// The connection settings that `nats context add` has saved.
///
/// The `nats` command keeps them in `$XDG_CONFIG_HOME/nats/context`, by default under `~/.config`.
public struct NATSContext: Sendable {
    /// Ignoring one of these would connect as another user, or over another path.
    private static let unsupportedKeys = [
        "nsc", "user_jwt", "socks_proxy", "windows_cert_store", "jetstream_api_prefix",
    ]

    /// The comma-separated server addresses, without credentials.
    public let servers: String
    /// Default options with the context's credentials, TLS settings and inbox prefix.
    public private(set) var options = WiberClient.Options()
    /// The JetStream domain, for ``JetStream/domain``.
    public let jetStreamDomain: String?

    /// Reads a context by its name, or by a path that contains a slash.
    ///
    /// - Throws: ``WiberError/Code/invalidArgument`` if the context is missing or invalid, and
    ///   ``WiberError/Code/unsupported`` if it needs `nsc` or a proxy.
    public init(named name: String) throws {
        try self.init(named: name, environment: ProcessInfo.processInfo.environment)
    }

    /// Reads the context that `nats context select` has chosen; `nil` if there is none.
    ///
    /// - Throws: The errors of ``init(named:)``.
    public static func selected() throws -> NATSContext? {
        try selectedName(environment: ProcessInfo.processInfo.environment)
            .map { try NATSContext(named: $0) }
    }

    /// The name of the selected context.
    package static func selectedName(environment: [String: String]) -> String? {
        let path = directory(environment) + "/context.txt"
        let text = try? String(contentsOfFile: path, encoding: .utf8)
        return text?.split(whereSeparator: \.isNewline).first.map(String.init)
    }

    /// Reads a context from the directory that `environment` names.
    package init(named name: String, environment: [String: String]) throws {
        let file = name.contains("/") ? name : "\(Self.directory(environment))/context/\(name).json"
        guard let json = FileManager.default.contents(atPath: file).flatMap({ JSON(object: $0) })
        else {
            throw WiberError(
                .invalidArgument,
                "Cannot read the context '\(name)': \(file) is missing or is not JSON. List the"
                    + " contexts with `nats context ls`."
            )
        }
        let texts = json.fields.compactMapValues(\.text).filter { !$0.value.isEmpty }
        if let key = Self.unsupportedKeys.first(where: { texts[$0] != nil }) {
            throw WiberError(
                .unsupported,
                "The context '\(name)' sets '\(key)', which Wiber does not support. Choose another"
                    + " context, or name a server."
            )
        }
        func path(_ key: String) -> String? {
            texts[key].map {
                $0.hasPrefix("~/") ? "\(environment["HOME"] ?? "")\($0.dropFirst())" : $0
            }
        }
        let list = try ServerList(texts["url"] ?? "127.0.0.1")
        servers = list.description
        jetStreamDomain = texts["jetstream_domain"]
        options.inboxPrefix = texts["inbox_prefix"] ?? options.inboxPrefix
        let tls = TLSOptions(
            caFile: path("ca"),
            certificateFile: path("cert"),
            keyFile: path("key"),
            handshakeFirst: json["tls_first"] == true
        )
        if list.requiresTLS || tls != TLSOptions() { options.tls = tls }
        if let user = texts["user"], let password = texts["password"] {
            options.credentials = .user(user, password: password)
        } else if let file = path("creds") {
            options.credentials = try .file(file)
        } else if let seedFile = path("nkey") {
            options.credentials = try .nkey(seedFile: seedFile)
        } else {
            // The `nats` command treats a user without a password as a token.
            let token = texts["token"] ?? texts["user"]
            options.credentials = token.map(Credentials.token) ?? list.credentials
        }
    }

    private static func directory(_ environment: [String: String]) -> String {
        let base = environment["XDG_CONFIG_HOME"].flatMap { $0.isEmpty ? nil : $0 }
        return (base ?? "\(environment["HOME"] ?? "")/.config") + "/nats"
    }
}
