import WiberBase
import WiberSQS

/// An SDK of SQS, which signs one request at a time, and repeats it with the same invocation ID.
final class SQSClient {
    /// Gets the last response, or `nil` if that was lost.
    typealias Handler = (SQSResponse?, World) -> Void

    private struct Call {
        let request: SQSRequest
        let invocation: String
        let style: SQSRequest.Style
        let handler: Handler
        var attempt = 0
    }

    private static let millisecond: UInt64 = 1_000_000

    var signer: RequestSigner
    /// The machine for new connections; `nil` for a random one.
    var machineIndex: Int?
    /// Whether the client sometimes drops its connection, or ignores a response.
    var losesResponses = true
    var attemptsMax = 4
    private let connection: AppConnection
    private let checker: SQSChecker
    private var random: RandomSource
    private var call: Call?
    private var callCount = 0
    /// Grows at the end of each attempt, which cancels its timers.
    private var epoch = 0

    init(name: String, _ signer: RequestSigner, _ checker: SQSChecker, seed: UInt64) {
        self.signer = signer
        self.checker = checker
        random = RandomSource(seed: seed)
        connection = AppConnection(name: name, seed: random.next())
    }

    var name: String { connection.client.name }
    var isBusy: Bool { call != nil }

    func disconnect(_ world: World) { connection.client.disconnect(world) }

    /// Sends a request until it has a response that is not a temporary failure, or gives up.
    func send(_ request: SQSRequest, _ world: World, then handler: @escaping Handler) {
        callCount += 1
        call = Call(
            request: request,
            invocation: "\(name)-\(callCount)",
            style: random.pick(SQSRequest.Style.allCases) ?? .json,
            handler: handler
        )
        attempt(world)
    }

    private func attempt(_ world: World) {
        call?.attempt += 1
        guard let call else { return }
        if connection.client.link == nil, let machineIndex {
            connection.client.connect(world, to: machineIndex)
        } else if connection.client.link == nil {
            connection.client.reconnect(world)
        }
        let start = world.now
        let text = call.request.text(call.style, invocation: call.invocation, signer, at: start)
        world.trace.record("sent", node: name, [("request", text)], start)
        let isIgnored = losesResponses && random.chance(perMille: 60)
        connection.send(text, world) { [unowned self] response, world in
            let parsed = parse(response, to: call, since: start, world)
            if isIgnored { disconnect(world) }
            finish(with: isIgnored ? nil : parsed, world)
        }
        // A short timeout lets an attempt overlap with the one before.
        let timeouts: [UInt64] = [random.draw(0...10), 1_000] + Array(repeating: 15_000, count: 12)
        let timeout = losesResponses ? random.pick(timeouts) ?? 0 : 60_000
        watch(until: start + timeout * Self.millisecond, world)
    }

    private func watch(until end: UInt64, _ world: World) {
        world.at(min(end, world.now + 100 * Self.millisecond)) { [self, start = epoch] world in
            guard epoch == start else { return }
            if connection.isBusy, world.now < end { return watch(until: end, world) }
            if let call { checker.didNotAnswer(call.request, of: name, world) }
            disconnect(world)
            finish(with: nil, world)
        }
    }

    private func parse(
        _ raw: AppConnection.Response,
        to call: Call,
        since start: UInt64,
        _ world: World
    ) -> SQSResponse? {
        let body = String(decoding: raw.body, as: UTF8.self)
        let facts = [("status", "\(raw.status)"), ("body", body)]
        world.trace.record("received", node: name, facts, world.now)
        world.statistics.operations += 1
        var response = SQSResponse(raw, to: call.request.operation, isJSON: call.style.isJSON)
        response?.start = start
        response?.attempt = call.attempt
        SQSCheck.responses.require(response != nil, "\(name) gets \(raw.status) \(body)", world)
        if let response { checker.didAnswer(response, of: name, world) }
        return response
    }

    private func finish(with response: SQSResponse?, _ world: World) {
        epoch += 1
        guard let call else { return }
        guard response?.status ?? 503 == 503, call.attempt < attemptsMax else {
            self.call = nil
            return call.handler(response, world)
        }
        world.statistics.features.sqs.retries += 1
        if random.chance(perMille: 500) { disconnect(world) }
        let pause = random.draw(0...(50 * Self.millisecond) << call.attempt)
        world.after(pause) { [self] in attempt($0) }
    }
}
