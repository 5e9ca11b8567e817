/// A system call that failed.
public struct DiskError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The failed operation as a verb, such as `sync`.
    public var operation: String
    /// The file or directory, relative to the data directory.
    public var path: String
    /// The value of `errno`.
    public var code: Int32
    /// The system's description of ``code``.
    public var reason: String

    /// Creates an error from a failed call and its `errno`.
    public init(operation: String, path: String, code: Int32, reason: String) {
        self.operation = operation
        self.path = path
        self.code = code
        self.reason = reason
    }

    /// A message with the operation, the path and the reason.
    public var description: String { "Cannot \(operation) \(path): \(reason)" }

    /// Whether the file does not exist (ENOENT).
    var isMissing: Bool { code == 2 }

    /// Whether a file could not be created or extended because the disk is full (ENOSPC).
    ///
    /// This is the only error that the process survives
    /// (docs/design/write-ahead-log.md#write-errors). The write-ahead log is preallocated, so only
    /// new files and segments are affected. The whole job can be retried once there is space. A
    /// failed sync never counts as this error.
    public var isNoSpace: Bool { code == 28 && operation != "sync" }
}
