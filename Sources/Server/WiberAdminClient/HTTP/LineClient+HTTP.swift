import WiberClient

// Requests to the HTTP port of the node that a text-protocol client is connected to.
extension LineClient {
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
        let response = try await overHTTP {
            try await http().send(method, path, body: Array(encodeJSON(body).utf8))
        }
        return try await Self.acceptedBody(of: response)
    }

    /// Sends `GET path`, follows redirects, and returns the response body.
    ///
    /// - Throws: ``ClientError``. A refusal is ``ClientError/refused(_:)`` with the server's
    ///   message.
    package func read(_ path: String) async throws -> String {
        let response = try await overHTTP {
            try await http(timeout: Self.readWait).follow(path)
        }
        return try await Self.acceptedBody(of: response)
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
                return try await Self.acceptedBody(of: response)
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
                return try await Self.acceptedBody(of: response)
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

    private static func acceptedBody(of response: NodeResponse) async throws -> String {
        let body = try await response.text()
        guard response.status != 200 else { return body }
        if let text = NodeResponse.errorMessage(in: body) { throw ClientError.refused(text) }
        throw ClientError.unexpected("HTTP \(response.status)")
    }

    /// Runs an HTTP request.
    ///
    /// The client port has just answered, so a failure to connect is reported as a problem of the
    /// HTTP port.
    private func overHTTP(
        _ ask: () async throws -> NodeResponse
    ) async throws -> NodeResponse {
        guard isWiber else { throw ClientError.notWiber(address: "\(connection.address)") }
        guard httpAddress.port != 0 else {
            throw ClientError.refused(
                "The server at \(connection.address) has no HTTP port, which this command needs."
                    + " Start nats-server with -m PORT and --http_api."
            )
        }
        do {
            return try await ask()
        } catch ClientError.unreachable(let address, let reason) {
            let server = "\(connection.address)"
            throw ClientError.withoutHTTP(server: server, address: address, reason: reason)
        }
    }
}
