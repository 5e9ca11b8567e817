package import WiberBase
import WiberBroker
import WiberJetStream
import WiberReplica
import WiberShardContext

/// Keeps the requests that wait for the end of a job, on the node of their client
/// (docs/design/jobs.md#results).
///
/// A leader that dies tells nobody. This node therefore gets the response itself, and until then
/// repeats the request for each new leader.
package final class JobWaitRelay {
    private final class Wait {
        let subject: [UInt8]
        let request: JobRequest
        let reply: [UInt8]
        let account: AccountName
        let group: GroupID
        let end: Instant
        /// The reply subject of the requests to the leader.
        var address: [UInt8] = []
        /// The leader that has the request, if one was known.
        var leader: NodeID?
        var term: Term?
        /// The time at which the request is repeated, even for the same leader.
        var repeatAt = Instant.distantFuture

        init(_ message: NATSPublish, _ request: JobRequest, to group: Group, until end: Instant) {
            subject = Array(message.subject)
            reply = message.reply.map { Array($0) } ?? []
            account = group.account
            self.group = group.id
            self.request = request
            self.end = end
        }
    }

    /// The time that a leader has for its response, after the end of the wait.
    private static let responseTime = Instant.Span.seconds(2)
    /// The time after the end of the wait at which the request fails.
    private static let graceTime = Instant.Span.seconds(5)
    private static let retryPause = Instant.Span.milliseconds(200)
    /// The size of the longest request that is kept, whose ID may have an escape for each byte.
    private static let payloadBytesMax = 8 * JobIdentity.idLengthMax

    private let shard: ShardContext
    private let groups: GroupTable
    private let publisher: Publisher
    private let gateway: APIGateway
    private let responder: Responder
    private var budget: SharedBudget
    /// The requests that have no response yet, by the token in their ``Wait/address``.
    private var waits: [UInt64: Wait] = [:]

    init(_ lower: JetStreamDependencies, _ responder: Responder, _ gateway: APIGateway) {
        shard = lower.shard
        groups = lower.replicas.groups
        publisher = lower.broker.publisher
        budget = SharedBudget(limit: QueueTasks.waitsMax, shard.tenancy)
        self.responder = responder
        self.gateway = gateway
        gateway.onOtherResponse = { [unowned self] in receive($1, for: $0) }
    }

    var isBusy: Bool { !waits.isEmpty }

    var queueLimits: [QueueLimit] {
        [QueueLimit("waits for jobs", waits.count, limit: QueueTasks.waitsMax)]
    }

    /// Takes over a `JOB.INFO` with a valid wait, or returns `false` for any other.
    func take(_ message: NATSPublish, _ slot: GroupSlot) -> Bool {
        guard message.reply != nil, message.payload.count <= Self.payloadBytesMax,
            let request = try? JobRequest.table.decode(Array(message.payload)),
            (1...JobRequest.waitMax).contains(request.wait), !request.isForMany,
            request.delay.isEmpty
        else { return false }
        let end = shard.now + Instant.Span(nanoseconds: request.wait)
        let wait = Wait(message, request, to: groups[slot], until: end)
        guard budget.admits(1, in: wait.account) else {
            responder.fail(.jobInfo, reply: wait.reply, in: wait.account, .tooManyJobWaits)
            return true
        }
        let token = shard.token()
        wait.address = gateway.reply(for: token)
        waits[token] = wait
        budget.charge(1, to: wait.account)
        gateway.handOver(wait.reply)
        send(wait, slot)
        return true
    }

    /// Repeats the requests that a node has, because a request or a response may be lost.
    package func linkEnded(_ node: NodeID) {
        for wait in waits.values where wait.leader == node {
            wait.repeatAt = shard.now + Self.retryPause
        }
    }

    /// Repeats the requests whose leader has changed, and fails those that are overdue.
    func sweep() {
        guard isBusy else { return }
        shard.work.charge(steps: waits.count)
        for token in waits.filter({ isDue($0.value) }).keys.sorted() {
            guard let wait = waits[token] else { continue }
            guard let slot = groups.slotOfGroup[wait.group] else {
                finish(token, APIResponse.failure(.jobInfo, .streamNotFound))
                continue
            }
            if shard.now < wait.end + Self.graceTime {
                send(wait, slot)
            } else {
                finish(token, APIResponse.failure(.jobInfo, .unavailable))
            }
        }
    }

    private func isDue(_ wait: Wait) -> Bool {
        guard let slot = groups.slotOfGroup[wait.group], wait.repeatAt > shard.now else {
            return true
        }
        guard let leader = groups[slot].leader else { return false }
        if wait.leader == nil {
            // The request has waited on this node until there was a leader.
            wait.leader = leader
            wait.term = groups[slot].term
        }
        return leader != wait.leader || groups[slot].term != wait.term
    }

    private func send(_ wait: Wait, _ slot: GroupSlot) {
        var request = wait.request
        request.wait = wait.end > shard.now ? wait.end.since(shard.now).nanoseconds : 0
        wait.leader = groups[slot].leader
        wait.term = groups[slot].term
        wait.repeatAt = max(wait.end, shard.now) + Self.responseTime
        shard.work.charge(steps: 32)
        let payload = JobRequest.table.encode(request)
        StoredRequest(subject: wait.subject, reply: wait.address, payload: payload).withRequest {
            publisher.submit(request: $0, slot)
        }
    }

    private func receive(_ json: [UInt8], for token: UInt64) {
        guard let wait = waits[token] else { return }
        guard APIError(response: json)?.code == APIError.unavailable.code else {
            return finish(token, json)
        }
        wait.repeatAt = min(wait.repeatAt, shard.now + Self.retryPause)
    }

    private func finish(_ token: UInt64, _ json: [UInt8]) {
        guard let wait = waits.removeValue(forKey: token) else { return }
        budget.charge(-1, to: wait.account)
        responder.forward(json, to: wait.reply, in: wait.account)
    }
}
