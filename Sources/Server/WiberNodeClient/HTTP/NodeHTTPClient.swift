import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1
package import NIOPosix
package import NIOSSL
package import WiberBase
import WiberConfig
import WiberManagementAPI

/// A client of one node's HTTP API.
///
/// Every HTTP request to a node is built here. Each request has a connection of its own and is
/// sent at most once. Proxy settings in the environment are ignored.
package struct NodeHTTPClient: Sendable {
    /// The header with which the `wiber` command identifies itself.
    ///
    /// A web page cannot set a header that starts with `Sec-` (Fetch standard, "forbidden
    /// request-header"), so such a request is not the result of DNS rebinding.
    package static let commandHeader = "Sec-Wiber-Client"

    /// The event loop for all HTTP traffic of the process, including that of its servers.
    ///
    /// One loop is enough, because tasks do the work. Each loop costs a thread and three
    /// descriptors. It is never shut down, because a finished request may still schedule work.
    package static let eventLoops = MultiThreadedEventLoopGroup(numberOfThreads: 1)

    private static let connectTimeoutMax = 5
    private static let redirectsMax = 3
    /// The slowest upload that does not time out, in bytes per second.
    private static let uploadRateMin = 32 << 10
    /// The characters that may appear in a path or query that is already percent-encoded.
    private static let encodedCharacters = CharacterSet.urlQueryAllowed.union(["%"])

    package private(set) var address: ServerAddress
    private let timeout: Int
    /// The settings for HTTPS; `nil` for plain HTTP.
    package var tls: TLSConfiguration?
    /// Further headers for each request, such as `Authorization`.
    package var headers: [String: String]
    /// The credentials of a command, with which the statuses 401 and 403 become errors.
    package var login: HTTPLogin?
    /// The account for the requests whose target names none; `nil` for the user's own.
    package var account: AccountName?

    /// Creates a client that waits `timeout` seconds for a response, and for each part of its body.
    package init(
        _ address: ServerAddress,
        timeout: Int = Connection.replyWait,
        tls: TLSConfiguration? = nil,
        headers: [String: String] = [:]
    ) {
        self.address = address
        self.timeout = timeout
        self.tls = tls
        self.headers = headers
    }

    /// Sends a request, and returns the response as soon as its headers have arrived.
    ///
    /// `target` is the percent-encoded path and query. A redirect is returned, not followed.
    /// `upload` takes the place of `body`.
    ///
    /// - Throws: ``ClientError``, or `CancellationError`. The request may have been sent, unless
    ///   the error is ``ClientError/unreachable(address:reason:)``, or
    ///   ``ClientError/failed(_:_:)`` for an invalid target.
    package func send(
        _ method: String,
        _ target: String,
        body: [UInt8] = [],
        type: String = "application/json",
        streaming upload: Upload? = nil
    ) async throws -> NodeResponse {
        var client = self
        if let login = client.login.take() {
            return try await login.send(with: client) {
                try await $0.send(method, target, body: body, type: type, streaming: upload)
            }
        }
        var request = HTTPClientRequest(url: try url(of: addingAccount(to: target)))
        request.method = HTTPMethod(rawValue: method)
        request.headers = ["Connection": "close", Self.commandHeader: Version.current]
        for (name, value) in headers { request.headers.replaceOrAdd(name: name, value: value) }
        if method != "GET" { request.headers.add(name: "Content-Type", value: type) }
        if !body.isEmpty { request.body = .bytes(ByteBuffer(bytes: body)) }
        if let upload { request.body = .stream(upload, length: .known(upload.length)) }
        let length = upload.map { Int(clamping: min($0.length, 1 << 40)) } ?? body.count
        let exchange = HTTPExchange(with: address, timeout: timeout, configuration)
        let response = try await exchange.start(
            request,
            uploadTime: length / Self.uploadRateMin
        )
        return NodeResponse(response, of: exchange)
    }

    /// Sends a GET request, and follows the redirects with which a node names one that can answer.
    ///
    /// - Throws: ``ClientError``, or `CancellationError`.
    package func follow(_ target: String) async throws -> NodeResponse {
        var (client, target) = (self, target)
        for _ in 0...Self.redirectsMax {
            let response = try await client.send("GET", target)
            guard response.status == 307, let location = response.header("Location") else {
                return response
            }
            guard let url = URLComponents(string: location), let host = url.host,
                let port = url.port, let next = try? ServerAddress.list("\(host):\(port)").first
            else { throw ClientError.unexpected(location) }
            target = url.percentEncodedPath + (url.percentEncodedQuery.map { "?" + $0 } ?? "")
            // The scheme is ignored, so that a redirect cannot turn TLS off.
            client.address = next
        }
        throw ClientError.unexpected("too many redirects from \(client.address)")
    }

    private func addingAccount(to target: String) -> String {
        let query = target.drop { $0 != "?" }
        guard let account,
            !query.dropFirst().split(separator: "&").contains(where: { $0.hasPrefix("account=") })
        else { return target }
        return target + (query.isEmpty ? "?" : "&") + "account=" + account.description.inURL
    }

    private func url(of target: String) throws -> String {
        // Without the slash, the target would become part of the host's address. AsyncHTTPClient
        // would replace a path that is not UTF-8 with `/`.
        guard target.hasPrefix("/"),
            target.prefix(while: { $0 != "?" }).removingPercentEncoding != nil,
            let encoded = target.addingPercentEncoding(
                withAllowedCharacters: Self.encodedCharacters
            )
        else {
            throw ClientError.failed(
                .badArguments,
                "Invalid HTTP path '\(target.prefix(200))'. Start it with / and encode it as UTF-8."
            )
        }
        return "\(tls == nil ? "http" : "https")://\(address)\(encoded)"
    }

    private var configuration: HTTPClient.Configuration {
        var configuration = HTTPClient.Configuration()
        configuration.tlsConfiguration = tls
        configuration.httpVersion = .http1Only
        configuration.redirectConfiguration = .disallow
        configuration.timeout.connect = .seconds(Int64(min(timeout, Self.connectTimeoutMax)))
        // By default, a refused connection is retried until the timeout.
        configuration.connectionPool.retryConnectionEstablishment = false
        return configuration
    }
}
