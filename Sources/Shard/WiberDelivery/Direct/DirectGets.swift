package import WiberBase
import WiberBroker
import WiberCluster
import WiberJetStream
import WiberReplica
package import WiberShardContext

/// Answers `DIRECT.GET` requests from this node's replicas (docs/design/reads.md#direct-gets).
///
/// A request is answered only after a read index, so it sees every write that was acknowledged
/// before it was sent (docs/design/reads.md#linearizable-reads).
package final class DirectGets {
    let context: DeliveryContext
    let remainders: BatchRemainders
    private let groups: GroupTable
    private let publisher: Publisher
    private let topicSync: TopicSync

    /// The maximum memory for all requests in progress, in bytes.
    private static let bytesMax = 64 << 20

    /// The requests that wait for a read index, by topic.
    private var queues: [GroupID: DirectGetQueue] = [:]
    private var budget: SharedBudget
    /// The buffer in which the headers of each reply are built.
    var headers: [UInt8] = []
    /// The number of requests that this node has answered from its own replicas.
    var answeredCount: UInt64 = 0

    init(_ context: DeliveryContext) {
        self.context = context
        remainders = BatchRemainders(context)
        budget = SharedBudget(limit: Self.bytesMax, context.shard.tenancy)
        groups = context.lower.replicas.groups
        publisher = context.lower.broker.publisher
        topicSync = context.lower.cluster.topicSync
    }

    /// Takes a request from a client of this node, and passes it on if it has no replica.
    package func submit(_ message: NATSPublish, _ slot: GroupSlot) {
        guard groups[slot].raft != nil, !topicSync.mayBeDeleted(slot) else {
            return publisher.submit(request: LeaderRequest(message), slot)
        }
        perform(message, slot)
    }

    /// Answers a request from this node's replica.
    package func perform(_ message: NATSPublish, _ slot: GroupSlot) {
        guard let reply = message.reply else { return }
        guard let subject = JetStreamSubject(message.subject) else { return }
        // A request with another name is one that this mirror answers for its origin.
        let isOwn: Bool = groups[slot].nameBytes.isEqual(to: subject.stream)
        let isAllowed: Bool = groups.withSettings(slot) {
            isOwn ? $0.stream.allowsDirectGet : $0.stream.copying.isMirrorDirect
        }
        guard isAllowed else {
            return context.output[groups[slot].account].sendNoResponders(for: message)
        }
        do {
            let request = try DirectGetRequest(
                subject: subject.afterStream,
                payload: message.payload
            )
            let id = groups[slot].id
            let get = DirectGet(
                request,
                message,
                reply: Array(reply),
                group: groups[slot],
                in: self
            )
            guard get.charge() else { return get.finish(.tooManyRequests) }
            if let queue = queues[id] { return queue.add(get) }
            let queue = DirectGetQueue(id, in: self)
            queue.owner = get.owner
            queues[id] = queue
            queue.add(get)
        } catch {
            context.output[groups[slot].account].send(headers: error.headers, to: Array(reply))
        }
    }

    /// Forgets the queue of a topic, which is empty.
    func removeQueue(of group: GroupID) { queues[group] = nil }

    /// Changes the memory in use, unless that would exceed the limit or the account's share.
    func reserve(_ bytes: Int, for account: AccountName) -> Bool {
        guard budget.admits(bytes, in: account) else { return false }
        budget.charge(bytes, to: account)
        return true
    }

    /// The current size and the limit of the requests in progress.
    package var queueLimits: [QueueLimit] {
        [QueueLimit("bytes of direct gets", budget.used, limit: Self.bytesMax)]
    }

    var metrics: [Metric] {
        [
            .counter(
                "wiber_direct_gets_total",
                "Direct get requests answered from this node's replicas.",
                answeredCount
            ),
            .gauge(
                "wiber_direct_get_bytes",
                "Memory used by direct gets in progress, in bytes.",
                budget.used
            ),
        ]
    }
}
