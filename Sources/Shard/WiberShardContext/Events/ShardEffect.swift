public import WiberAuth
public import WiberDedup
public import WiberIndexFiles
public import WiberLog

/// An action that the host performs for a shard.
///
/// The host must perform effects in order. Large, rare cases are `indirect` to keep the enum small.
public enum ShardEffect: Sendable {
    /// Sends bytes on a connection.
    case write(ConnectionID, [UInt8])
    /// Sends a buffer that other connections share.
    case writeShared(ConnectionID, SharedBytes)
    /// Closes a connection after its pending output is written.
    case close(ConnectionID, reason: String)
    /// Closes a connection at once after a `.close`, and discards its unwritten output.
    case abort(ConnectionID)
    /// Connects to another node.
    ///
    /// The host answers with `.dialed` or `.dialFailed`. With peer TLS, the other side's
    /// certificate must name `node`. With `ip`, the connection goes to that address in place of the
    /// addresses of `host`, and is checked in the same way.
    indirect case dial(ConnectionID, node: String, host: String, port: Int, ip: String?)
    /// Connects to a hub as a leaf, reads its INFO, and starts TLS if either side asks for it.
    ///
    /// The host answers with `.hubDialed` or `.dialFailed`. It then treats the hub like a client.
    indirect case dialHub(ConnectionID, LeafSettings.Remote, url: LeafSettings.URL)
    /// Resumes (`true`) or pauses reading from a connection.
    case setReading(ConnectionID, Bool)
    /// Checks a client's credentials on another thread.
    ///
    /// The host answers with `.authenticated`, or with ``TokenEvent/callOut(_:_:)``.
    indirect case authenticate(ConnectionID, Login)
    /// Replaces the stored users against which the host checks logins.
    indirect case storedUsers(StoredUsers, isCatchingUp: Bool)
    /// Passes work to the account resolver, on another thread.
    indirect case resolve(ResolverWork)
    /// Stops accepting clients.
    case stopListening
    /// Runs a job on the log thread.
    ///
    /// The host answers with `.logCompleted`.
    indirect case runLog(LogJob)
    /// Runs a job on the flush thread.
    ///
    /// The host answers with `.flushCompleted`.
    indirect case runFlush(FlushJob)
    /// Runs a job on its own thread, retrying while the disk is full.
    ///
    /// The host answers with `.markCompleted`.
    indirect case runMark(MarkJob)
    /// Runs a read on a read thread.
    ///
    /// The host answers with `.readCompleted`.
    indirect case runRead(token: UInt64, ReadPlan)
    /// Recovers a group's log on a read thread.
    ///
    /// The host answers with `.recoveryCompleted`.
    indirect case runRecovery(token: UInt64, GroupRecovery)
    /// Runs a lookup on a read thread, or any other job for message IDs on the flush thread.
    ///
    /// The host answers with `.idsCompleted`.
    indirect case runIDs(token: UInt64, IDJob)
    /// Runs a lookup on a read thread, or any other job for index files on the flush thread.
    ///
    /// The host answers with `.indexCompleted`.
    indirect case runIndex(token: UInt64, IndexJob)
    /// Runs a job on an archive thread.
    ///
    /// The host answers with `.archiveCompleted`.
    indirect case runArchive(token: UInt64, ArchiveJob)
    /// Acts on a channel to a remote.
    ///
    /// The host answers with `.remote` events until the channel is closed or has failed.
    indirect case remote(channel: UInt64, RemoteOperation)
    /// Reports the outcome of the `.admin` event with this token.
    indirect case adminDone(UInt64, AdminOutcome)
    /// Writes a line to the node's log.
    indirect case trace(TraceEvent)
    /// Prints the reason to standard error, and exits with a failure status.
    case fatal(String)
    /// Reports that the shutdown is complete.
    case stopped
}

extension ShardEffect {
    /// The bytes that the effect writes to a connection.
    package var writtenBytes: Int {
        if case .write(_, let bytes) = self { return bytes.count }
        if case .writeShared(_, let payload) = self { return payload.bytes.count }
        return 0
    }
}
