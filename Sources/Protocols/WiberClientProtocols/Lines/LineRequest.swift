public import WiberAuth
public import WiberBase
public import WiberTime

/// A request of the text protocol; byte ranges are borrowed from the line.
public enum LineRequest {
    /// `AUTH [<token> | <user> <password>]` and `AUTHKEY <nkey> <signature>`
    case authenticate(Login)
    /// `PING`
    case ping
    /// `PUB <topic> <text>`, `PUBID <topic> <id> <text>` and `PUBAT <topic> <time> <text>`
    case publish(PublishRequest)
    /// `SUB <topic> [from] [ORDER <window> [DROP] [CURSOR <cursor>]] [JSON]`
    case subscribe(UnsafeRawBufferPointer, SubscribeOptions)
    /// `UNSUB <topic>`
    case unsubscribe(UnsafeRawBufferPointer)
    /// `HISTORY <topic> [from] [limit]`; if `from` is omitted or `-`, the newest messages.
    case history(UnsafeRawBufferPointer, from: Sequence?, limit: UInt64?)
    /// `TOPICS`
    case topics
    /// `STATS [topic]`
    case stats(UnsafeRawBufferPointer?)
    /// `STATS <subject> MAPPED`
    case statsOfMapped(UnsafeRawBufferPointer)
    /// `HELP`
    case help
    /// `QUIT`
    case quit
    /// `CONNECT {…}`: the first line of a NATS client.
    case connect
}

/// The optional arguments of `SUB`.
public struct SubscribeOptions: Equatable, Sendable {
    /// The last field of a `MSG` line.
    public enum Format: Sendable {
        /// The payload, escaped.
        case text
        /// The whole message as a JSON object, as in a reply to `HISTORY`.
        case json
    }

    /// Delivery by event time.
    public struct Order: Equatable, Sendable {
        /// How much disorder is corrected, within `ReorderWindow.range`.
        public var window: Instant.Span
        /// Whether late messages are dropped instead of flagged.
        public var dropsLate = false
        /// Whether the client gets `CURSOR` lines.
        public var wantsCursors = false
        /// The position at which to resume, which overrides ``SubscribeOptions/from``.
        public var cursor: ReorderCursor?

        /// Creates options that flag late messages.
        public init(window: Instant.Span) { self.window = window }
    }

    /// The first sequence to deliver; `nil` delivers only new messages.
    public var from: Sequence?
    /// How messages are written.
    public var format: Format
    /// `nil` delivers in the order of the log.
    public var order: Order?

    /// Creates options.
    public init(from: Sequence?, format: Format, order: Order? = nil) {
        self.from = from
        self.format = format
        self.order = order
    }
}

/// A publish request; its byte ranges are borrowed from the line.
public struct PublishRequest {
    /// A topic's name, or a subject if it has dots.
    public var topic: UnsafeRawBufferPointer
    /// Whether `topic` is a subject.
    public var topicIsSubject: Bool
    /// The message ID: 1 to ``LineLimits/idLengthMax`` bytes of UTF-8 without spaces or control
    /// characters.
    public var id: UnsafeRawBufferPointer?
    /// The producer's event time.
    public var eventTime: Timestamp?
    /// The rest of the line after the arguments.
    public var payload: UnsafeRawBufferPointer
}

/// The size limits of the text protocol.
public enum LineLimits {
    /// The maximum size of a payload with the default `max_payload`, in bytes (1 MiB).
    public static let payloadLengthMax = MessageSize.standard
    /// The maximum size of a command and its arguments, in bytes (4 KiB).
    public static let controlLengthMax = 4_096
    /// The maximum size of such a line without its terminator, in bytes.
    public static let lineLengthMax = payloadLengthMax + controlLengthMax
    /// The maximum size of a message ID, in bytes.
    public static let idLengthMax = 1_024
}
