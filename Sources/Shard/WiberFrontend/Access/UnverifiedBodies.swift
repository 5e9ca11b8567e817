import WiberBase
package import WiberShardContext

/// Limits the memory and the time of the requests whose signatures cannot be verified yet.
///
/// The ID of an access key is no secret, so any client can make the node collect a body. These
/// bodies do not count toward `client_memory`, where they could displace other clients. When their
/// own budget is full, the largest and slowest ones end, so that a prompt request still succeeds.
package final class UnverifiedBodies {
    private struct Body {
        var bytes: Int
        let since: Instant
        let end: (CloseNotice) -> Void
    }

    /// The time in which a whole body must arrive.
    private static let timeMax = Instant.Span.seconds(30)
    /// The least budget, which has space for the longest body and for its decoded chunks.
    private static let budgetMin = 20 << 20

    private let shard: ShardContext
    private var bodies: [ConnectionID: Body] = [:]
    private(set) var byteCount = 0
    private var endedCount: UInt64 = 0

    init(_ shard: ShardContext) { self.shard = shard }

    var budget: Int { max(Self.budgetMin, shard.limits.clients.memoryBytes / 8) }

    /// Records the size of a connection's incomplete request, and enforces the budget.
    ///
    /// `end` must close the connection. This call may run it, or that of another connection.
    package func hold(
        _ bytes: Int,
        for connection: ConnectionID,
        end: @escaping (CloseNotice) -> Void
    ) {
        var body = bodies[connection] ?? Body(bytes: 0, since: shard.now, end: end)
        byteCount += bytes - body.bytes
        body.bytes = bytes
        bodies[connection] = body
        if byteCount > budget { shed() }
    }

    /// Forgets a request that is complete, or whose connection has ended.
    package func release(_ connection: ConnectionID) {
        guard !bodies.isEmpty else { return }
        byteCount -= bodies.removeValue(forKey: connection)?.bytes ?? 0
    }

    /// Ends the requests that have taken too long, in batches that do not stall other clients.
    func sweep() {
        let late = bodies.filter { $0.value.since + Self.timeMax <= shard.now }.keys
        for connection in late.sorted(by: { $0.rawValue < $1.rawValue }).prefix(2_048) {
            end(connection, "The signed request has not arrived within 30 seconds. Send it again.")
        }
    }

    /// Frees an eighth of the budget beyond the excess, so that the next search is far off.
    private func shed() {
        shard.work.charge(steps: 4 * bodies.count)
        let ranked = bodies.map { connection, body in
            let milliseconds = Int(shard.now.since(body.since).nanoseconds / 1_000_000)
            return (badness: body.bytes * (10 + milliseconds), connection: connection)
        }
        .sorted { ($1.badness, $0.connection.rawValue) < ($0.badness, $1.connection.rawValue) }
        for (_, connection) in ranked where byteCount > budget - budget / 8 {
            end(connection, "The node is receiving too many signed requests at once. Try again.")
        }
    }

    private func end(_ connection: ConnectionID, _ text: String) {
        guard let body = bodies[connection] else { return }
        release(connection)
        endedCount += 1
        body.end(CloseNotice(.authenticationTimeout, title: nil, .unavailable, text))
    }

    var metrics: [Metric] {
        [
            .gauge(
                "wiber_unverified_request_bytes",
                "Memory used for incomplete requests with a signature, in bytes.",
                byteCount
            ),
            .counter(
                "wiber_unverified_requests_dropped_total",
                "Incomplete requests with a signature that were too slow or exceeded their budget.",
                endedCount
            ),
        ]
    }
}
