import WiberBase
import WiberConsumer
import WiberDelivery
import WiberJSON
import WiberJetStream
import WiberPeerProtocol
import WiberShardContext

/// Sends the responses of the JetStream API, and counts them.
final class Responder {
    private let output: ClientOutput
    private let requester: Requester
    private let work: WorkMeter
    /// Gives the large responses their turn.
    let scheduler: ResponseScheduler

    /// The numbers of requests that this node has answered, and of those that failed, by account.
    private(set) var counts: [AccountName: (total: UInt64, errors: UInt64)] = [:]

    /// The number of requests that this node has answered.
    var requestCount: UInt64 { counts.values.reduce(0) { $0 + $1.total } }

    /// The number of those that ended with an error.
    var errorCount: UInt64 { counts.values.reduce(0) { $0 + $1.errors } }

    init(_ shard: ShardContext, _ output: ClientOutput, _ requester: Requester) {
        work = shard.work
        scheduler = ResponseScheduler(shard)
        self.output = output
        self.requester = requester
    }

    /// Answers a request with the fields that `body` writes.
    func respond(to request: APIRequest, _ body: (inout JSONWriter) -> Void) {
        respond(to: request, json: encode(request, body))
    }

    /// Returns a complete response with the fields that `body` writes, and charges it to the turn.
    func encode(_ request: APIRequest, _ body: (inout JSONWriter) -> Void) -> [UInt8] {
        let json = APIResponse.success(request.endpoint, body)
        work.charge(formatted: json.count)
        return json
    }

    /// Answers a request with a complete response.
    func respond(to request: APIRequest, json: [UInt8]) {
        // The limit also applies to local clients, so that all nodes answer alike.
        guard json.count <= RoutedMessage.bodyBytesMax else {
            return fail(request, .responseTooLarge(json.count))
        }
        send(json, headers: request.responseHeaders, to: request.reply, in: request.account)
    }

    /// Returns whether `client_memory` can take a message of `length` bytes in base64.
    func hasSpace(for length: Int) -> Bool { output.hasSpace(for: length / 3 * 4) }

    /// Returns whether a request may be answered now with a stored message of `length` bytes.
    ///
    /// A large one needs memory, a turn with budget left, and a client that has read the last one.
    func mayRespond(to request: APIRequest, length: Int) -> Bool {
        length <= MessageSize.large || !work.isExhausted && canBuffer(length, for: request)
    }

    private func canBuffer(_ length: Int, for request: APIRequest) -> Bool {
        hasSpace(for: length)
            && request.reply.map { output[request.account].reach(of: $0) } != .congested
    }

    /// Answers a request with the stored message that `body` writes, which has `length` bytes.
    func respond(to request: APIRequest, length: Int, _ body: (inout JSONWriter) -> Void) {
        if length > MessageSize.large { work.charge(bytes: max(length, work.budget)) }
        send(APIResponse.success(request.endpoint, body), to: request.reply, in: request.account)
    }

    /// Answers a request with blocks of a backup, which may have a large message.
    func respond(to request: APIRequest, blocks: [UInt8]) {
        // Reading them has used up the turn's budget, so only the memory can refuse them.
        guard blocks.count <= 4 * MessageSize.large || canBuffer(blocks.count, for: request) else {
            return fail(request, .tooManyRequests)
        }
        work.charge(bytes: 2 * blocks.count)
        send(blocks, to: request.reply, in: request.account)
    }

    /// Answers a request with an error.
    func fail(_ request: APIRequest, _ error: APIError) {
        fail(request.endpoint, reply: request.reply, in: request.account, error)
    }

    /// Sends an error to `reply`; `endpoint` is `nil` if the subject addressed none.
    func fail(_ endpoint: Endpoint?, reply: [UInt8]?, in account: AccountName, _ error: APIError) {
        counts[account, default: (0, 0)].errors += 1
        let json = APIResponse.failure(endpoint, error)
        work.charge(formatted: json.count)
        send(json, to: reply, in: account)
    }

    /// Refuses a request with `error`, or a pull or a direct get with `status`.
    ///
    /// An acknowledgement is answered only if its consumer does not exist, because clients take any
    /// other reply for a confirmation.
    func refuse(
        _ message: NATSPublish,
        _ endpoint: Endpoint,
        in account: AccountName,
        _ error: APIError,
        or status: ConsumerStatus
    ) {
        let reply = message.reply.map { Array($0) }
        guard endpoint.isDataPath || endpoint == .directGet else {
            return fail(endpoint, reply: reply, in: account, error)
        }
        guard let reply else { return }
        if status == .noResponders {
            output[account].sendNoResponders(for: message)
        } else if endpoint == .pull {
            output[account].send(status, to: reply)
        } else if endpoint == .directGet {
            let status: DirectGetStatus =
                status == .apiLevelRequired
                ? .apiLevelRequired : error == .tooManyRequests ? .tooManyRequests : .unavailable
            output[account].send(headers: status.headers, to: reply)
        }
    }

    /// Refuses a request that the user's permissions forbid, with the code 403.
    func refuse(
        _ message: NATSPublish,
        _ endpoint: Endpoint,
        in account: AccountName,
        _ reason: Forbidden
    ) {
        let reply = message.reply.map { Array($0) }
        guard endpoint.isDataPath || endpoint == .directGet else {
            return fail(endpoint, reply: reply, in: account, reason.apiError)
        }
        guard let reply else { return }
        // The description of a status has no final period.
        output[account].send(
            headers: Array("NATS/1.0 403 \(reason.text.dropLast())\r\n\r\n".utf8),
            to: reply
        )
    }

    /// Publishes an advisory, at most once.
    func announce(_ json: [UInt8], on subject: String, in account: AccountName) {
        output[account].publish(json, to: Array(subject.utf8))
    }

    /// Passes on a response that its leader has already counted.
    func forward(_ json: [UInt8], to reply: [UInt8], in account: AccountName) {
        if !requester.takeResponse(json, to: reply) {
            output[account].send(headers: nil, payload: json, to: reply)
        }
    }

    private func send(
        _ json: [UInt8],
        headers: [UInt8]? = nil,
        to reply: [UInt8]?,
        in account: AccountName
    ) {
        counts[account, default: (0, 0)].total += 1
        guard let reply, !requester.takeResponse(json, to: reply) else { return }
        output[account].send(headers: headers, payload: json, to: reply)
    }
}

extension APIError {
    fileprivate static func responseTooLarge(_ size: Int) -> APIError {
        APIError(
            500,
            10_023,
            "insufficient resources: the response has \(size) bytes, and the limit is"
                + " \(RoutedMessage.bodyBytesMax). Shorten the metadata, or ask for fewer details."
        )
    }
}
