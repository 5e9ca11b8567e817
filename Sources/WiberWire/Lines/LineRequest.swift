public import WiberBase
public import WiberTime

/// A request of the line protocol; byte ranges are borrowed from the line.
public enum LineRequest {
    /// `PING`
    case ping
    /// `PUB <topic> <text>`, `PUBID <topic> <id> <text>` and `PUBAT <topic> <time> <text>`
    case publish(PublishRequest)
    /// `SUB <topic> [from] [ORDER <window> [DROP] [CURSOR <cursor>]] [JSON]`
    case subscribe(UnsafeRawBufferPointer, SubscribeOptions)
    /// `UNSUB <topic>`
    case unsubscribe(UnsafeRawBufferPointer)
    /// `HISTORY <topic> [from] [limit]`; without `from`, or with `-` in its place, the newest.
    case history(UnsafeRawBufferPointer, from: Sequence?, limit: UInt64?)
    /// `TOPICS`
    case topics
    /// `STATS [topic]`
    case stats(UnsafeRawBufferPointer?)
    /// `HELP`
    case help
    /// `QUIT`
    case quit
    /// `RELAYED`: another node asks, for a client of its own.
    case relayed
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
        /// Where to resume.
        ///
        /// It takes the place of ``SubscribeOptions/from``.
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

/// A publish; its parts are borrowed from the line.
public struct PublishRequest {
    /// A topic's name, or a subject if it has dots.
    public var topic: UnsafeRawBufferPointer
    /// Whether `topic` is a subject.
    public var topicIsSubject: Bool
    /// What identifies the message: UTF-8 without spaces and control characters, 1 to
    /// ``LineLimits/idLengthMax`` bytes.
    public var id: UnsafeRawBufferPointer?
    /// The producer's time.
    public var eventTime: Timestamp?
    /// The text.
    public var payload: UnsafeRawBufferPointer
}

/// What a line may hold.
public enum LineLimits {
    /// The longest text, in bytes (1 MiB).
    public static let payloadLengthMax = 1 << 20
    /// The most bytes of a line that are not its text (4 KiB).
    public static let controlLengthMax = 4_096
    /// The longest line without its end, in bytes.
    public static let lineLengthMax = payloadLengthMax + controlLengthMax
    /// The longest message id, in bytes.
    public static let idLengthMax = 1_024
}
