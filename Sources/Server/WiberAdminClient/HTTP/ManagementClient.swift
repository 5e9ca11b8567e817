package import WiberBase
import WiberClient
import WiberConfig

/// A client of one node's HTTP API, which it finds through the `INFO` of the node's client port.
package struct ManagementClient {
    /// The server's INFO line.
    package let info: NodeInfo
    /// The settings for further connections to the same server.
    package private(set) var servers: Servers

    init(behind connection: Connection, info: NodeInfo, _ servers: Servers) {
        (self.info, self.servers) = (info, servers)
        self.servers.addresses = [connection.address]
        if connection.isEncrypted { self.servers.tls = servers.tls ?? TLSOptions() }
    }

    /// Finds the first server that answers, without logging in to its client port.
    ///
    /// - Throws: ``ClientError``
    package init(servers: Servers) throws {
        self = try servers.first { address in
            let connection = try Connection(address)
            return Self(behind: connection, info: try connection.negotiate(with: servers), servers)
        }
    }

    /// The address of the server's client port.
    package var address: ServerAddress { servers.addresses[0] }

    /// Returns a client whose requests act in an account.
    package func acting(in account: AccountName) -> Self {
        var client = self
        client.servers.account = account
        return client
    }

    /// Whether the server is a Wiber node, and not another NATS server.
    package var isWiber: Bool { info.wiberVersion != nil }

    /// The server's HTTP address from INFO, which defaults to the client port + 4000.
    ///
    /// The advertised address applies unless this client has bypassed the advertised client address
    /// and connected to the node's own port, as it does on the node's machine.
    package var httpAddress: ServerAddress {
        let isDirect =
            info.listenPort == address.port
            && info.host?.lowercased() != address.host.lowercased()
        if !isDirect, let text = info.httpAdvertise,
            let advertised = try? ServerAddress.list(text).first
        {
            // An attacker can forge an INFO that precedes the handshake, and get a certificate for
            // the forged host from a public authority.
            let mayBeForged = servers.tls.map {
                !$0.handshakeFirst && (servers.httpCAFile ?? $0.caFile) == nil
            }
            guard mayBeForged == true else { return advertised }
            return ServerAddress(host: address.host, port: advertised.port)
        }
        let port = info.httpPort ?? address.port + 4_000
        return ServerAddress(host: address.host, port: port)
    }

    /// Sends a JSON request to the server's HTTP port, and returns the response body.
    ///
    /// - Throws: ``ClientError``. A refusal is ``ClientError/refused(_:)`` with the server's
    ///   message.
    @discardableResult
    package func post(
        _ path: String,
        _ body: [String: Any] = [:],
        method: String = "POST"
    ) async throws -> String {
        try await send(method, path, json: Array(encodeJSON(body).utf8))
    }

    /// Like ``post(_:_:method:)``, for a body that is already encoded.
    @discardableResult
    package func send(_ method: String, _ path: String, json: [UInt8]) async throws -> String {
        let response = try await overHTTP { try await http().send(method, path, body: json) }
        return try await acceptedBody(of: response)
    }

    /// Sends `GET path`, follows redirects, and returns the response body.
    ///
    /// - Throws: ``ClientError``. A refusal is ``ClientError/refused(_:)`` with the server's
    ///   message.
    package func read(_ path: String) async throws -> String {
        let response = try await overHTTP {
            try await http(timeout: Self.readWait).follow(path)
        }
        return try await acceptedBody(of: response)
    }

    /// Like ``read(_:)``, but returns `nil` if the node lacks the route, or the account cannot use it.
    package func readIfSupported(_ path: String) async throws -> String? {
        let response = try await overHTTP {
            try await http(timeout: Self.readWait).follow(path)
        }
        do {
            return try await acceptedBody(of: response)
        } catch is ClientError where response.status == 404 || response.status == 400 {
            return nil
        }
    }

    /// Like ``read(_:)``, but waits until the node has confirmed that its metadata is current.
    ///
    /// - Throws: ``ClientError``, also if the node cannot confirm that within 10 seconds.
    package func readAll(_ path: String) async throws -> String {
        let start = ContinuousClock.now
        while true {
            let response = try await overHTTP {
                try await http(timeout: Self.readWait)
                    .follow(path + (path.contains("?") ? "&" : "?") + "all=true")
            }
            do {
                return try await acceptedBody(of: response)
            } catch let error as ClientError {
                guard case .refused = error, response.status != 404,
                    ContinuousClock.now - start < .seconds(10)
                else {
                    throw error
                }
                try await Task.sleep(for: .milliseconds(300))
            }
        }
    }

    /// Like ``read(_:)``, but repeats the request for a minute while the node is too busy for it.
    package func readWhenAdmitted(_ path: String) async throws -> String {
        let end = ContinuousClock.now + .seconds(Self.readWait)
        while true {
            let response = try await overHTTP {
                try await http(timeout: Self.readWait).follow(path)
            }
            do {
                return try await acceptedBody(of: response)
            } catch {
                guard response.status == 429, .now < end else { throw error }
                try await Task.sleep(for: .milliseconds(300))
            }
        }
    }

    /// The path that lists the topics of all accounts, for a user who oversees the cluster.
    package static let topicsOfAllAccounts = "/api/topics?account=*"

    /// Sends `GET path`, and returns the response body unless access is denied.
    package func get(_ path: String) async throws -> String {
        try await overHTTP { try await http().send("GET", path) }.text()
    }

    /// The address of the server's console, with a link that logs the browser in if it must.
    ///
    /// - Returns: The URL, and the seconds for which its link is valid.
    /// - Throws: ``ClientError``
    package func consoleURL() async throws -> (url: String, lifetime: UInt64?) {
        struct Status: JSONReply { let authRequired: Bool }
        struct Link: JSONReply {
            let link: String
            let expiresIn: UInt64
        }
        let base = "\(info.https == true ? "https" : "http")://\(httpAddress)/"
        guard try await Status(json: read("/api/login")).authRequired else { return (base, nil) }
        let link = try await Link(json: post("/api/login/link"))
        // A browser sends no fragment, so the link appears in no log of a proxy.
        return ("\(base)#login=\(link.link)", link.expiresIn)
    }

    /// A client of the server's HTTP port, with this client's credentials and TLS settings.
    func http(timeout: Int = Connection.replyWait) throws -> NodeHTTPClient {
        var client = NodeHTTPClient(httpAddress, timeout: timeout)
        client.account = servers.account
        if info.https == true {
            var tls = servers.tls ?? TLSOptions()
            tls.caFile = servers.httpCAFile ?? tls.caFile
            client.tls = try tls.makeConfiguration()
        }
        var servers = servers
        if info.authRequired != true {
            guard servers.tls != nil else { return client }
            servers.credentials = nil
        }
        client.login = HTTPLogin(servers: servers)
        return client
    }

    /// How long to wait for a response that the node may have to read from disk, in seconds.
    static let readWait = 60

    private func acceptedBody(of response: NodeResponse) async throws -> String {
        let body = try await response.text()
        guard response.status != 200 else { return body }
        guard let text = NodeResponse.errorMessage(in: body) else {
            throw ClientError.unexpected("HTTP \(response.status)")
        }
        // This is how every release answers a path that it does not have.
        if text.hasPrefix("Not found. Try GET"), let version = info.wiberVersion,
            version != Version.current
        {
            throw ClientError.refused(
                "The node at \(address) runs Wiber \(version), which lacks this request. Use a node"
                    + " that runs \(Version.current)."
            )
        }
        throw ClientError.refused(text)
    }

    /// Runs an HTTP request.
    ///
    /// The client port has just answered, so a failure to connect is reported as a problem of the
    /// HTTP port.
    private func overHTTP(
        _ ask: () async throws -> NodeResponse
    ) async throws -> NodeResponse {
        guard isWiber else { throw ClientError.notWiber(address: "\(address)") }
        guard httpAddress.port != 0 else {
            throw ClientError.refused(
                "The server at \(address) has no HTTP port, which this command needs."
                    + " Start nats-server with -m PORT and --http_api."
            )
        }
        do {
            return try await ask()
        } catch ClientError.unreachable(let address, let reason) {
            let server = "\(address)"
            throw ClientError.withoutHTTP(server: server, address: address, reason: reason)
        }
    }
}
