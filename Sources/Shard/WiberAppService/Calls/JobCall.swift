import WiberAppProtocol
import WiberBase
import WiberFrontend
import WiberJetStream
import WiberShardContext

/// Reads or changes one job.
struct JobCall {
    private let exchange: Exchange
    private let endpoint: Endpoint
    private var queue: QueueRequest
    private var request = JobRequest()

    init(_ endpoint: Endpoint, _ call: Call, _ exchange: Exchange) throws(Problem) {
        self.exchange = exchange
        self.endpoint = endpoint
        queue = try QueueRequest(endpoint, call, exchange)
        let id = call.arguments.second
        guard id.count <= JobIdentity.idLengthMax, id.withUnsafeBytes(UTF8Check.isValid) else {
            throw .malformed("Invalid job ID: use up to \(JobIdentity.idLengthMax) bytes of UTF-8.")
        }
        request.id = String(decoding: id, as: UTF8.self)
        request.skips = call.route == .skipJob
        // A leader of release 0.4 would ignore that field, and cancel the job.
        if request.skips { try exchange.requireCurrentLevel(for: "Workflows need") }
        if endpoint == .jobInfo,
            let wait = try call.duration(
                .wait,
                atMost: Instant.Span(nanoseconds: JobRequest.waitMax)
            )
        {
            request.wait = wait.nanoseconds
            queue.wait = wait.nanoseconds
        }
        guard endpoint == .jobReschedule else { return }
        guard let delay = call[.delay], (1...64).contains(delay.count) else {
            throw .malformed("Give `delay`: a duration from now such as 90s, or an RFC 3339 time.")
        }
        // A query decodes the sign of an offset such as +01:00 as a space.
        guard delay.dropLast("01:00".utf8.count).last != UInt8(ascii: " ") else {
            throw .malformed("Invalid `delay`: write the + of a time zone offset as %2B in a URL.")
        }
        request.delay = String(decoding: delay, as: UTF8.self)
    }

    func start() throws(Problem) {
        try queue.send(JobRequest.table.encode(request)) { reply throws(APIError) in
            guard endpoint != .jobGet else { return try answer(withMessageIn: reply) }
            let job = try JobStatus.table.decode(reply)
            exchange.respond(Response(200) { JobStatus.table.write(job, into: &$0) })
        }
    }

    private func answer(withMessageIn reply: [UInt8]) throws(APIError) {
        exchange.context.shard.work.charge(bytes: 8 * reply.count)
        guard let job = try RemoteMessage(response: reply) else { throw .messageNotFound }
        var response = MessageFields.response(headers: job.headers, payload: job.payload)
        response.add(subject: job.subject)
        exchange.client.didWriteMessage(bytes: job.payload.count)
        exchange.context.shard.work.charge(formatted: job.headers.count)
        exchange.respond(response)
    }
}
