import AsyncHTTPClient
import Foundation
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL
import WiberBase
import WiberClient
import WiberConfig
import WiberJSON
import WiberNodeClient

/// Posts each job to a web application.
final class WebTarget: JobTarget {
    /// The headers of a job that keep their names, as on the application port.
    private static let standardFields = [
        "content-type", "content-encoding", "traceparent", "tracestate",
    ]
    private static let visible = CharacterSet(charactersIn: "!"..."~").subtracting(["%"])
    private static let token = CharacterSet(charactersIn: "a"..."z")
        .union(CharacterSet(charactersIn: "A"..."Z")).union(CharacterSet(charactersIn: "0"..."9"))
        .union(["-", "_"])

    /// The URL without its path and query, which may contain a secret.
    private let origin: String
    private let url: String
    private let headers: HTTPHeaders
    private let signer: WebhookSigner?
    private let client: HTTPClient

    /// - Throws: ``ClientError`` for an invalid URL or header, or the error of an unusable `caFile`.
    init(
        url: String,
        headers: Headers,
        signer: WebhookSigner?,
        caFile: String?,
        concurrency: Int
    )
        throws
    {
        guard let request = try? HTTPClient.Request(url: url), request.url.user == nil,
            ["http", "https"].contains(request.scheme), (1...65_535).contains(request.port)
        else {
            throw ClientError.failed(
                .badArguments,
                "Invalid --url: use the form http://HOST:PORT/PATH or https://HOST/PATH. Pass"
                    + " credentials with --header."
            )
        }
        for header in headers
        where Self.escaped(header.name, keeping: Self.token) != header.name
            || header.value.utf8.contains(where: { $0 < 32 || $0 > 126 })
        {
            throw ClientError.failed(
                .badArguments,
                "Invalid header '\(header.name)': use letters, digits, `-` and `_` in its name, and"
                    + " ASCII in its value."
            )
        }
        var configuration = HTTPClient.Configuration()
        configuration.tlsConfiguration = try TLSOptions(caFile: caFile).makeConfiguration()
        configuration.httpVersion = .http1Only
        configuration.redirectConfiguration = .disallow
        configuration.timeout.connect = .seconds(5)
        configuration.connectionPool.retryConnectionEstablishment = false
        configuration.connectionPool.concurrentHTTP1ConnectionsPerHostSoftLimit = concurrency
        // Gunicorn closes an idle connection after 2 seconds, which would race with a request.
        configuration.connectionPool.idleTimeout = .seconds(1)
        origin = "\(request.scheme)://\(request.host):\(request.port)"
        self.url = url
        self.headers = HTTPHeaders(headers.map { ($0.name, $0.value) })
        self.signer = signer
        client = HTTPClient(eventLoopGroup: NodeHTTPClient.eventLoops, configuration: configuration)
    }

    deinit { client.shutdown { _ in } }

    func perform(_ job: RunningJob) async -> TargetOutcome {
        do {
            let response = try await client.execute(request(for: job), deadline: .distantFuture)
            let body = try await Self.startOfBody(of: response)
            let delay = RetryAfter.delay(
                response.headers.first(name: "Retry-After"),
                date: response.headers.first(name: "Date"),
                now: Date()
            )
            return Self.outcome(status: Int(response.status.code), retryAfter: delay, body: body)
        } catch {
            if Task.isCancelled { return .failed("No complete response from \(origin).") }
            return outcome(of: error)
        }
    }

    /// Reads the whole body, because the application may still be working while it writes.
    private static func startOfBody(of response: HTTPClientResponse) async throws -> [UInt8] {
        let hasLength = ["Content-Length", "Transfer-Encoding"].contains(
            where: response.headers.contains
        )
        var body: [UInt8] = []
        do {
            for try await part in response.body {
                body += part.readableBytesView.prefix(TargetOutcome.outputBytesMax - body.count)
            }
        } catch NIOSSLError.uncleanShutdown where !hasLength {
            // Simple servers end such a body by closing the socket, without a `close_notify`.
        }
        // A cancelled task may see the body end early.
        try Task.checkCancellation()
        return body
    }

    static func outcome(status: Int, retryAfter: Duration?, body: [UInt8]) -> TargetOutcome {
        if (200..<300).contains(status) { return .done(body) }
        if let retryAfter { return .later(retryAfter) }
        // Lists show the last line that is not indented, and that of a web page says nothing.
        let isPage = body.first == UInt8(ascii: "<")
        let details = isPage ? body.split(separator: 0x0a).flatMap { [0x20] + $0 + [0x0a] } : body
        let error = TargetOutcome.error(
            "HTTP \(status) \(HTTPResponseStatus(statusCode: status).reasonPhrase)",
            details: details.prefix(TargetOutcome.errorBytesMax)
        )
        switch status {
        case 422: return .dead(error)
        // These come from a wrong URL or secret, or from a proxy whose application is down.
        case 300..<400, 401, 403, 404, 405, 429, 502, 503: return .doubtful(error)
        case _: return .failed(error)
        }
    }

    private func outcome(of error: any Error) -> TargetOutcome {
        if let problem = HandshakeProblem(tlsError: error) {
            let hint = problem == .untrustedServer ? " Pass its authority with --httpca." : ""
            return .unreachable("Cannot connect to \(origin): \(problem.fact)\(hint)")
        }
        let timeouts: [HTTPClientError] = [
            .connectTimeout, .tlsHandshakeTimeout, .getConnectionFromPoolTimeout,
        ]
        let isUnsent =
            error is NIOConnectionError || error is SocketAddressError.UnknownHost
            || (error as? HTTPClientError).map(timeouts.contains) == true
            || (error as? IOError)?.errnoCode == ECONNREFUSED
        let cause = NodeHTTPClient.reason(for: error)
        return isUnsent
            ? .unreachable("Cannot connect to \(origin): \(cause).")
            : .doubtful("No complete response from \(origin): \(cause).")
    }

    private func request(for job: RunningJob) -> HTTPClientRequest {
        let payload = job.payload.bytes
        var fields = Self.fields(of: job)
        if !fields.contains(name: "Content-Type") {
            let type = Self.isJSON(payload) ? "application/json" : "application/octet-stream"
            fields.add(name: "Content-Type", value: type)
        }
        // The time tells apart the jobs that use one ID in turn, also after a restore or in a new
        // queue, which use sequences again. The specification forbids dots.
        let id = [job.queue, job.key ?? "", job.id, "\(job.stored.nanoseconds)"]
            .map { Self.escaped($0, keeping: Self.token) }.joined(separator: "/")
        let time = Int(Date().timeIntervalSince1970)
        fields.add(name: "webhook-id", value: id)
        fields.add(name: "webhook-timestamp", value: "\(time)")
        if let signature = signer?.signature(id: id, time: time, payload: payload) {
            fields.add(name: "webhook-signature", value: signature)
        }
        for (name, value) in headers { fields.replaceOrAdd(name: name, value: value) }
        var request = HTTPClientRequest(url: url)
        request.method = .POST
        request.headers = fields
        request.body = .bytes(ByteBuffer(bytes: payload))
        return request
    }

    /// A job's own headers get a prefix, so that its publisher cannot set `Host` or `Cookie`.
    private static func fields(of job: RunningJob) -> HTTPHeaders {
        var fields: HTTPHeaders = ["User-Agent": "wiber/\(Version.current)"]
        let facts: [(Header, String?)] = [
            (.httpQueue, job.queue), (.jobID, job.id), (.httpJobKey, job.key),
            (.httpSubject, job.subject), (.attempt, "\(job.attempt)"),
        ]
        for case (let header, let value?) in facts {
            fields.add(name: "\(header)", value: escaped(value, keeping: visible))
        }
        let text = visible.union([" ", "%"])
        for header in job.headers where !facts.contains(where: { "\($0.0)" == header.name }) {
            let value = escaped(header.value, keeping: text)
            if !standardFields.contains(header.name.lowercased()) {
                let name = "\(Header.httpOwn)" + escaped(header.name, keeping: token)
                fields.add(name: name, value: value)
            } else if !fields.contains(name: header.name) {
                fields.add(name: header.name, value: value)
            }
        }
        return fields
    }

    private static func escaped(_ text: String, keeping allowed: CharacterSet) -> String {
        text.addingPercentEncoding(withAllowedCharacters: allowed) ?? ""
    }

    private static func isJSON(_ payload: [UInt8]) -> Bool {
        payload.withUnsafeBytes { bytes in
            var reader = JSONReader(bytes)
            return (try? reader.skip()) != nil && (try? reader.end()) != nil
        }
    }
}
