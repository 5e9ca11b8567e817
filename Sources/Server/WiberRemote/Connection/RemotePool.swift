package import Logging
import Synchronization
package import WiberBase
package import WiberConfig
import WiberPeerProtocol
package import WiberShardContext

/// Connects a shard's copies to the remotes (docs/design/copies.md#external-origins).
///
/// A remote that no topic copies from has no connection and no task.
package final class RemotePool: Sendable {
    /// Passes an event to the shard, and returns once the shard has handled it.
    package typealias Sink = @Sendable (RemoteEvent) async -> Void

    private struct Channel {
        let link: RemoteLink
        let operations: AsyncStream<RemoteOperation>.Continuation
        let task: Task<Void, Never>
    }

    private let clientName: String
    private let logger: Logger
    /// The links by the name of their remote; `nil` once the pool is closed.
    private let links = Mutex<[String: RemoteLink]?>([:])
    private let channels = Mutex<[UInt64: Channel]>([:])

    /// Creates a pool, whose clients the remotes show as `clientName`.
    package init(_ remotes: [RemoteSettings], clientName: String, logger: Logger) {
        self.clientName = clientName
        self.logger = logger
        _ = reload(remotes)
    }

    /// Queues an operation of the shard, whose results go to `sink`.
    package func perform(_ operation: RemoteOperation, on id: UInt64, sink: @escaping Sink) {
        if case .open(let route, _) = operation { open(id, route, sink) }
        channels.withLock { channels in
            guard case .close = operation else {
                _ = channels[id]?.operations.yield(operation)
                return
            }
            // The operations before this one are still performed.
            channels.removeValue(forKey: id)?.operations.finish()
        }
    }

    private func open(_ id: UInt64, _ route: RemoteRoute, _ sink: @escaping Sink) {
        guard let links = links.withLock({ $0 }) else { return }
        // The shard may not have learned of a reload yet.
        guard let link = links[route.name.text], link.settings.route == route else {
            Task { await sink(.failed(channel: id, .unknownRemote)) }
            return
        }
        let (stream, operations) = AsyncStream<RemoteOperation>.makeStream()
        let task = Task { await RemoteChannel(id: id, link: link, send: sink).run(stream) }
        channels.withLock { $0[id] = Channel(link: link, operations: operations, task: task) }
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

    /// Tries each server of an account's remotes as a standby would, and returns the results by name.
    package func checks(in account: AccountName) async -> [RemoteCheck] {
        let own = links.withLock { ($0 ?? [:]).values.filter { $0.settings.account == account } }
        let tasks = own.sorted { $0.settings.name < $1.settings.name }.map { link in
            Task { await link.checks() }
        }
        var all: [RemoteCheck] = []
        for task in tasks { all += await task.value }
        return all
    }

    /// Reads the files of all remotes, and returns those that this node cannot use, by name.
    package var unusable: [(name: String, reason: String)] {
        let all = links.withLock { ($0 ?? [:]).values.map(\.settings) }
        return all.sorted { $0.name < $1.name }.compactMap { remote in
            remote.fileProblem.map { (remote.name, $0) }
        }
    }

    /// Replaces the remotes, and keeps the connections of unchanged ones.
    ///
    /// - Returns: The events that tell the shard; none if nothing has changed.
    package func reload(_ remotes: [RemoteSettings]) -> [RemoteEvent] {
        let changed: [String: RemoteLink]? = links.withLock { links in
            guard let old = links else { return nil }
            var new = old.filter { remotes.contains($0.value.settings) }
            let isSame = new.count == old.count && new.count == remotes.count
            for remote in remotes where new[remote.name] == nil {
                new[remote.name] = RemoteLink(remote, clientName: clientName, logger: logger)
            }
            links = new
            return isSame ? nil : new
        }
        guard let changed else { return [] }
        let outdated = channels.withLock { channels in
            channels.filter { changed[$0.value.link.settings.name] !== $0.value.link }.keys
        }
        return [.reloaded(remotes.map(\.route))]
            + outdated.map { .failed(channel: $0, .unreachable) }
    }

    /// Ends all channels, after which the connections close.
    package func close() {
        links.withLock { $0 = nil }
        let tasks = channels.withLock { channels in
            defer { channels = [:] }
            return channels.values.map(\.task)
        }
        for task in tasks { task.cancel() }
    }
}
