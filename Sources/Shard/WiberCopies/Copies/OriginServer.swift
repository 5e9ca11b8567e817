import WiberBase
import WiberConsumer
import WiberDelivery
import WiberPeerProtocol
import WiberReplica
import WiberShardContext
import WiberTransport

/// Serves the mirrors and sources of the topics that this node leads.
final class OriginServer {
    private let context: CopyContext
    private let groups: GroupTable
    private let consumers: ConsumerService
    let copyConsumers: CopyConsumers
    /// Takes the replies for this node's own copies.
    var receiveLocally: (OriginReply) -> Void = { _ in }

    private static let readersMax = 1 << 16

    /// One origin of one copy, which has at most one request in progress.
    private struct Feed: Hashable, Comparable {
        let copy: GroupID
        let key: UInt64

        static func < (left: Self, right: Self) -> Bool {
            (left.copy, left.key) < (right.copy, right.key)
        }
    }

    /// The requests in progress, by the slot of their origin.
    private var readers: [GroupSlot: [Feed: OriginReader]] = [:]
    private var places: SharedBudget

    init(_ context: CopyContext, _ consumers: ConsumerService) {
        self.context = context
        groups = context.lower.replicas.groups
        self.consumers = consumers
        copyConsumers = CopyConsumers(consumers)
        places = SharedBudget(limit: Self.readersMax, context.shard.tenancy)
    }

    /// Starts to answer a request, which replaces any earlier one for the same origin of that copy.
    func receive(_ request: OriginRequest, from node: NodeID) {
        // A copy in another account uses the places of that account.
        let owner = request.copy == OriginRequest.noCopy ? request.origin : request.copy
        let account = groups.slotOfGroup[owner].map { groups[$0].account } ?? .global
        guard let slot = groups.slotOfGroup[request.origin], let topic = consumers[slot],
            places.admits(1, in: account)
        else { return send(OriginReply(request: request.request, problem: .unavailable), to: node) }
        var request = request
        if let problem = copyConsumers.follow(&request, topic) {
            return send(OriginReply(request: request.request, problem: problem), to: node)
        }
        let feed = Feed(copy: request.copy, key: request.key)
        readers[slot]?[feed]?.fail(.unavailable)
        let reader = OriginReader(request, from: node, slot, context) { [unowned self] reply in
            readers[slot]?[feed] = nil
            if readers[slot]?.isEmpty == true { readers[slot] = nil }
            places.charge(-1, to: account)
            send(reply, to: node)
        }
        if !request.consumer.isEmpty, let consumer = topic[request.consumer] {
            let settings = consumer.definition.configuration
            reader.isOutdated = {
                consumer.isCancelled || consumer.definition.configuration != settings
            }
        }
        readers[slot, default: [:]][feed] = reader
        places.charge(1, to: account)
        context.scheduler.wake(reader)
    }

    /// Wakes the requests that wait for messages.
    func didApply(_ chunk: Chunk, in slot: GroupSlot) {
        guard chunk.header.count > 0 else { return }
        for reader in sortedReaders(slot) { context.scheduler.wake(reader) }
    }

    /// Ends the requests for a topic that this node no longer leads.
    func stopLeading(_ slot: GroupSlot) {
        copyConsumers.reset(slot)
        for reader in sortedReaders(slot) { reader.fail(.unavailable) }
    }

    private func sortedReaders(_ slot: GroupSlot) -> [OriginReader] {
        guard !readers.isEmpty, let found = readers[slot] else { return [] }
        context.shard.work.charge(steps: 4 * found.count)
        return found.sorted { $0.key < $1.key }.map(\.value)
    }

    private func send(_ reply: OriginReply, to node: NodeID) {
        guard node != context.shard.selfID else { return receiveLocally(reply) }
        guard let index = context.lower.transport.peers.index(of: node) else { return }
        context.lower.transport.links.send(.originReply(reply), to: index)
    }

    var queueLimits: [QueueLimit] {
        [QueueLimit("requests of mirrors and sources", places.used, limit: Self.readersMax)]
    }
}
