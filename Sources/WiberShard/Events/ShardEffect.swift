public import WiberLog

/// What a shard wants done; the order is the order of the effects.
///
/// What is large and rare is indirect, so that the others are not moved about in its size.
public enum ShardEffect: Sendable {
    /// Send bytes on a connection.
    case write(ConnectionID, [UInt8])
    /// Send bytes that others get too.
    case writeShared(ConnectionID, SharedBytes)
    /// Close a connection once what was written is out.
    case close(ConnectionID, reason: String)
    /// Close a connection at once after a `.close`, and discard its unwritten output.
    case abort(ConnectionID)
    /// Connect to another node.
    case dial(ConnectionID, host: String, port: Int)
    /// Stop or go on reading from a connection.
    case setReading(ConnectionID, Bool)
    /// Accept no more clients.
    case stopListening
    /// Run on the log thread, then `.logCompleted`.
    indirect case runLog(LogJob)
    /// Run on the flush thread, then `.flushCompleted`.
    indirect case runFlush(FlushJob)
    /// Run on a thread of its own, again while the disk is full, then `.markCompleted`.
    indirect case runMark(MarkJob)
    /// Run on a read thread, then `.readCompleted`.
    indirect case runRead(token: UInt64, ReadPlan)
    /// Run on a read thread, then `.recoveryCompleted`.
    indirect case runRecovery(token: UInt64, GroupRecovery)
    /// Run on a thread for the archive, then `.archiveCompleted`.
    indirect case runArchive(token: UInt64, ArchiveJob)
    /// What became of an `.admin`.
    indirect case adminDone(UInt64, AdminOutcome)
    /// Something to log.
    indirect case trace(TraceEvent)
    /// Say why on standard error, and exit with a failure.
    case fatal(String)
    /// The shutdown is complete.
    case stopped
}

/// A payload that several connections get, kept once for all of them.
public final class SharedBytes: Sendable {
    /// The bytes.
    public let bytes: [UInt8]
    /// Copies `bytes`.
    package init(_ bytes: UnsafeRawBufferPointer) { self.bytes = Array(bytes) }

    /// From how many bytes on a buffer of its own costs less than a copy for each connection.
    package static let least = 16 << 10
}
