import WiberBackup
import WiberBase
import WiberJetStream
import WiberMeta
import WiberPeerProtocol
import WiberShardContext

/// The reason why a request to a primary has failed.
struct PrimaryFailure: Error {
    let problem: OriginStatus.Problem
    let text: String
    /// Whether the remote answers, but its role forbids following it.
    var isUnfit = false
    /// Whether the primary has answered later requests, but not this one.
    var isTimeout = false

    private static let advice: [OriginStatus.Problem: String] = [
        .unreachable: "The primary does not answer. If it is lost, run `wiber standby promote`.",
        .denied: "The primary refuses the remote's credentials, permissions or TLS settings. The"
            + " log of the leader of $STANDBY has the reason.",
        .outdated:
            "The remote is not a Wiber cluster that this version can follow. Check its `urls`,"
            + " and run the same version on both clusters.",
    ]

    init(_ problem: OriginStatus.Problem, _ text: String? = nil) {
        (self.problem, self.text) = (problem, text ?? Self.advice[problem] ?? problem.text)
    }

    static let outOfMemory = PrimaryFailure(
        .resources,
        "The primary's topics, consumers or deletions need more memory than this account may use."
            + " Raise its max_disk, or delete some of them on the primary."
    )

    init(refusal: RoleRefusal) {
        self =
            refusal == .replaced ? PrimaryFailure(.replaced) : PrimaryFailure(.denied, refusal.text)
        isUnfit = refusal != .replaced
    }

    init(_ error: APIError) {
        // The standby keeps one such text for each topic.
        let text = String(decoding: error.text.utf8.prefix(512), as: UTF8.self)
        switch error.status {
        case _ where error.code == APIError.streamNotFound.code: self.init(.missing)
        case 400, 403: self.init(.denied, text)
        default: self.init(error.code == 10_039 ? .denied : .unavailable, text)
        }
    }
}

/// Sends a standby's requests to its primary, and calls their completions when its routine runs.
final class PrimaryClient: ExportClient {
    /// The payload of a response, which counts for the account as long as its lease exists.
    struct Payload {
        let bytes: [UInt8]
        let lease: StandbyMemory.Lease
    }

    typealias Response = Result<Payload, PrimaryFailure>

    /// The longest response in JSON, in bytes; a page has 1,024 names of up to 255 bytes.
    private static let jsonBytesMax = 544 << 10

    /// The time that an overtaken request still gets, because the host orders only each channel.
    private static let grace = Instant.Span.seconds(2)
    /// The number of unanswered probes that are remembered.
    private static let probesMax = 64

    private struct Request {
        let sent: Instant
        let completion: (Response) -> Void
        var deadline = Instant.distantFuture
    }

    private let shard: ShardContext
    private let links: OriginLinks
    private let origin: TopicConfiguration.Origin
    private let account: AccountName
    private let storageLimit: () -> UInt64?
    private let wake: () -> Void

    private var channel: OriginChannel?
    private var awaited: [UInt64: Request] = [:]
    private var probes: [(number: UInt64, sent: Instant)] = []
    private var arrived: [(number: UInt64, response: Response)] = []
    private var lastResponse = Instant.zero
    /// The state of the route of the last channel.
    private(set) var link = PrimaryLink()

    init(
        _ remote: ByteString,
        in account: AccountName,
        _ shard: ShardContext,
        _ links: OriginLinks,
        storageLimit: @escaping () -> UInt64? = { nil },
        wake: @escaping () -> Void
    ) {
        var origin = TopicConfiguration.Origin(name: TopicConfiguration.supervisorName)
        origin.remote = remote
        self.origin = origin
        self.account = account
        self.shard = shard
        self.links = links
        self.storageLimit = storageLimit
        self.wake = wake
    }

    convenience init(
        _ target: CopyTarget,
        _ shard: ShardContext,
        _ links: OriginLinks,
        wake: @escaping () -> Void
    ) {
        self.init(
            target.origin.remote,
            in: target.account,
            shard,
            links,
            storageLimit: { target.storageLimit },
            wake: wake
        )
    }

    /// Returns whether a large response may be asked for now, and wakes the routine later otherwise.
    func takeTurn() -> Bool {
        let channel = openChannel()
        return links.takeTurn(channel, among: link.turnCount)
    }

    func endTurn() { if let channel { links.endTurn(of: channel) } }

    func ask(_ endpoint: String, _ payload: [UInt8], completion: @escaping (Response) -> Void) {
        let channel = openChannel()
        awaited[channel.nextRequest] = Request(sent: shard.now, completion: completion)
        // Without a remote, the request would go to the account's own clients.
        guard channel.route.remote != nil else { return channel.fail(.unknownRemote) }
        _ = channel.request(endpoint, payload)
    }

    /// Ends the requests that have a response, and those that will get none.
    func run() {
        let responses = arrived
        arrived = []
        for (number, response) in responses {
            guard let request = awaited.removeValue(forKey: number) else { continue }
            lastResponse = shard.now
            request.completion(response)
        }
        let problem = channel?.failure ?? (reviewRequests() ? nil : .unreachable)
        let failed = awaited.filter { problem != nil || $0.value.deadline <= shard.now }
        for number in failed.keys { awaited[number] = nil }
        // The channel itself may be broken, if it has lost everything for that long.
        let isBroken = awaited.isEmpty && failed.values.contains { $0.sent >= lastResponse }
        if problem != nil || isBroken { close(hasFailed: true) }
        for (_, request) in failed.sorted(by: { $0.key < $1.key }) {
            var failure = PrimaryFailure(problem ?? .unavailable)
            failure.isTimeout = problem == nil
            request.completion(.failure(failure))
        }
    }

    func close(hasFailed: Bool = false) {
        if let channel = channel.take() { links.close(channel, hasFailed: hasFailed) }
        awaited = [:]
        arrived = []
        probes = []
    }

    /// Gives the lost requests a deadline, and returns `false` if the primary is silent.
    private func reviewRequests() -> Bool {
        guard let channel, let oldest = awaited.values.map(\.sent).min() else { return true }
        guard !link.isSilent(since: oldest, at: shard.now) else { return false }
        for (number, request) in awaited where link.hasOvertaken(requestOf: request.sent) {
            awaited[number]?.deadline = min(request.deadline, shard.now + Self.grace)
        }
        if link.takeProbe(forRequestOf: oldest, at: shard.now) {
            probes = probes.suffix(Self.probesMax - 1) + [(channel.nextRequest, shard.now)]
            // The primary refuses this at once, and it needs no further permission.
            _ = channel.request(
                Endpoint.streamExport.path(TopicConfiguration.supervisorName),
                Array("{}".utf8)
            )
        }
        return true
    }

    private func response(from payload: UnsafeRawBufferPointer) -> Response {
        if !Block.starts(payload) {
            guard payload.count <= Self.jsonBytesMax else {
                return .failure(PrimaryFailure(.denied, "The primary's response is too long."))
            }
            shard.work.charge(formatted: payload.count)
            if let error = APIError(response: Array(payload)) {
                return .failure(PrimaryFailure(error))
            }
        }
        guard
            let lease = links.standbyMemory.lease(
                payload.count,
                for: account,
                storageLimit: storageLimit()
            )
        else { return .failure(.outOfMemory) }
        return .success(Payload(bytes: Array(payload), lease: lease))
    }

    private func openChannel() -> OriginChannel {
        if let channel { return channel }
        let new = links.open(OriginRoute(to: origin, in: account, shard), wake: wake)
        new.onResponse = { [unowned self] number, message in
            let sent = awaited[number]?.sent ?? probes.first { $0.number == number }?.sent
            link.didAnswer(requestOf: sent ?? .zero)
            guard awaited[number] != nil, arrived.count < awaited.count else { return }
            arrived.append((number, response(from: message.payload)))
        }
        channel = new
        link = links.primary(on: new.route)
        return new
    }
}
