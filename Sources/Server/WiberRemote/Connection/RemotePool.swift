package import Logging
import Synchronization
package import WiberBase
package import WiberConfig
import WiberPeerProtocol
package import WiberShardContext

/// Answers a shard's reads of streams in other clusters (decision 66).
///
/// A remote that no topic copies from has no connection and no task. A name that no remote of the
/// account has is that of a JetStream domain (decision 80).
package final class RemotePool: Sendable {
    /// Passes requests to the shard, and returns `nil` if that has ended.
    package typealias Relay = @Sendable (DomainRequest) async throws -> AdminOutcome?

    private struct Domains {
        var relay: Relay?
        var readers: [AccountName: DomainReader] = [:]
    }

    private let clientName: String
    private let logger: Logger
    /// The links by the name of their remote; `nil` once the pool is closed.
    private let links = Mutex<[String: RemoteLink]?>([:])
    private let domains = Mutex(Domains())

    /// Creates a pool, whose clients the remotes show as `clientName`.
    package init(_ remotes: [RemoteSettings], clientName: String, logger: Logger) {
        self.clientName = clientName
        self.logger = logger
        _ = reload(remotes)
    }

    /// Sets the way to JetStream domains, before the first read.
    package func reachDomains(through relay: @escaping Relay) {
        domains.withLock { $0.relay = relay }
    }

    /// Calls `completion` once on any thread, unless the pool is closed first.
    package func read(_ read: RemoteRead, completion: @escaping @Sendable (RemoteReply) -> Void) {
        // An account must not learn that another one has a remote of this name.
        let link = links.withLock { $0?[read.remote] }.flatMap {
            $0.settings.account == read.account ? $0 : nil
        }
        let domains = link == nil ? domainReader(of: read.account) : nil
        Task {
            var reply = await link?.perform(read)
            if let domains { reply = await domains.perform(read) }
            let answer = reply ?? RemoteReply(to: read, problem: .unknownRemote)
            links.withLock { if $0 != nil { completion(answer) } }
        }
    }

    /// Tries to connect to each remote of an account, and returns the results by name.
    package func statuses(in account: AccountName) async -> [RemoteStatus] {
        let own = links.withLock { ($0 ?? [:]).values.filter { $0.settings.account == account } }
        return await withTaskGroup(of: RemoteStatus.self) { group in
            for link in own { group.addTask { await link.status() } }
            var all: [RemoteStatus] = []
            for await status in group { all.append(status) }
            return all.sorted { $0.settings.name < $1.settings.name }
        }
    }

    private func domainReader(of account: AccountName) -> DomainReader? {
        domains.withLock { domains in
            if domains.readers[account] == nil, let relay = domains.relay {
                domains.readers[account] = DomainReader(relay: relay, logger: logger)
            }
            return domains.readers[account]
        }
    }

    /// Replaces the remotes, keeps the connections of unchanged ones, and returns whether any differ.
    package func reload(_ remotes: [RemoteSettings]) -> Bool {
        links.withLock { links in
            guard let old = links else { return false }
            var new = old.filter { remotes.contains($0.value.settings) }
            let isSame = new.count == old.count && new.count == remotes.count
            for remote in remotes where new[remote.name] == nil {
                new[remote.name] = RemoteLink(remote, clientName: clientName, logger: logger)
            }
            links = new
            return !isSame
        }
    }

    /// Drops the replies of all reads, after whose end the connections close.
    package func close() { links.withLock { $0 = nil } }
}
