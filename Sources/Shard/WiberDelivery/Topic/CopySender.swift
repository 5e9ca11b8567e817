import WiberBase
import WiberConsumer
import WiberPeerProtocol
import WiberRaft
import WiberReplica
import WiberShardContext
import WiberTransport

/// Copies a topic's volatile consumers to the memory of the other replicas.
///
/// New and deleted consumers are sent at the end of the turn, and positions once a second. A new
/// leader continues from its copy, so ordered clients need not wait for missed heartbeats.
final class CopySender: Routine {
    private let context: DeliveryContext
    private let peers: PeerTable
    private let links: PeerTransport
    private let group: Group

    private static let interval = Instant.Span.seconds(1)

    /// The volatile consumers, by their number.
    private var consumers: [UInt64: ConsumerRunner] = [:]
    private var changed: [ConsumerRunner] = []
    private var deleted: [UInt64] = []
    /// For each member with a complete copy, the link on which it was sent.
    private var copiedOn: [NodeID: ConnectionID] = [:]

    init(_ context: DeliveryContext, _ slot: GroupSlot) {
        self.context = context
        peers = context.lower.transport.peers
        links = context.lower.transport.links
        group = context.lower.replicas.groups[slot]
        super.init()
        owner = group.account
    }

    func add(_ consumer: ConsumerRunner) { consumers[consumer.number] = consumer }

    func remove(_ consumer: ConsumerRunner) {
        consumers[consumer.number] = nil
        deleted.append(consumer.definition.id)
        context.scheduler.wake(self)
    }

    /// Removes a consumer that goes on as a logged one.
    func release(_ consumer: ConsumerRunner) {
        remove(consumer)
        consumer.isListedAsChanged = false
    }

    /// Schedules the sending of a consumer's changes, at once if they concern its definition.
    func noteChanges(of consumer: ConsumerRunner, isDefinition: Bool) {
        if !consumer.isListedAsChanged { changed.append(consumer) }
        consumer.isListedAsChanged = true
        guard !isDefinition else { return context.scheduler.wake(self) }
        context.scheduler.wake(self, by: context.shard.now + Self.interval)
    }

    /// Sends a complete copy soon to each member that is new, or has a new link.
    func checkMembers() {
        if recipients.contains(where: { copiedOn[$0.member] != $0.link }) {
            context.scheduler.wake(self)
        }
    }

    /// Records that recreate all consumers.
    var completeCopy: [[UInt8]] {
        var writer = RecordWriter()
        for consumer in consumers.values.sorted(by: { $0.number < $1.number }) {
            consumer.writeCheckpoint(to: &writer)
        }
        return writer.pieces
    }

    func close() {
        context.scheduler.cancel(self)
        (consumers, changed) = ([:], [])
    }

    override func run() {
        var writer = RecordWriter()
        for id in deleted { writer.delete(id: id) }
        for consumer in changed where consumer.isVolatile {
            consumer.isListedAsChanged = false
            if !consumer.isCancelled { consumer.writeChanges(to: &writer) }
        }
        (deleted, changed) = ([], [])
        let before = copiedOn
        copiedOn = [:]  // A member that misses these changes needs a complete copy.
        for (member, peerIndex, link) in recipients {
            let isNew = before[member] != link
            let pieces = isNew ? [[]] + completeCopy : writer.pieces
            for (index, records) in pieces.enumerated() {
                let copies = ConsumerCopies(
                    group: group.id,
                    term: group.raft?.currentTerm ?? .zero,
                    replacesAll: isNew && index == 0,
                    records: records
                )
                links.send(.consumerCopies(copies), to: peerIndex)
            }
            copiedOn[member] = link
        }
    }

    /// The other members that take frames now.
    private var recipients: [(member: NodeID, peerIndex: PeerIndex, link: ConnectionID)] {
        group.members.compactMap { member in
            guard let index = peers.index(of: member), peers[index].reach >= .congested,
                let link = peers[index].openLink
            else { return nil }
            return (member, index, link)
        }
    }
}
