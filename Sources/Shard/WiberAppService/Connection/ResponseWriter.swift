import WiberAppProtocol
import WiberBase
import WiberSQS
import WiberShardContext

/// Completes and counts all responses of the port, and applies the rules for web pages (CORS).
final class ResponseWriter {
    let sqs: SQSWriter
    private let settings: AppSettings
    private let shard: ShardContext
    private var date = (second: UInt64.max, text: [UInt8]())
    private let descriptionPath: ArraySlice<UInt8> = ArraySlice(Route.describe.path.utf8)
    private lazy var description = OpenAPI.document(version: shard.configuration.version)
    private var counts = (all: UInt64(0), refused: UInt64(0), failed: UInt64(0))

    init(_ settings: AppSettings, _ shard: ShardContext) {
        self.settings = settings
        self.shard = shard
        sqs = SQSWriter(shard)
    }

    /// Returns the response to a request that is the same for every user; `nil` for any other.
    func publicResponse(to head: RequestHead) -> Response? {
        // A page can send a request even if it may not read the response.
        if let origin = head["origin"], !admits(origin) {
            let text =
                "Pages of \(origin.shown) may not use this port. Add that origin to"
                + " app.allowed_origins in the configuration."
            return Problem(403, "bad_origin", text).response
        }
        if head.verb == .options {
            var response = Response(204)
            response.add("Access-Control-Allow-Methods", text: "GET, HEAD, POST, PUT, DELETE")
            response.add("Access-Control-Max-Age", text: "7200")
            if let names = head["access-control-request-headers"] {
                response.add("Access-Control-Allow-Headers", bytes: Array(names))
            }
            return response
        }
        guard head.path == descriptionPath else { return nil }
        do { _ = try Call(head) } catch { return error.response }
        return description
    }

    /// Returns the response for a failure.
    ///
    /// A browser's `EventSource` gives up for good after any status but 200. It therefore gets a
    /// transient failure as a stream that ends at once, after which it connects again.
    func response(for problem: Problem, to head: RequestHead) -> Response {
        guard problem.isTransient, head["accept"]?.isSpelling(of: "text/event-stream") == true,
            (try? Call(head))?.route == .events
        else { return problem.response }
        let event = EventWriter.event("end", id: nil, problem.write)
        var response = Response(200, body: Array("retry: 1000\n".utf8) + event)
        response.type = "text/event-stream"
        return response
    }

    /// Appends a whole response; `head` is `nil` if the request could not be read.
    func write(
        _ response: Response,
        to head: RequestHead?,
        closes: Bool,
        into output: inout [UInt8]
    ) {
        if let problem = response.problem, let head, head.isSQS {
            return write(
                sqs.response(for: problem, to: head),
                to: head,
                closes: closes,
                into: &output
            )
        }
        writeStart(response, to: head, closes: closes, into: &output)
        if response.status != 204, response.status != 304 {
            output.appendLiteral("Content-Length: ")
            output.appendDecimal(UInt64(response.body.count))
            output.appendLiteral("\r\n")
        }
        output.appendLiteral("\r\n")
        if head?.verb != .head { output += response.body }
        shard.work.charge(bytes: response.body.count + 4 * response.fields.count + 512)
    }

    /// Appends the head of an event stream, which ends with its connection.
    func writeHeadOfEvents(to head: RequestHead, into output: inout [UInt8]) {
        writeStart(Response(200), to: head, closes: true, into: &output)
        // Without the last field, nginx holds events back until its buffer is full.
        output.appendLiteral("Content-Type: text/event-stream\r\nX-Accel-Buffering: no\r\n")
        if !head.isLegacy { output.appendLiteral("Transfer-Encoding: chunked\r\n") }
        output.appendLiteral("\r\n")
    }

    private func writeStart(
        _ response: Response,
        to head: RequestHead?,
        closes: Bool,
        into output: inout [UInt8]
    ) {
        counts.all += 1
        if response.status >= 500 {
            counts.failed += 1
        } else if response.status >= 400 {
            counts.refused += 1
        }
        let second = shard.time.wall.rawValue / 1_000_000_000
        if date.second != second { date = (second, Response.date(shard.time.wall)) }
        output.reserveCapacity(output.count + response.fields.count + response.body.count + 256)
        response.writeStart(into: &output)
        output.appendLiteral("Date: ")
        output += date.text
        output.appendLiteral("\r\nCache-Control: no-store\r\n")
        if closes {
            output.appendLiteral("Connection: close\r\n")
        } else if head?.isLegacy == true {
            output.appendLiteral("Connection: keep-alive\r\n")
        }
        guard let origin = head?["origin"], admits(origin) else { return }
        output.appendLiteral("Access-Control-Allow-Origin: ")
        output += origin
        output.appendLiteral("\r\nAccess-Control-Expose-Headers: *\r\nVary: Origin\r\n")
    }

    private func admits(_ origin: ArraySlice<UInt8>) -> Bool {
        guard origin.count <= 300 else { return settings.sites.admitsAnyOrigin }
        shard.work.charge(formatted: origin.count)
        return settings.sites.lists(origin: String(decoding: origin, as: UTF8.self))
    }

    var metrics: [Metric] {
        [
            .counter("wiber_app_requests_total", "Requests to the application port.", counts.all),
            .counter(
                "wiber_app_requests_refused_total",
                "Requests to the application port that got a status from 400 to 499.",
                counts.refused
            ),
            .counter(
                "wiber_app_requests_failed_total",
                "Requests to the application port that got a status from 500 on.",
                counts.failed
            ),
        ] + sqs.metrics
    }
}
