import WiberBase
import WiberBroker
import WiberJetStream
import WiberReplica
import WiberShardContext

/// Takes over the requests that wait for the end of a job, on the node of their client
/// (docs/design/jobs.md#results).
///
/// A leader that dies tells nobody. This node therefore asks itself, and gives each new leader the
/// time that is left of the wait.
final class JobWaits {
    /// The time after the end of the wait at which the request fails.
    static let graceTime: Instant.Span = .seconds(5)
    /// The size of the longest request that is kept, whose ID may have an escape for each byte.
    private static let payloadBytesMax: Int = 8 * JobIdentity.idLengthMax

    private let shard: ShardContext
    private let groups: GroupTable
    private let publisher: Publisher
    private let requester: Requester
    private let responder: Responder
    private let lane: RequestLane

    init(_ lower: JetStreamDependencies, _ responder: Responder) {
        shard = lower.shard
        groups = lower.replicas.groups
        publisher = lower.broker.publisher
        requester = lower.requester
        lane = RequestLane(shard, lower.steps, limit: QueueTasks.waitsMax)
        self.responder = responder
    }

    var queueLimits: [QueueLimit] { [lane.queueLimit("waits for jobs")] }

    /// Reads the payload of a `JOB.INFO`, if it has a valid wait.
    static func waiting(_ payload: some Collection<UInt8>) -> JobRequest? {
        // Most requests have no wait, which shows without decoding them.
        guard payload.count <= payloadBytesMax,
            payload.contains(where: { $0 == UInt8(ascii: "w") || $0 == UInt8(ascii: "\\") }),
            let query = try? JobRequest.table.decode(Array(payload)),
            (1...JobRequest.waitMax).contains(query.wait), !query.isForMany, query.delay.isEmpty
        else { return nil }
        return query
    }

    /// Takes over a `JOB.INFO` with a valid wait, or returns `false` for any other.
    func take(_ message: NATSPublish, _ slot: GroupSlot) -> Bool {
        guard let inbox = message.reply, let query = Self.waiting(message.payload) else {
            return false
        }
        let reply: [UInt8] = Array(inbox)
        let account: AccountName = groups[slot].account
        let end: Instant = shard.now + Instant.Span(nanoseconds: query.wait)
        let patience: Instant.Span = (end + Self.graceTime).since(shard.now)
        let (start, payload): (Instant, [UInt8]) = (shard.now, Array(message.payload))
        var request = NodeRequest(Array(message.subject), [], in: account, patience: patience)
        request.isDirect = true
        request.heldUntil = end
        requester.send(request, in: lane) { [shard, publisher] copy in
            var rest: JobRequest = query
            rest.wait = end.since(min(end, shard.now)).nanoseconds
            let json: [UInt8] = shard.now == start ? payload : JobRequest.table.encode(rest)
            json.withUnsafeBytes { payload in
                var shortened: NATSPublish = copy
                shortened.payload = payload
                publisher.submit(request: LeaderRequest(shortened), slot)
            }
            return true
        } then: { [responder] outcome in
            switch outcome {
            case .reply(let response): responder.forward(response.payload, to: reply, in: account)
            case .refused(let error):
                let refusal: APIError = error == .tooManyRequests ? .tooManyJobWaits : error
                responder.fail(.jobInfo, reply: reply, in: account, refusal)
            case .silence: responder.fail(.jobInfo, reply: reply, in: account, .unavailable)
            }
        }
        return true
    }
}
