public import WiberBase
public import WiberPeerProtocol

/// A request of a mirror or a source for the messages of a stream in another cluster (decision 66).
public struct RemoteRead: Sendable {
    /// The amount that a read asks for at once, which the host learns from the previous read.
    ///
    /// The shard only passes the value on, so that the host keeps no state for a stream.
    public struct Pace: Equatable, Sendable {
        /// The number of requests that are sent together.
        public var window = 8
        /// The average distance between the sequences of two messages.
        public var stride: UInt64 = 1
        /// The time to wait for an answer, in seconds.
        public var patience = 2

        /// Creates the pace of a first read.
        public init() {}
    }

    /// The name of the remote.
    public var remote: String
    /// The account of the copy, which the remote's settings must allow.
    public var account = AccountName.global
    /// The name of the stream.
    public var stream: String
    /// The messages that are wanted, whose ID the reply repeats.
    public var request: OriginRequest
    /// The time at which the stream was created; nothing is read from any other stream.
    public var created = Timestamp.zero
    /// The time of the last message before the requested ones; zero if it is unknown.
    public var lastTime = Timestamp.zero
    /// The pace that the previous reply gave.
    public var pace = Pace()

    /// Creates a request that only learns when the stream was created.
    public init(remote: String, stream: String, request: OriginRequest) {
        self.remote = remote
        self.stream = stream
        self.request = request
    }
}

/// The host's answer to a ``RemoteRead``.
public struct RemoteReply: Sendable {
    /// The reasons why the position in a request does not apply to the stream.
    public enum Change: Equatable, Sendable {
        /// The stream was created at another time.
        case created(Timestamp)
        /// The stream has lost messages, and has used their sequences again.
        case rewound
    }

    /// The messages, or the reason why there are none.
    public var reply: OriginReply
    /// The change that prevented the read, if any.
    public var change: Change?
    /// The pace for the next read.
    public var pace: RemoteRead.Pace

    /// Creates an answer without messages.
    public init(to read: RemoteRead, problem: OriginStatus.Problem? = nil) {
        reply = OriginReply(request: read.request.request, problem: problem)
        pace = read.pace
    }
}
