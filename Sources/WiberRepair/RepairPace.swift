import WiberBase
import WiberTransport
import WiberWire

/// Measures how long other nodes take to send entries for repairs and catch-up.
///
/// A reply that comes after its request was given up is measured too. The next request then waits
/// long enough for a slow link or disk, but a lost request or a dead node never extends the wait.
struct RepairPace {
    private static let requestsMax = 256
    private static let waitMax = Instant.Span.seconds(120)

    private var requests: [(number: UInt64, sentAt: Instant)] = []
    private var latest: (node: NodeID, took: Instant.Span)?

    /// Records a frame if it asks for entries.
    mutating func sent(_ frame: Frame, at now: Instant) {
        if case .repairRequest(let request) = frame { sent(request.request, at: now) }
        if case .lostEntriesRequest(let request) = frame { sent(request.request, at: now) }
    }

    /// If a request is sent again, the first time counts.
    private mutating func sent(_ request: UInt64, at now: Instant) {
        requests.removeAll { now.since($0.sentAt) > Self.waitMax }
        guard requests.count < Self.requestsMax, !requests.contains(where: { $0.number == request })
        else { return }
        requests.append((request, now))
    }

    /// Records a reply, unless it is empty and so says nothing about the time that entries take.
    mutating func answered(_ request: UInt64, by node: NodeID, isEmpty: Bool, at now: Instant) {
        guard let place = requests.firstIndex(where: { $0.number == request }) else { return }
        let sentAt = requests.remove(at: place).sentAt
        if !isEmpty { latest = (node, now.since(sentAt)) }
    }

    /// How long to wait for a reply before asking another node.
    func answerWait(atLeast shortest: Instant.Span, among peers: PeerTable) -> Instant.Span {
        var took = peers.longestRoundTrip
        if let latest, peers.contains(where: { $0.id == latest.node && $0.health == .alive }) {
            took = max(took, latest.took)
        }
        return max(shortest, min(took.scaled(by: 2), Self.waitMax))
    }
}
