import Foundation
import NIOHTTP1
import NIOSSL
import WiberBase
import WiberClient
import WiberConfig
import WiberJSON
import WiberNodeClient

/// Posts each job to a web application.
struct WebTarget: JobTarget {
    private typealias Field = (name: String, value: String)

    /// The headers of a job that keep their names.
    private static let standardFields = [
        "content-type", "content-encoding", "traceparent", "tracestate", "baggage",
    ]
    private static let workflowNames: [String] = [Header.workflow, .step, .lowerSteps]
        .map { "\($0)" }
    private static let factNames: [String] =
        [Header.httpQueue, .jobID, .httpJobKey, .httpSubject, .attempt].map { "\($0)" }
        + workflowNames
    /// The delay after a 429 without `Retry-After`.
    private static let standardDelay = Duration.seconds(2)

    private let source: String
    private let endpoint: WebEndpoint
    private let headers: [Field]
    private let signer: WebhookSigner?

    /// - Throws: ``ClientError`` for an invalid URL or header, or the error of an unusable `caFile`.
    init(
        url: String,
        source: JobSource,
        headers: Headers,
        signer: WebhookSigner?,
        caFile: String?
    ) throws {
        let endpoint = try WebEndpoint(
            url: url.replacing("{queue}", with: source.description),
            bodyBytesMax: TargetOutcome.outputBytesMax,
            tls: TLSOptions(caFile: caFile).makeContext
        )
        guard let endpoint else {
            throw ClientError.failed(
                .badArguments,
                "Invalid --url: use the form http://HOST:PORT/PATH or https://HOST/PATH. Pass"
                    + " credentials with --header."
            )
        }
        for header in headers
        where WebEndpoint.Alphabet.token.escape(header.name) != header.name
            || header.value.utf8.contains(where: { $0 < 32 || $0 > 126 })
        {
            throw ClientError.failed(
                .badArguments,
                "Invalid header '\(header.name)': use letters, digits, `-` and `_` in its name, and"
                    + " ASCII in its value."
            )
        }
        self.source = source.description
        self.endpoint = endpoint
        self.headers = headers.map { ($0.name, $0.value) }
        self.signer = signer
    }

    func perform(_ job: RunningJob) async -> TargetOutcome {
        do {
            let response = try await endpoint.post(job.payload.bytes, fields: fields(for: job))
            return Self.outcome(of: response)
        } catch let failure as WebEndpoint.Failure where !Task.isCancelled {
            return outcome(of: failure)
        } catch {
            return .failed("No complete response from \(endpoint.origin).")
        }
    }

    private static func outcome(of response: WebEndpoint.Response) -> TargetOutcome {
        let status = response.status
        if status >= 200, status < 300 { return .done(response.body) }
        let body = Array(response.body.prefix(TargetOutcome.errorBytesMax))
        // Lists show the last line that is not indented, and that of a web page says nothing.
        let isPage = body.first == UInt8(ascii: "<")
        let details = isPage ? body.split(separator: 0x0a).flatMap { [0x20] + $0 + [0x0a] } : body
        let error = TargetOutcome.error(
            "HTTP \(status) \(HTTPResponseStatus(statusCode: status).reasonPhrase)",
            details: details.prefix(TargetOutcome.errorBytesMax)
        )
        let (wish, date) = (response.header("Retry-After"), response.header("Date"))
        if let delay = RetryAfter.delay(wish, date: date, now: Date()) {
            return .throttled(delay, error)
        }
        switch status {
        case 422: return .dead(error)
        case 429: return .throttled(standardDelay, error)
        // These come from a wrong URL or secret, or from a proxy whose application is down.
        case 300..<400, 401, 403, 404, 405, 502, 503: return .doubtful(error)
        case _: return .failed(error)
        }
    }

    private func outcome(of failure: WebEndpoint.Failure) -> TargetOutcome {
        let origin = endpoint.origin
        if let problem = HandshakeProblem(tlsError: failure.cause) {
            let hint = problem == .untrustedServer ? " Pass its authority with --httpca." : ""
            return .unreachable("Cannot connect to \(origin): \(problem.fact)\(hint)")
        }
        let cause = NodeHTTPClient.reason(for: failure.cause)
        return failure.isSent
            ? .doubtful("No complete response from \(origin): \(cause).")
            : .unreachable("Cannot connect to \(origin): \(cause).")
    }

    private func fields(for job: RunningJob) -> [Field] {
        let (payload, id, key) = (job.payload.bytes, job.id, job.key)
        var fields: [Field] = [("User-Agent", "wiber/" + Version.current)]
        let facts: [String?] =
            [job.queue, id, key, job.subject, String(job.attempt)]
            + Self.workflowNames.map { job.headers[$0] }
        for case (let name, let value?) in zip(Self.factNames, facts) {
            fields.append((name, WebEndpoint.Alphabet.visible.escape(value)))
        }
        let own = Self.fields(from: job.visibleHeaders)
        fields += own
        if !own.contains(where: { $0.name.isField("content-type") }) {
            let type = Self.isJSON(payload) ? "application/json" : "application/octet-stream"
            fields.append(("Content-Type", type))
        }
        // The time tells apart the jobs that use one ID in turn, also after a restore or in a new
        // queue, which use sequences again. The specification forbids dots.
        let escape = WebEndpoint.Alphabet.token.escape
        let name = "\(escape(source))/\(escape(key ?? ""))/\(escape(id))/\(job.stored.nanoseconds)"
        let time = Int(Date().timeIntervalSince1970)
        fields += [("webhook-id", name), ("webhook-timestamp", String(time))]
        if let signature = signer?.signature(id: name, time: time, payload: payload) {
            fields.append(("webhook-signature", signature))
        }
        for header in headers {
            let name = header.name.lowercased()
            fields.removeAll { $0.name.isField(name) }
            fields.append(header)
        }
        return fields
    }

    /// A job's own headers get a prefix, so that its publisher cannot set `Host` or `Cookie`.
    private static func fields(from headers: Headers) -> [Field] {
        var fields: [Field] = []
        for header in headers where !factNames.contains(header.name) {
            let value = WebEndpoint.Alphabet.text.escape(header.value)
            let lowercase = header.name.lowercased()
            if !standardFields.contains(lowercase) {
                let name = WebEndpoint.Alphabet.token.escape(header.name)
                fields.append(("\(Header.httpOwn)" + name, value))
            } else if !fields.contains(where: { $0.name.isField(lowercase) }) {
                fields.append((header.name, value))
            }
        }
        return fields
    }

    private static func isJSON(_ payload: [UInt8]) -> Bool {
        payload.withUnsafeBytes { bytes in
            var reader = JSONReader(bytes)
            return (try? reader.skip()) != nil && (try? reader.end()) != nil
        }
    }
}
