import Synchronization

/// Lets a node use another node's `betweenNodes` routes without a shared secret
/// (docs/design/security.md#http-requests).
///
/// A ticket is `wiber-node.TAG.SENDER`. It is valid for one receiver, and changes every minute. The
/// receiver compares it with the digests that it fetches from the sender's own HTTP port.
final class NodeTickets: Sendable {
    /// Asks a node for the digests of its tickets for this node; `nil` if there is no such node.
    typealias Fetch = @Sendable (_ sender: String) async -> [String]?

    static let prefix = "wiber-node."
    /// Wrong tickets make this node ask a sender at most this often.
    private static let retryTime = Duration.seconds(1)
    private static let cacheTime = Duration.seconds(60)
    /// The most checks that wait for a sender.
    private static let waitingMax = 256

    private struct Sender {
        var digests: [String] = []
        var fetched: ContinuousClock.Instant?
        var fetching: Task<[String], Never>?
    }

    private let node: String
    private let fetch: Fetch
    private let signer = Signer()
    private let senders = Mutex<[String: Sender]>([:])
    private let waiting = Atomic(0)

    /// `node` is the ID of this node.
    init(node: String, fetch: @escaping Fetch) {
        self.node = node
        self.fetch = fetch
    }

    func ticket(for receiver: String, at now: ContinuousClock.Instant = .now) -> String {
        Self.prefix + signer.tag("\(signer.seconds(at: now) / 60) \(receiver)") + "." + node
    }

    /// The digests of the previous, the current and the next ticket, which are not secret.
    func digests(for receiver: String) -> [String] {
        let now = ContinuousClock.now
        return [-60, 0, 60].map { Signer.digest(ticket(for: receiver, at: now + .seconds($0))) }
    }

    func accepts(_ ticket: String) async -> Bool {
        let name = String(ticket.split(separator: ".", maxSplits: 2).last ?? "")
        let digest = Signer.digest(ticket)
        if let sender = senders.withLock({ $0[name] }), let fetched = sender.fetched {
            let isKnown = sender.digests.contains(digest)
            if .now < fetched + (isKnown ? Self.cacheTime : Self.retryTime) { return isKnown }
        }
        let count = waiting.add(1, ordering: .relaxed).newValue
        defer { waiting.subtract(1, ordering: .relaxed) }
        guard count <= Self.waitingMax else { return false }
        let task = senders.withLock { senders in
            let task = senders[name]?.fetching ?? Task { await self.refresh(name) }
            senders[name, default: Sender()].fetching = task
            return task
        }
        return await task.value.contains(digest)
    }

    private func refresh(_ name: String) async -> [String] {
        let digests = await fetch(name)
        senders.withLock { $0[name] = digests.map { Sender(digests: $0, fetched: .now) } }
        return digests ?? []
    }
}
