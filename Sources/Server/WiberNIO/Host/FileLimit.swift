import Glibc
import WiberShardContext

/// Divides the process's limit on open files between storage and the kinds of connections.
///
/// Each kind stays within its share, so connections cannot take the descriptors that storage needs.
public struct FileLimit: Equatable, Sendable {
    /// Standard streams, event loops, listeners, the log file, and briefly opened files.
    static let fixed = 40
    /// The connections that a listener accepts at once by default, which ``fixed`` includes.
    static let acceptedMin = 4
    /// The limit above which no share grows.
    private static let useful = ClientLimits.connectionsMax + 2_048

    /// The data files that stay open between calls.
    public let dataFiles: Int
    /// HTTP connections.
    ///
    /// Each may need a second descriptor to forward its request.
    public let http: Int
    /// Connections from other nodes.
    ///
    /// As many descriptors again are kept for connections to them.
    public let peers: Int
    /// Refused clients that may keep their connection until they have read the reason.
    public let refused: Int
    /// The connections that a port for clients accepts at once, before any of them is refused.
    public let accepted: Int
    /// Client connections.
    public let clients: Int

    /// Divides a limit of `files`.
    public init(files: Int) {
        let rest = min(files, Self.useful) - Self.fixed
        dataFiles = min(PosixDisk.openFilesMax, max(6, rest / 8))
        http = min(512, max(4, rest / 10))
        peers = min(256, max(4, rest / 16))
        refused = min(64, max(1, rest / 32))
        accepted = min(64, max(Self.acceptedMin, rest / 64))
        let others = dataFiles + 2 * http + 2 * peers + refused + accepted - Self.acceptedMin
        clients = min(ClientLimits.connectionsMax, max(4, rest - others))
    }

    /// The shares of the limit that is in force now, which `prlimit` can change at any time.
    public static var current: FileLimit {
        var limit = rlimit()
        guard getrlimit(resource, &limit) == 0 else { return FileLimit(files: 1_024) }
        return FileLimit(files: Int(clamping: limit.rlim_cur))
    }

    /// Raises the soft limit as far as is allowed and useful, and returns the resulting shares.
    ///
    /// Shells commonly start programs with a soft limit of 1,024 and a much higher hard limit.
    public static func raise() -> FileLimit {
        var limit = rlimit()
        let isKnown = getrlimit(resource, &limit) == 0
        let wanted = min(limit.rlim_max, rlim_t(useful))
        if isKnown, wanted > limit.rlim_cur {
            limit.rlim_cur = wanted
            setrlimit(resource, &limit)
        }
        return current
    }

    private static var resource: __rlimit_resource_t { __rlimit_resource_t(RLIMIT_NOFILE.rawValue) }
}
