import WiberAuth
import WiberBase
import WiberJetStream
import WiberSnapshot

/// One restore through `STREAM.RESTORE`, on the node that has the client's connection.
final class RestoreSession {
    enum Stage: Equatable {
        /// The topic is being created.
        case creating
        /// The snapshot is being decoded and imported.
        case importing
        /// All blocks are committed, and the topic is being opened to clients.
        case finishing
        /// The topic is being deleted.
        case abandoning(APIError)
        /// The topic is gone, and the client's next chunk gets the error.
        case failed(APIError)
    }

    /// A command that is repeated until a leader has decided it.
    struct Command {
        let group: GroupID
        /// Starts an attempt as the admin command with this token.
        let start: (_ token: UInt64) -> Void
        let deadline: Instant
        /// Gets the text of a refusal or a timeout, or `nil` after success.
        let completion: (String?) -> Void
        /// The token of the latest attempt.
        var token: UInt64 = 0
        /// The group's leader at the time of that attempt, or the first one after it.
        var leader: NodeID?
    }

    /// The topic's `restoredFrom`.
    let id: UniqueID
    let stream: ByteString
    let account: AccountName
    /// The permissions of the user who began the restore; `nil` for an unrestricted user.
    let permissions: Permissions?
    let started: Timestamp

    var stage = Stage.creating
    /// The topic, once it exists.
    var group: GroupID?
    /// The decoder, until the restore fails.
    var decoder: SnapshotDecoder?
    /// A decoded block that waits for the end of ``command``, and whether it is the delay queue's.
    var nextBlock: (bytes: [UInt8], isOfQueue: Bool)?
    /// Whether the delay queue has been created, and is not complete yet.
    var isQueueOpen = false
    var command: Command?
    /// The reply subjects of the chunks that are not decoded yet, oldest first.
    var replies: [[UInt8]] = []
    /// The reply subject of the empty chunk that ends the snapshot.
    var finalReply: [UInt8]?
    /// The size of the snapshot so far, in bytes.
    var byteCount: UInt64 = 0
    /// The time from which the client has been free to send the next chunk.
    var lastContact: Instant
    var isQueued = false

    var topic: TopicName { TopicName(stream, in: account) }

    /// The last token of the subject to which the client sends chunks.
    var token: ByteString { ByteString(id.description) }

    init(
        id: UniqueID,
        topic: TopicName,
        permissions: Permissions?,
        started: Timestamp,
        now: Instant
    ) {
        self.id = id
        (stream, account) = (topic.name, topic.account)
        self.permissions = permissions
        self.started = started
        lastContact = now
    }
}
