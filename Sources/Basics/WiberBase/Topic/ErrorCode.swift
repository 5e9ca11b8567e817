/// The reason why a request failed, for any client protocol.
///
/// The text protocol sends the raw value. The other protocols map it to their own codes.
public enum ErrorCode: String, Sendable, CaseIterable {
    /// The command does not exist.
    case unknownCommand = "UNKNOWN_COMMAND"
    /// The command has too few or too many arguments.
    case badArguments = "BAD_ARGUMENTS"
    /// A numeric argument is malformed or out of range.
    case badNumber = "BAD_NUMBER"
    /// A topic name, subject or message ID contains invalid characters.
    case badName = "BAD_NAME"
    /// An event time or a logical clock value cannot be read, or is implausible.
    case badTime = "BAD_TIME"
    /// The window of an event-time subscription is not a duration in the allowed range.
    case badWindow = "BAD_WINDOW"
    /// The clock policy is strict, and the clocks do not agree; nothing was stored.
    case clock = "CLOCK"
    /// The line, its arguments or its payload exceed a size limit.
    case tooLong = "TOO_LONG"
    /// The client did not finish a line in time.
    case lineTimeout = "LINE_TIMEOUT"
    /// No topic has this name or captures this subject.
    case noTopic = "NO_TOPIC"
    /// The topic has no leader; nothing was stored.
    case noLeader = "NO_LEADER"
    /// The message may or may not have been stored.
    case unknown = "UNKNOWN"
    /// Too many requests are in progress.
    case overloaded = "OVERLOADED"
    /// The last sequence is not the one that the publisher expects; nothing was stored.
    case conflict = "CONFLICT"
    /// The last message's ID is not the one that the publisher expects; nothing was stored.
    case idConflict = "ID_CONFLICT"
    /// The topic does not allow TTLs; nothing was stored.
    case timeToLive = "TTL"
    /// The TTL is invalid; nothing was stored.
    case timeToLiveInvalid = "BAD_TTL"
    /// The rollup would delete messages under a retention hold; nothing was stored.
    case kept = "KEPT"
    /// The topic does not allow rollups; nothing was stored.
    case rollup = "ROLLUP"
    /// The publish breaks a rule of delays, schedules, counters or batches; nothing was stored.
    case rejected = "REJECTED"
    /// The topic is a mirror, or the publish has the header of a source; nothing was stored.
    case copy = "COPY"
    /// The publisher expects another topic; nothing was stored.
    case wrongTopic = "WRONG_TOPIC"
    /// The topic is sealed; nothing was stored.
    case sealed = "SEALED"
    /// The message is larger than the topic allows; nothing was stored.
    case messageSize = "MESSAGE_SIZE"
    /// The topic is being restored; nothing was stored.
    case restoring = "RESTORING"
    /// The topic was lost in a recovery of the cluster; nothing was stored.
    case lost = "LOST"
    /// The topic would exceed its quota; nothing was stored.
    case quota = "QUOTA"
    /// The leader's disk is full; nothing was stored.
    case diskFull = "DISK_FULL"
    /// The disk failed.
    case storage = "STORAGE"
    /// This release does not support the request.
    case unsupported = "UNSUPPORTED"
    /// The connection has reached one of its limits.
    case limit = "LIMIT"
    /// There is no such subscription.
    case notSubscribed = "NOT_SUBSCRIBED"
    /// This node has no replica of the topic.
    case notHere = "NOT_HERE"
    /// The credentials are missing or wrong, and the connection is closed.
    case unauthorized = "UNAUTHORIZED"
    /// The user's permissions do not allow the request.
    case forbidden = "FORBIDDEN"

    // MARK: Only in the management API and the commands

    /// The topic has no consumer with this name.
    case noConsumer = "NO_CONSUMER"
    /// The message does not exist.
    case noMessage = "NO_MESSAGE"
    /// No bucket has this name.
    case noBucket = "NO_BUCKET"
    /// The bucket has no value for this key.
    case noKey = "NO_KEY"
    /// The bucket has no object with this name.
    case noObject = "NO_OBJECT"
    /// The cluster has no node with this name.
    case noNode = "NO_NODE"
    /// No account has this name.
    case noAccount = "NO_ACCOUNT"
    /// The management API has no such path.
    case noRoute = "NO_ROUTE"
    /// Something else that the request names does not exist, such as a source or a session.
    case notFound = "NOT_FOUND"
    /// The name is already in use.
    case exists = "EXISTS"
    /// Another topic captures one of the subjects.
    case overlap = "OVERLAP"
    /// The available nodes cannot hold the requested replicas.
    case placement = "PLACEMENT"
    /// The request is valid, but the current state does not allow it; nothing was changed.
    case badState = "BAD_STATE"
    /// The change can delete data, and the request does not confirm that; nothing was changed.
    case needsConfirmation = "NEEDS_CONFIRMATION"
    /// The topic or the bucket has reached a limit, and refuses new messages.
    case full = "FULL"
    /// An object or a backup is damaged.
    case corrupt = "CORRUPT"
    /// The TLS handshake failed.
    case tls = "TLS"
    /// A server cannot be reached.
    case unreachable = "UNREACHABLE"
    /// The node cannot serve the request now, but another node may.
    case unavailable = "UNAVAILABLE"
    /// A server's reply violates the protocol.
    case badReply = "BAD_REPLY"
    /// A local file cannot be read or written.
    case file = "FILE"
}

extension ErrorCode {
    /// The start of the text for a ``quota`` error that an account's limit causes.
    public static let accountFullText = "resource limits exceeded for account"
}
