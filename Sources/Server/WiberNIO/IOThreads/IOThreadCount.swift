import NIOCore

/// Chooses the number of I/O threads.
public enum IOThreadCount {
    /// The number for `io_threads: auto`, with the cores that the process's cgroup allows.
    public static var automatic: Int { automatic(cores: System.coreCount) }

    /// Below four cores, the shard and the disk threads need them all.
    static func automatic(cores: Int) -> Int { cores < 4 ? 0 : min(cores / 2, 8) }
}
