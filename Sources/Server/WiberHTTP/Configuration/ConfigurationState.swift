import Dispatch
import Glibc
import Synchronization
import WiberAuth
import WiberBase
package import WiberConfig
import WiberManagementAPI
import WiberShardContext

/// The settings that a node runs, and how they relate to its files
/// (docs/design/membership.md#comparing-settings).
///
/// Nothing is hashed or read until the doctor, a scrape or another node asks.
package final class ConfigurationState: Sendable {
    /// Parses the file at a path.
    package typealias Read = @Sendable (String) throws -> ClusterConfiguration

    private struct Facts {
        var running: ClusterConfiguration
        /// The last valid file that a start or a reload has read.
        var loaded: ClusterConfiguration
        var refusal: String?
        var changed = ContinuousClock.now
    }

    private struct Cache {
        /// The `changed` of the facts from which the rest follows.
        var basis: ContinuousClock.Instant?
        var digests: [String: [UInt8]]?
        var file: (stamp: String, expiry: ContinuousClock.Instant, isEdited: Bool)?
    }

    let node: String
    private let started: ClusterConfiguration
    private let path: String?
    private let read: Read
    private let facts: Mutex<Facts>
    private let cache = Mutex(Cache())
    /// Reading blocks, and a file with many users takes seconds.
    private let queue = DispatchQueue(label: "wiber.configuration")

    /// Starts from the file as it was parsed; `path` is `nil` if the node has none.
    package init(node: String, file: ClusterConfiguration, path: String?, read: @escaping Read) {
        self.node = node
        self.path = path
        self.read = read
        started = file
        facts = Mutex(Facts(running: file, loaded: file))
    }

    /// Reads the file for a reload.
    package func load(_ path: String) throws -> ClusterConfiguration {
        let file = try read(path)
        facts.withLock { $0.loaded = file }
        return file
    }

    /// Records settings that a reload has put in force.
    package func apply(_ change: (inout ClusterConfiguration) -> Void) {
        var running = facts.withLock { $0.running }
        change(&running)
        facts.withLock { [running] in $0.running = running }
    }

    /// Ends a reload; `refusal` must not quote the file.
    package func finishReload(refusal: String?) {
        facts.withLock {
            $0.refusal = refusal
            $0.changed = .now
        }
    }

    /// The settings that the last reload has found changed, and could not apply.
    package var needsRestart: [String] { startupChanges(started, facts.withLock { $0.loaded }) }

    /// The time of the start or of the last reload.
    var changed: ContinuousClock.Instant { facts.withLock { $0.changed } }

    func status() async -> ConfigurationStatus {
        await onQueue { [self] facts, cache in
            var status = ConfigurationStatus(node: node)
            status.refusal = facts.refusal
            status.needsRestart = startupChanges(started, facts.loaded)
            if facts.refusal == nil { status.isEdited = isEdited(since: facts.loaded, &cache) }
            return status
        }
    }

    /// The digests of the running settings; `ports` are the node's optional ports.
    func digests(ports: [ClientPort]) async -> [String: [UInt8]] {
        await onQueue { facts, cache in
            let digests = cache.digests ?? SettingsDigest.sections(of: facts.running, ports: ports)
            cache.digests = digests
            return digests
        }
    }

    private func onQueue<Value: Sendable>(
        _ body: @escaping @Sendable (Facts, inout Cache) -> Value
    ) async -> Value {
        await withCheckedContinuation { (continuation: CheckedContinuation<Value, Never>) in
            queue.async {
                let current = self.facts.withLock { $0 }
                var known = self.cache.withLock { $0 }
                if known.basis != current.changed { known = Cache(basis: current.changed) }
                let value = body(current, &known)
                self.cache.withLock { [known] in $0 = known }
                continuation.resume(returning: value)
            }
        }
    }

    private func isEdited(since loaded: ClusterConfiguration, _ cache: inout Cache) -> Bool {
        var entry = stat()
        // A pipe cannot be read twice.
        guard let path, stat(path, &entry) == 0, entry.st_mode & S_IFMT == S_IFREG else {
            return false
        }
        let (time, start) = (entry.st_mtim, ContinuousClock.now)
        let stamp = "\(entry.st_ino) \(entry.st_size) \(time.tv_sec) \(time.tv_nsec)"
        if let last = cache.file, last.stamp == stamp, start < last.expiry { return last.isEdited }
        // An invalid file counts as edited, and a reload logs its errors.
        var differs = true
        if let file = try? read(path) {
            differs = !SettingsDigest.agree(file, loaded) || !startupChanges(loaded, file).isEmpty
        }
        // The stamp misses the files that this one refers to, so the result expires.
        let cost: Duration = ContinuousClock.now - start
        cache.file = (stamp, start + max(Duration.seconds(30), cost * 100), differs)
        return differs
    }

    private func startupChanges(
        _ old: ClusterConfiguration,
        _ new: ClusterConfiguration
    ) -> [String] {
        var keys = Set(old.startupSettings.keys).union(new.startupSettings.keys)
            .filter { old.startupSettings[$0] != new.startupSettings[$0] }
        // Commands change the membership, so only the node's own entry can wait for a restart.
        if ownEntry(in: new) == nil || ownEntry(in: new) == ownEntry(in: old) {
            keys.remove("nodes")
        }
        return keys.sorted()
    }

    private func ownEntry(in file: ClusterConfiguration) -> String? {
        file.nodes.first { $0.name == node }.map {
            String(
                describing: ($0, file.tags[node], file.webSocketPorts[node], file.edge.ports[node])
            )
        }
    }
}
