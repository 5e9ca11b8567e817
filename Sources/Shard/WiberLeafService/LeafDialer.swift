import WiberAuth
import WiberBase
import WiberShardContext

/// Decides when and where this node connects to its hubs.
final class LeafDialer {
    /// The wait after an error that only a change of the configuration can end.
    static let longWait = Instant.Span.seconds(30)
    /// The most addresses that are learned from one hub.
    private static let learnedMax = 64

    /// One hub, and the state of the connection to it.
    final class Remote {
        let settings: LeafSettings.Remote
        /// Whether the next attempt must wait for ``LeafDialer/longWait``.
        var waitsLong = false
        /// The addresses of the hub's other nodes.
        fileprivate var learned: [HostPort] = []
        /// The addresses that this round has not tried yet, in reverse order.
        fileprivate var untried: [LeafSettings.URL] = []
        fileprivate var current: LeafSettings.URL?
        /// The time of the next attempt; `nil` during an attempt and while connected.
        fileprivate var nextDial: Instant? = .zero
        fileprivate var failureCount = 0
        /// The number of times that a better node of the hub was looked for.
        fileprivate var searchCount = 0

        fileprivate init(_ settings: LeafSettings.Remote) { self.settings = settings }
    }

    /// The number of attempts that did not lead to a complete handshake.
    private(set) var failureCount: UInt64 = 0

    private let shard: ShardContext
    private let reconnectWait: Instant.Span
    private let remotes: [Remote]
    private var attempts: [ConnectionID: Remote] = [:]
    /// The attempts that look for a better node of a hub that is still connected.
    private var searches: [ConnectionID: (remote: Remote, url: LeafSettings.URL)] = [:]

    init(_ shard: ShardContext, _ settings: LeafSettings) {
        self.shard = shard
        reconnectWait = settings.reconnectWait
        remotes = settings.remotes.map { Remote($0) }
    }

    /// Starts the attempts that are due.
    func dial() {
        for remote in remotes where remote.nextDial ?? .distantFuture <= shard.now {
            if remote.untried.isEmpty { remote.untried = urls(of: remote).reversed() }
            guard let url = remote.untried.popLast() else { continue }
            (remote.current, remote.nextDial) = (url, nil)
            guard shard.accounts[remote.settings.account] != nil else {
                retry(remote, "The local account does not exist. Add it.")
                continue
            }
            let connection = shard.newDialedConnection()
            attempts[connection] = remote
            shard.emit(.dialHub(connection, remote.settings, url: url))
        }
    }

    /// Returns the hub to which a connection was dialed, and forgets the attempt.
    func take(_ connection: ConnectionID) -> Remote? { attempts.removeValue(forKey: connection) }

    /// Dials the next address of a hub; the one in use comes last, because it may be a load balancer.
    func search(_ remote: Remote) {
        let others = knownURLs(of: remote).filter { $0.address != remote.current?.address }
        let urls = others + [remote.current].compactMap(\.self)
        guard !urls.isEmpty else { return }
        let url = urls[remote.searchCount % urls.count]
        let connection = shard.newDialedConnection()
        remote.searchCount += 1
        searches[connection] = (remote, url)
        shard.emit(.dialHub(connection, remote.settings, url: url))
    }

    /// Returns what a search has dialed, and forgets the search.
    func takeSearch(_ connection: ConnectionID) -> (remote: Remote, url: LeafSettings.URL)? {
        searches.removeValue(forKey: connection)
    }

    /// Lets the connection of a search take the place of the next attempt.
    func adopt(_ url: LeafSettings.URL, for remote: Remote) {
        remote.current = url
        remote.nextDial = nil
        remote.searchCount = 0
    }

    /// Replaces the addresses that a hub has listed.
    func learn(_ urls: [String], for remote: Remote) {
        // The list has no WebSocket ports.
        guard !urls.isEmpty, remote.current?.webSocketPath == nil else { return }
        remote.learned = urls.prefix(Self.learnedMax)
            .compactMap { HostPort($0, defaultPort: LeafSettings.defaultPort) }
    }

    /// Notes a complete handshake.
    func didConnect(_ remote: Remote) { (remote.failureCount, remote.untried) = (0, []) }

    /// Schedules the next attempt; `problem` is `nil` if the last one led to a connection.
    func retry(_ remote: Remote, _ problem: String?) {
        // The jitter spreads the leaves of a hub that has restarted.
        let jitter = Instant.Span(
            nanoseconds: shard.random.next() % (1 + reconnectWait.nanoseconds / 4)
        )
        let wait = remote.waitsLong ? max(Self.longWait, reconnectWait) : reconnectWait
        (remote.nextDial, remote.waitsLong) = (shard.now + wait + jitter, false)
        guard let problem else { return }
        failureCount += 1
        remote.failureCount += 1
        // An edge node may be offline for days.
        guard remote.failureCount.nonzeroBitCount == 1 else { return }
        let facts: [(String, any UTF8Text)] = [
            ("address", remote.current?.address.description ?? ""),
            ("account", remote.settings.account), ("reason", problem),
            ("attempts", "\(remote.failureCount)"),
            ("retry_in_ms", "\(wait.nanoseconds / 1_000_000)"),
        ]
        shard.trace(.warning, "cannot connect to the hub", facts)
    }

    /// The addresses for one round.
    private func urls(of remote: Remote) -> [LeafSettings.URL] {
        let urls = knownURLs(of: remote)
        return remote.settings.keepsOrder ? urls : urls.shuffled(using: &shard.random)
    }

    /// All addresses; learned ones use the scheme and the login of a configured one.
    private func knownURLs(of remote: Remote) -> [LeafSettings.URL] {
        var urls = remote.settings.urls
        for address in remote.learned where !urls.contains(where: { $0.address == address }) {
            guard var url = urls.first else { break }
            url.address = address
            urls.append(url)
        }
        return urls
    }
}
