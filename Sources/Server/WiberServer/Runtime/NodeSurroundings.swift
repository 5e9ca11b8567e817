import Logging
import WiberHTTP
import WiberNIO
import WiberShardContext

/// The services that differ between a node that owns its process and a ``GuestNode``.
struct NodeSurroundings: Sendable {
    let logger: Logger
    /// The node's shares of the limit on open files.
    let files: FileLimit
    /// Adds the web console to the HTTP port; `nil` if the program has none.
    let console: ConsoleInstaller?
    /// The log lines that the console shows.
    let recentLines: RecentLines
    /// Records an administrative action, on any thread and without blocking.
    let audit: @Sendable (AuditRecord) -> Void
    /// The metrics that the shard does not count.
    let metrics: @Sendable () -> [Metric]
    /// Receives the reason why the shard has halted, on any thread.
    let fatal: @Sendable (String) -> Void
}
