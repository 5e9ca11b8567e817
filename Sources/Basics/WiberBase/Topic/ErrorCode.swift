/// The reason why a request failed, for any client protocol.
///
/// The text protocol sends the raw value. The other protocols map it to their own codes. The
/// comments of the cases are the text of `docs/reference/errors.md`, and links start there.
public enum ErrorCode: String, Sendable, CaseIterable {
    /// The first word of a line is not a command.
    ///
    /// Send `HELP` for the list.
    case unknownCommand = "UNKNOWN_COMMAND"
    /// The request, or one of its arguments or settings, is invalid.
    ///
    /// In a NATS publish, the expected-subject header is invalid, lacks the sequence header, or has
    /// a wildcard whose leading tokens cover more than 4,096 subjects.
    case badArguments = "BAD_ARGUMENTS"
    /// A number is malformed or out of range.
    ///
    /// Use a non-negative whole number.
    case badNumber = "BAD_NUMBER"
    /// A topic name, subject or message ID is invalid.
    ///
    /// See the [syntax](text-protocol.md#syntax).
    case badName = "BAD_NAME"
    /// An event time, `Wiber-After` or `Wiber-Lamport` is malformed or implausible.
    ///
    /// Write a time in RFC 3339 format, or as nanoseconds since 1970.
    case badTime = "BAD_TIME"
    /// The window after `ORDER` is malformed or out of range.
    ///
    /// Use a duration from `1ms` to `1h`.
    case badWindow = "BAD_WINDOW"
    /// `clock.policy` is `strict`, and the clocks do not agree.
    ///
    /// Run `wiber time`, and [correct the clocks](../time.md).
    case clock = "CLOCK"
    /// A line, a payload, the headers or a message ID is too long.
    ///
    /// Headers may have 64 KiB, and an ID 1,024 bytes. The text protocol has
    /// [further limits](text-protocol.md#limits).
    case tooLong = "TOO_LONG"
    /// A line was not finished within 60 seconds.
    ///
    /// End each request with a newline.
    case lineTimeout = "LINE_TIMEOUT"
    /// No topic has this name or captures this subject.
    ///
    /// Check the name, or create the topic. A message also gets this code if its topic was deleted
    /// while it waited, or if a [mapping](configuration.md#subject-mappings) has dropped it.
    case noTopic = "NO_TOPIC"
    /// No leader accepted the request in time, or the node cannot reach a majority.
    ///
    /// A publish waits for 2 seconds, or longer with slow disks or links. Retry, preferably on
    /// another node. If the error persists, run `wiber cluster status`.
    case noLeader = "NO_LEADER"
    /// The request may or may not have taken effect.
    ///
    /// The leader changed, or its reply was lost or late. A publish waits for 10 seconds. Retry it
    /// with the same message ID. After any other change, check the state before you retry.
    case unknown = "UNKNOWN"
    /// Too much is queued, or the leader is still loading an index or its message IDs.
    ///
    /// Back off and retry.
    case overloaded = "OVERLOADED"
    /// The last sequence or the revision is not the expected one.
    ///
    /// Read the topic or the key again. The code also means that a new key exists already, or that
    /// an object changed during a download.
    case conflict = "CONFLICT"
    /// `Nats-Expected-Last-Msg-Id` does not match.
    ///
    /// Read the topic again.
    case idConflict = "ID_CONFLICT"
    /// The topic does not allow `Nats-TTL`.
    ///
    /// See `--message-ttl`.
    case timeToLive = "TTL"
    /// `Nats-TTL` is invalid.
    ///
    /// Use a duration of at least one second, or `never`.
    case timeToLiveInvalid = "BAD_TTL"
    /// A rollup or a deletion would remove messages that `keep_from` protects.
    case kept = "KEPT"
    /// The topic does not allow rollups, or the value is not `sub` or `all`.
    ///
    /// See `--rollup`.
    case rollup = "ROLLUP"
    /// The publish breaks a rule of delays, schedules, counters or batches.
    ///
    /// A NATS publisher gets [a more specific number](errors.md#errors-for-nats-publishers).
    case rejected = "REJECTED"
    /// The topic is a mirror or is inert, or the publish has the header `Nats-Stream-Source`.
    ///
    /// Publish to the origin or the primary, or activate the
    /// [inert topic](../concepts/guarantees.md#inert-topics). Only a source may set that header.
    case copy = "COPY"
    /// `Nats-Expected-Stream` names another topic.
    ///
    /// Check the subject.
    case wrongTopic = "WRONG_TOPIC"
    /// The topic or the bucket is sealed, and therefore read-only.
    case sealed = "SEALED"
    /// The headers and the payload exceed the stream's `max_msg_size`.
    ///
    /// Send a smaller message.
    case messageSize = "MESSAGE_SIZE"
    /// The topic is being restored.
    ///
    /// Wait for `wiber restore`, or run it again.
    case restoring = "RESTORING"
    /// The topic was lost in a recovery of the cluster.
    ///
    /// [Restore or delete it](../how-to/recover-from-a-lost-majority.md).
    case lost = "LOST"
    /// A topic, an account or the cluster would exceed a quota.
    ///
    /// That includes a limit with `discard: new`, and `max_topics`. Raise the quota, or free the
    /// space that `wiber doctor` names. At an account's
    /// [limit on storage](account-limits.md#storage), a NATS publisher gets 10002 (400).
    case quota = "QUOTA"
    /// The leader is out of disk space or over `disk_quota`, its disk hangs, or no majority of the
    /// replicas has space.
    ///
    /// [Free space](../how-to/recover-from-a-damaged-disk.md#free-a-full-disk).
    case diskFull = "DISK_FULL"
    /// The node could not read or repair the requested data.
    ///
    /// Ask another node, and check the [disk](../how-to/recover-from-a-damaged-disk.md) or the
    /// [archive](../how-to/tier-storage.md#if-the-archive-is-unavailable), whichever the message
    /// names.
    case storage = "STORAGE"
    /// The server's release or the cluster's feature level lacks the feature.
    ///
    /// In the text protocol, `CONNECT` came after another command. Open a new connection for NATS.
    case unsupported = "UNSUPPORTED"
    /// A limit on subscriptions, connections, topics or memory was reached.
    ///
    /// The message names the limit. For a NATS publisher, `ttl_memory` is full. Raise it, or purge
    /// messages.
    case limit = "LIMIT"
    /// `UNSUB` named a topic without a subscription.
    case notSubscribed = "NOT_SUBSCRIBED"
    /// This node has no replica of the topic.
    ///
    /// The text protocol does not send this code.
    case notHere = "NOT_HERE"
    /// The credentials are missing, wrong or revoked, and the server closes the connection.
    ///
    /// In the text protocol, send `AUTH` first.
    case unauthorized = "UNAUTHORIZED"
    /// The user may not make the request.
    ///
    /// Use another user, or change its [permissions](permissions.md). A publish also gets this code
    /// if the user, or another account, may not use a header such as `Nats-Rollup`.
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
    ///
    /// The node may run an earlier release.
    case noRoute = "NO_ROUTE"
    /// Something else does not exist, such as a source or an MQTT session.
    case notFound = "NOT_FOUND"
    /// The name is already in use.
    case exists = "EXISTS"
    /// Another topic captures one of the subjects.
    case overlap = "OVERLAP"
    /// The available nodes cannot hold the requested replicas.
    ///
    /// Add nodes, or request fewer replicas.
    case placement = "PLACEMENT"
    /// The current state does not allow the request, so nothing was changed.
    ///
    /// The message says what to do first.
    case badState = "BAD_STATE"
    /// The change can delete data, so it was not made.
    ///
    /// To go ahead, [add `?confirm=true`](http-api.md#changes-that-delete-data).
    case needsConfirmation = "NEEDS_CONFIRMATION"
    /// The topic or the bucket has reached its maximum size, so nothing was stored.
    case full = "FULL"
    /// A backup is damaged, or an object's chunks do not match its size or its digest.
    case corrupt = "CORRUPT"
    /// A command's TLS handshake failed.
    case tls = "TLS"
    /// A server cannot be reached.
    case unreachable = "UNREACHABLE"
    /// The node cannot serve the request now.
    ///
    /// Retry, or use another node.
    case unavailable = "UNAVAILABLE"
    /// A server's reply violates the protocol.
    case badReply = "BAD_REPLY"
    /// A command cannot read or write a local file.
    case file = "FILE"
}

extension ErrorCode {
    /// The start of the text for a ``quota`` error that an account's limit causes.
    public static let accountFullText = "resource limits exceeded for account"
}
