public import WiberBase

/// An operation of the leaf node protocol; byte ranges are borrowed from the input.
public enum LeafOperation {
    /// `INFO {…}`: the JSON.
    case info(UnsafeRawBufferPointer)
    /// `CONNECT {…}`: the JSON.
    case connect(UnsafeRawBufferPointer)
    /// `LS+ <subject> [<queue> <weight>]`, or `LS- <subject> [queue]`, which has the weight 0.
    case interest(subject: UnsafeRawBufferPointer, queue: UnsafeRawBufferPointer?, weight: Int)
    /// `LMSG` and `HMSG`
    case message(LeafMessage)
    /// `-ERR`: the text, with its quotes.
    case error(UnsafeRawBufferPointer)
    /// `PING`
    case ping
    /// `PONG`
    case pong
    /// `+OK`, which has no effect.
    case ignored
}

/// A message on a leaf node connection.
///
///     LMSG <subject> [reply] <size>
///     LMSG <subject> + <reply> <queue>... <size>
///     LMSG <subject> | <queue>... <size>
///
/// `HMSG` has the size of the headers in front of the total size. A consumer's delivery has its
/// deliver subject as the subject, and `<ack subject>@<stored subject>` as the reply.
public struct LeafMessage {
    /// The message as subscribers see it.
    public var publish: NATSPublish
    /// The deliver subject of a consumer's message; `nil` for any other.
    public var target: UnsafeRawBufferPointer?
    /// The queue groups in which one member gets the message, separated by spaces.
    public var queues: UnsafeRawBufferPointer

    /// The names in ``queues``.
    public var queueNames: [[UInt8]] {
        queues.split(whereSeparator: NATSScanner.isSpace).map { Array($0) }
    }
}

/// The size limits of the leaf node protocol.
public enum LeafLimits {
    /// The maximum size of a line, in bytes, as on nats-server.
    public static let lineMax = 64 << 10
    /// The maximum size of the queue group names of one message, in bytes.
    public static let queuesMax = 48 << 10
    /// The highest weight of a queue group.
    public static let weightMax = 1_000_000
    /// The maximum size of the name of a server, a cluster, an account or a domain, in bytes.
    public static let nameMax = 256
}
