import WiberBase
import WiberShardContext
import WiberTransport

/// Lets large messages take turns at `client_memory`, which a few of them would fill
/// (docs/design/write-ahead-log.md#large-messages).
///
/// The node reserves the memory for a large publish before it reads the payload. If there is none,
/// it stops reading from that client. Large deliveries wait at their source in the same way.
package final class LargeMessages {
    /// A large publish that is being read, or waits for that.
    private struct Input {
        let session: Session
        let length: Int
        /// The client's count of requests, which changes once the publish is complete.
        let requestCount: UInt64
        var since: Instant

        var isOver: Bool {
            session.ledger.requestCount != requestCount || session.ledger.usage.input == 0
        }
    }

    private let shard: ShardContext
    private let peers: PeerTable
    private let memory: ClientMemory

    private var reading: [Input] = []
    /// The paused clients, next first.
    private var waiting: [Input] = []

    init(_ shard: ShardContext, _ peers: PeerTable, _ memory: ClientMemory) {
        self.shard = shard
        self.peers = peers
        self.memory = memory
    }

    /// Whether clients may publish large messages at all.
    package var areAllowed: Bool { shard.limits.clients.payloadBytes > MessageSize.large }

    /// Whether a large delivery fits, while a quarter of the budget stays free for other clients.
    package func hasSpace(forOutput length: Int) -> Bool {
        let used = memory.used + memory.deliveredBytes + reservedBytes
        return (used + length <= memory.limit / 4 * 3 || used <= memory.limit / 4)
            && peers.haveSpaceForLargeFrame
    }

    /// Reserves memory for a client's incomplete publish, or pauses the client.
    ///
    /// The client's ledger must be up to date.
    package func expect(_ length: Int, from session: Session) {
        reading.removeAll(where: \.isOver)
        guard !reading.contains(where: { $0.session === session }) else { return }
        let count = session.ledger.requestCount
        let input = Input(session: session, length: length, requestCount: count, since: shard.now)
        if waiting.isEmpty, hasSpace(for: input) { return reading.append(input) }
        if !waiting.contains(where: { $0.session === session }) { waiting.append(input) }
        // Repeat this after each read, because the end of another pause resumes reading.
        shard.emit(.setReading(session.connection, false))
    }

    /// Passes the paused clients whose turn has come to `resume`.
    func admitWaiting(_ resume: (Session) -> Void) {
        guard !reading.isEmpty || !waiting.isEmpty else { return }
        reading.removeAll(where: \.isOver)
        while var input = waiting.first, input.isOver || hasSpace(for: input) {
            waiting.removeFirst()
            input.since = shard.now
            if !input.isOver { reading.append(input) }
            resume(input.session)
        }
    }

    /// The clients that have kept their reservation for too long, while others wait.
    var overdue: [Session] {
        guard !waiting.isEmpty else { return [] }
        let wait = shard.limits.clients.halfLine
        return reading.filter { !$0.isOver && shard.now.since($0.since) > wait }.map(\.session)
    }

    /// Forgets a connection that has closed.
    func remove(_ session: Session) {
        reading.removeAll { $0.session === session }
        waiting.removeAll { $0.session === session }
    }

    /// The memory that the publishes being read will still take.
    private var reservedBytes: Int {
        reading.reduce(0) { $0 + max(0, $1.length - $1.session.ledger.usage.input) }
    }

    /// Publishes share half of the budget, but one at a time may use what deliveries leave free.
    private func hasSpace(for input: Input) -> Bool {
        guard peers.haveSpaceForLargeFrame else { return false }
        let needed = memory.used + reservedBytes + input.length
        if needed <= memory.limit / 2 { return true }
        guard reading.isEmpty,
            memory.publishBytes <= memory.limit / 2 - input.length
                || memory.publishBytes <= memory.limit / 8
        else { return false }
        return needed <= memory.limit || memory.used <= memory.limit / 4
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_large_publishes_waiting",
                "Clients paused until client_memory has space for their large message.",
                waiting.count
            )
        ]
    }
}
