package import WiberBase
import WiberClient
import WiberConfig
package import WiberManagementAPI
package import WiberNodeClient

/// A client of one node's HTTP API, which it finds through the `INFO` of the node's client port.
package struct ManagementClient {
    /// The failures after which a request is sent again.
    package enum Retry {
        /// None.
        case never
        /// The node has to confirm that its metadata is current, and gets 10 seconds for that.
        case untilConfirmed
        /// The node is too busy for the request, for at most a minute.
        case whileBusy

        fileprivate func applies(to code: ErrorCode, after time: Duration) -> Bool {
            let isBusy = code == .overloaded || code == .limit
            return switch self {
            case .never: false
            case .untilConfirmed:
                time < .seconds(10)
                    && (isBusy || [.unknown, .noLeader, .unavailable].contains(code))
            case .whileBusy: time < .seconds(readWait) && isBusy
            }
        }
    }

    /// The server's INFO line.
    package let info: NodeInfo
    /// The settings for further connections to the same server.
    package private(set) var servers: Servers

    /// Creates a client of the one server in `servers`, which has sent `info`.
    package init(info: NodeInfo, servers: Servers) {
        self.info = info
        self.servers = servers
    }

    /// Finds the first server that answers, without logging in to its client port.
    ///
    /// - Throws: ``ClientError``
    package init(servers: Servers) throws {
        self = try servers.first { address in
            let connection = try Connection(address)
            let info = try connection.negotiate(with: servers)
            return Self(info: info, servers: servers.only(connection))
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

    /// Sends a request without a body, and returns its reply.
    ///
    /// - Throws: ``ClientError``, with the server's code and text if it refuses the request.
    @discardableResult
    package func call<Reply>(
        _ route: Route<NoBody, Reply>,
        _ arguments: String...,
        query: [String: String?] = [:],
        retrying retry: Retry = .never
    ) async throws -> Received<Reply> {
        let query = retry == .untilConfirmed ? query.merging(["all": "true"]) { $1 } : query
        let target = route.row.target(arguments, query: query)
        let start = ContinuousClock.now
        while true {
            do {
                return Received(bytes: try await exchange(route.row, target, []))
            } catch ClientError.failed(let code, _)
                where retry.applies(to: code, after: .now - start)
            {
                try await Task.sleep(for: .milliseconds(300))
            }
        }
    }

    /// Sends a request with a body, and returns its reply.
    ///
    /// - Throws: ``ClientError``, with the server's code and text if it refuses the request.
    @discardableResult
    package func call<Body: Document, Reply>(
        _ route: Route<Body, Reply>,
        _ arguments: String...,
        query: [String: String?] = [:],
        body: Body
    ) async throws -> Received<Reply> {
        let target = route.row.target(arguments, query: query)
        return Received(bytes: try await exchange(route.row, target, body.json))
    }

    private func exchange(
        _ row: RouteRow,
        _ target: String,
        _ body: [UInt8]
    ) async throws -> [UInt8] {
        let response = try await overHTTP {
            if row.method == .get { return try await http(timeout: Self.readWait).follow(target) }
            let wait = row.options.contains(.lengthy) ? Self.lengthyWait : Connection.replyWait
            return try await http(timeout: wait).send(row.method.rawValue, target, body: body)
        }
        return try await acceptedBody(of: response)
    }

    /// The server's metrics, in the text format of Prometheus.
    package func metrics() async throws -> String {
        let row = API.monitoring.metrics.row
        return String(decoding: try await exchange(row, row.path, []), as: UTF8.self)
    }

    /// The address of the server's console, with a link that logs the browser in if it must.
    ///
    /// - Returns: The URL, and the seconds for which its link is valid.
    /// - Throws: ``ClientError``
    package func consoleURL() async throws -> (url: String, lifetime: UInt64?) {
        let base = "\(info.https == true ? "https" : "http")://\(httpAddress)/"
        guard try await call(API.access.status).value.authRequired else { return (base, nil) }
        let link = try await call(API.access.link, body: EmptyRequest()).value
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
    /// How long to wait for a deletion, in seconds, which is longer than the node does.
    private static let lengthyWait = 3_660

    private func acceptedBody(of response: NodeResponse) async throws -> [UInt8] {
        let body = try await response.bytes()
        guard response.status != 200 else { return body }
        guard let failure = APIFailure(status: response.status, body: body) else {
            throw ClientError.unexpected("HTTP \(response.status)")
        }
        guard failure.code == .noRoute, let version = info.wiberVersion, version != Version.current
        else { throw ClientError.failed(failure.code, failure.error) }
        throw ClientError.failed(
            .noRoute,
            "The node at \(address) runs Wiber \(version), which lacks this request. Use a node"
                + " that runs \(Version.current)."
        )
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
            throw ClientError.failed(
                .unsupported,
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

/// The reply of a route.
package struct Received<Reply>: Sendable {
    /// The body as the server sent it, with any fields that this release does not know.
    package let bytes: [UInt8]

    /// The body as a text.
    package var text: String { String(decoding: bytes, as: UTF8.self) }
}

extension Received where Reply: Document {
    /// The decoded reply.
    package var value: Reply {
        get throws(ClientError) {
            guard let value = try? Reply(json: bytes) else { throw .unexpected(text) }
            return value
        }
    }
}
