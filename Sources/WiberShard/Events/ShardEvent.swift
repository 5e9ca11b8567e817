public import WiberBase
public import WiberLog

/// A connection of the shard: the host gives even numbers to those it accepts, the shard odd ones
/// to those it dials.
public struct ConnectionID: Hashable, Sendable, CustomStringConvertible {
    /// The bare number.
    public let rawValue: UInt64
    /// Wraps a number.
    public init(rawValue: UInt64) { self.rawValue = rawValue }
    /// The bare number.
    public var description: String { String(rawValue) }
}

/// What happens to a shard.
///
/// What is large and rare is indirect, so that the others are not moved about in its size.
public enum ShardEvent: Sendable {
    /// A client connected.
    case clientOpened(ConnectionID, address: String)
    /// Another node connected to the RPC port.
    case peerAccepted(ConnectionID, address: String)
    /// A `.dial` succeeded.
    case dialed(ConnectionID)
    /// A `.dial` failed.
    case dialFailed(ConnectionID, reason: String)
    /// A connection is gone.
    case closed(ConnectionID, wasReset: Bool)
    /// A client sends no more, but still reads.
    case inputEnded(ConnectionID)
    /// The buffer towards a connection is below (`true`) or above its limit.
    case writable(ConnectionID, Bool)
    /// The output that waits in the host for a client has changed.
    indirect case backlog(ConnectionID, WriteBacklog)
    /// The configuration file was read again.
    indirect case limitsReloaded(ClientLimits)
    /// `nextDeadline` has passed.
    case tick
    /// A `.runLog` is done.
    indirect case logCompleted(LogJob)
    /// A `.runFlush` is done.
    indirect case flushCompleted(FlushJob)
    /// A `.runMark` is done.
    case markCompleted
    /// A `.runLog` or `.runFlush` met a full disk; the host runs it again until it succeeds, a flush as
    /// ``ShardCore/renew(_:)`` gives it back.
    case diskFull(DiskJob, path: String)
    /// The disk call that was reported as ``DiskJob/hung`` has returned.
    case diskResponds
    /// How many bytes of the file system of the data directory are free, and how many it has.
    case diskSpace(free: UInt64, of: UInt64)
    /// The kernel's maximum error for the system clock; `nil` if the clock is not synchronized.
    case clockError(Instant.Span?)
    /// A `.runRead` is done.
    indirect case readCompleted(token: UInt64, Result<[Chunk], LogError>)
    /// A `.runRecovery` is done.
    indirect case recoveryCompleted(token: UInt64, Result<GroupRecovery.Outcome, LogError>)
    /// A `.runArchive` is done.
    indirect case archiveCompleted(token: UInt64, Result<ArchiveAnswer, ArchiveError>)
    /// Somebody who runs the cluster asks for something; `.adminDone` follows with this number.
    indirect case admin(UInt64, AdminCommand)
    /// The process was asked to stop without haste: clients first.
    case lameDuck
    /// The process was asked to stop.
    case shutdown
}

/// The kinds of jobs that write.
public enum DiskJob: Sendable {
    /// A `.runLog`.
    case log
    /// A `.runFlush`.
    case flush
    /// None: less than the reserve is free, so that jobs still find room.
    case reserve
    /// None: the data directory holds nearly as much as it may.
    case quota
    /// None: a call on the disk does not return, and the node must store nothing new.
    case hung
}

/// Output that the host has accepted from the shard and could not write to a socket yet.
public struct WriteBacklog: Equatable, Sendable {
    /// Bytes of buffers that only this connection holds.
    public var own: Int
    /// Bytes of this connection's buffers that others may hold too.
    public var shared: Int
    /// Bytes of such buffers over all connections, with each buffer counted once.
    public var sharedByAll: Int

    /// Creates a report.
    public init(own: Int, shared: Int = 0, sharedByAll: Int = 0) {
        self.own = own
        self.shared = shared
        self.sharedByAll = sharedByAll
    }
}
