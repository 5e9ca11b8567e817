package import WiberBase
import WiberBroker
package import WiberConsumer
import WiberJetStream
import WiberReplica

/// A client that has pulled messages, on the node that has its connection
/// (docs/design/jobs.md#known-workers).
package final class WorkerConnection {
    private let identity: WorkerIdentity
    private let encoded: [UInt8]
    private let account: AccountName
    /// The queues whose leaders must hear of the end of the connection.
    private var queues: Set<GroupSlot> = []

    package init(_ identity: WorkerIdentity, in account: AccountName) {
        self.identity = identity
        self.account = account
        encoded = identity.encoded
    }

    /// An estimate of the memory that grows with the client's requests, in bytes.
    package var memoryBytes: Int { 16 * queues.count }

    /// Returns the encoded identity for a queue, which learns only the account of a foreign worker.
    func introduce(to slot: GroupSlot, of owner: AccountName) -> [UInt8] {
        if identity.node != nil { queues.insert(slot) }
        guard owner != account else { return encoded }
        let name = "(account \(account))"
        return WorkerIdentity(id: identity.id, node: identity.node, name: name, address: "").encoded
    }

    /// Tells the leaders of the worker's queues that its connection has closed.
    ///
    /// The report is not repeated. It can be lost only with a link or a leader, and the worker is
    /// then no longer listed as connected.
    func leave(_ groups: GroupTable, _ publisher: Publisher) {
        for slot in queues.sorted() where groups[slot].configuration.isJobQueue {
            let topic = groups[slot].configuration.name
            let subject = Endpoint.pull.subject(topic, JobQueue.consumerName)
            var request = StoredRequest(subject: Array(subject.utf8), reply: nil, payload: [])
            request.role = .departure
            request.worker = introduce(to: slot, of: groups[slot].account)
            request.withRequest { publisher.enqueue(request: $0, slot) }
        }
    }
}
