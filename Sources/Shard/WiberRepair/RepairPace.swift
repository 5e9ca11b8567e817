import WiberBase
import WiberPeerProtocol
import WiberTransport

/// Measures how long other nodes take to send entries for repairs and catch-up.
///
/// A reply that arrives after its timeout is measured too. The next request then waits long enough
/// for a slow link or disk, but a lost request or a dead node never extends the wait.
struct RepairPace {
    private static let requestsMax = 256
    private static let timeoutMax = Instant.Span.seconds(120)

    private var requests: [(number: UInt64, sentAt: Instant)] = []
    private var latest: (node: NodeID, duration: Instant.Span)?

    /// Records a frame if it asks for entries.
    mutating func sent(_ frame: Frame, at now: Instant) {
        if case .repairRequest(let request) = frame { sent(request.request, at: now) }
        if case .lostEntriesRequest(let request) = frame { sent(request.request, at: now) }
    }

    /// Records a request.
    ///
    /// A repeated request keeps the time of its first attempt.
    private mutating func sent(_ request: UInt64, at now: Instant) {
        requests.removeAll { now.since($0.sentAt) > Self.timeoutMax }
        guard requests.count < Self.requestsMax, !requests.contains(where: { $0.number == request })
        else { return }
        requests.append((request, now))
    }

    /// Records a reply, unless it is empty and so says nothing about the time that entries take.
    mutating func received(_ request: UInt64, by node: NodeID, isEmpty: Bool, at now: Instant) {
        guard let index = requests.firstIndex(where: { $0.number == request }) else { return }
        let sentAt = requests.remove(at: index).sentAt
        if !isEmpty { latest = (node, now.since(sentAt)) }
    }

    /// How long to wait for a reply before asking another node.
    func replyTimeout(atLeast shortest: Instant.Span, among peers: PeerTable) -> Instant.Span {
        var duration = peers.longestRoundTrip
        if let latest, peers.contains(where: { $0.id == latest.node && $0.health == .alive }) {
            duration = max(duration, latest.duration)
        }
        return max(shortest, min(duration.scaled(by: 2), Self.timeoutMax))
    }
}
