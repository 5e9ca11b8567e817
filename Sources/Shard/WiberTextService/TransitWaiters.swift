import WiberFrontend
import WiberReplica
import WiberShardContext
import WiberTransport

/// The text-protocol clients whose output or subscriptions wait for the I/O threads to catch up.
final class TransitWaiters {
    /// The longest output that never waits, in bytes.
    private static let replyBytesMax = 4 << 10

    private let sessions: SessionTable
    private let clients: ClientTable
    private let groups: GroupTable
    private var waiting: Set<ConnectionID> = []

    init(_ sessions: SessionTable, _ clients: ClientTable, _ groups: GroupTable) {
        (self.sessions, self.clients, self.groups) = (sessions, clients, groups)
    }

    /// Returns whether a client's output must stay in the shard, and if so flushes it later.
    func holdsOutput(of session: Session) -> Bool {
        // A shutdown would not wait for the last replies of a client.
        guard session.out.count > Self.replyBytesMax, sessions.clientMemory.isTransitFull,
            !session.text.isQuitting
        else { return false }
        resumeLater(session)
        return true
    }

    /// Continues with a client's output and subscriptions when the threads have caught up.
    func resumeLater(_ session: Session) {
        if waiting.isEmpty { sessions.clientMemory.awaitTransit { [unowned self] in resume() } }
        waiting.insert(session.connection)
    }

    private func resume() {
        for connection in waiting.sorted(by: { $0.rawValue < $1.rawValue }) {
            guard let session = sessions[connection] else { continue }
            clients.touch(connection)
            for subscription in session.text.subscriptions {
                if let slot = groups.slotOfGroup[subscription.group] { groups.markDirty(slot) }
            }
        }
        waiting = []
    }
}
