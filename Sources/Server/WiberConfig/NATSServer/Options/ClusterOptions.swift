import Foundation
import WiberAuth
package import WiberBase
package import WiberShardContext

/// The `cluster` block, and the flags that override it.
package struct ClusterOptions: Equatable, Sendable {
    /// The port of a route URL that has none.
    private static let usualPort = 6_222
    private static let routesMax = 64

    package private(set) var host = "0.0.0.0"
    /// The port for other servers, ``NATSServerOptions/anyPort``, or `nil` for a single server.
    package private(set) var port: Int?
    private var name: String?
    /// The value of `advertise`, whose port may be missing.
    private var advertised: String?
    private var advertisesNodes = true
    private var routes: [RouteSettings.Route] = []
    private var hasRoutesFlag = false
    private var user: String?
    private var password: Secret?
    private var tls: TLSOptions?
    private var checksHosts = true

    /// Applies one key that ``OptionBlock/cluster`` honors.
    mutating func set(_ key: String, to value: SettingValue) throws(OptionError) -> Bool {
        switch key {
        case "name":
            name = try value.optionalString()
            guard name?.contains(" ") != true else { throw OptionError("expected no spaces") }
        case "listen":
            let address = try value.address()
            (host, port) = (address.host ?? host, address.port == 0 ? nil : address.port)
        case "port": port = try value.port() == 0 ? nil : value.port()
        case "host": host = try value.host() ?? Self().host
        case "routes": try setRoutes(value.items)
        case "advertise":
            advertised = try value.optionalString()
            guard advertised.map({ HostPort($0, defaultPort: Self.usualPort) != nil }) ?? true
            else {
                throw OptionError("expected HOST or HOST:PORT")
            }
        case "no_advertise": advertisesNodes = try !value.flag()
        case "authorization": try value.read { try setAuthorization($0, to: $1) }
        case "tls": try setTLS(value)
        case _: return false
        }
        return true
    }

    /// Applies the key that a flag stands for.
    mutating func override(_ key: String, with value: SettingValue) throws(OptionError) {
        guard key == "listen" else {
            if key == "routes" { hasRoutesFlag = !value.isEmpty }
            _ = try set(key, to: value)
            return
        }
        // Like nats-server, the flag also replaces the file's credentials.
        (host, port, user, password) = (Self().host, nil, nil, nil)
        guard let url = try value.optionalString() else { return }
        let (address, credentials) = try Self.split(url)
        _ = try set(key, to: .text(address))
        (user, password) = (credentials?.user, credentials?.password)
    }

    private mutating func setAuthorization(
        _ key: String,
        to value: SettingValue
    ) throws(OptionError) -> Bool {
        switch key {
        case "user": user = try value.optionalString()
        case "password": password = try value.optionalString().map { Secret($0) }
        case _: return false
        }
        return true
    }

    private mutating func setTLS(_ block: SettingValue) throws(OptionError) {
        var options = TLSOptions()
        options.isEnabled = true
        try block.read { key, value in
            guard key == "insecure" else { return try options.set(key, to: value) }
            checksHosts = try !value.flag()
            return true
        }
        // As on nats-server, both sides always present a certificate.
        options.port.requiresCertificate = true
        guard (try? options.settings()) != nil else {
            throw OptionError("expected `cert_file`, `key_file` and `ca_file`")
        }
        tls = options
    }

    private mutating func setRoutes(_ items: [SettingValue]) throws(OptionError) {
        routes = []
        for item in items {
            // The flag has all routes in one text, which may be longer than other values.
            guard case .text(let text) = item else { throw OptionError("expected a list of URLs") }
            for url in text.split(separator: ",") {
                let line = try SettingValue.text(url.trimmingCharacters(in: .whitespaces)).string()
                let (host, credentials) = try Self.split(line)
                guard let address = HostPort(host, defaultPort: Self.usualPort) else {
                    throw OptionError("expected URLs such as nats://HOST:6222")
                }
                if routes.contains(where: { $0.address == address }) { continue }
                routes.append(RouteSettings.Route(address: address, credentials: credentials))
                guard routes.count <= Self.routesMax else {
                    throw OptionError("expected at most \(Self.routesMax) routes")
                }
            }
        }
    }

    /// Splits `SCHEME://USER:PASSWORD@ADDRESS/`, of which only the address is required.
    private static func split(
        _ url: String
    ) throws(OptionError) -> (address: String, credentials: RouteSettings.Credentials?) {
        var rest = url.firstRange(of: "://").map { url[$0.upperBound...] } ?? url[...]
        if rest.hasSuffix("/") { rest = rest.dropLast() }
        guard let at = rest.lastIndex(of: "@") else { return (String(rest), nil) }
        let parts = rest[..<at].split(
            separator: ":",
            maxSplits: 1,
            omittingEmptySubsequences: false
        )
        .map { $0.removingPercentEncoding }
        guard let user = parts[0], let password = parts.count > 1 ? parts[1] : "" else {
            throw OptionError("expected %25 for a percent sign in a user or password")
        }
        return (
            String(rest[at...].dropFirst()),
            user.isEmpty ? nil : RouteSettings.Credentials(user: user, password: Secret(password))
        )
    }

    // MARK: The result

    /// Adds the cluster's name, its TLS settings and its warnings to the configuration of a server.
    func apply(
        to configuration: inout ClusterConfiguration,
        serverName: String?
    ) throws(OptionError) {
        configuration.cluster = name ?? configuration.cluster
        configuration.advertisesNodes = advertisesNodes
        configuration.startupSettings["cluster"] =
            "\(self)".hashValue
            ^ ([password] + routes.map(\.credentials?.password)).map(\.?.revealed.text).hashValue
        guard port != nil else {
            guard !hasRoutesFlag else { throw OptionError("The flag --routes needs --cluster.") }
            guard !routes.isEmpty else { return }
            return configuration.warnings.append("`cluster` has no port, so the server runs alone.")
        }
        guard !configuration.jetStream.isEnabled || serverName != nil && name != nil else {
            throw OptionError("A JetStream cluster needs `server_name` and `cluster.name`.")
        }
        guard user != nil || password == nil else {
            throw OptionError("`cluster.authorization` has a password, but no user. Add `user`.")
        }
        if let password, let problem = HashFormat.problem(with: password) {
            throw OptionError("`cluster.authorization`: \(problem).")
        }
        configuration.tls.peers = try tls?.settings().clients
        configuration.tls.peerNames = .hosts(checksHosts ? routes.map(\.address.host) : [])
        guard tls == nil, !ClusterConfiguration.isLoopback(host) else { return }
        configuration.warnings.append(
            user == nil
                ? "Anyone who reaches the cluster port can read and change all messages. Add"
                    + " `cluster.tls` or `cluster.authorization`."
                : "The cluster port accepts credentials without encryption. Add `cluster.tls`."
        )
    }

    /// The settings for a peer port that is bound to `listen`.
    package func settings(listen: HostPort) -> RouteSettings {
        var settings = RouteSettings()
        settings.clusterName = name ?? ""
        settings.listen = listen.host
        settings.advertised = advertised.flatMap { HostPort($0, defaultPort: listen.port) }
        settings.routes = routes
        settings.required = user.map { .init(user: $0, password: password ?? Secret("")) }
        return settings
    }
}
