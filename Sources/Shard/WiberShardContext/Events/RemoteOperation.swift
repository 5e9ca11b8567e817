public import WiberAuth
public import WiberBase
public import WiberPeerProtocol

/// The part of a remote's settings that the shard needs, which has no secrets
/// (docs/design/copies.md#external-origins).
public struct RemoteRoute: Hashable, Sendable {
    /// The treatment of the remote's stored users by a standby
    /// (docs/design/backups.md#copied-users).
    public enum Users: Hashable, Sendable {
        /// They are not copied, and the standby is incomplete if there are any.
        case undecided
        /// Each cluster has its own users.
        case ignored
        /// Those without a role are copied, and those up to the given one.
        case copied(upTo: Role?)

        /// Whether any users are copied.
        package var copies: Bool { if case .copied = self { true } else { false } }
    }

    /// The name by which mirrors and sources refer to the remote.
    public var name: ByteString
    /// The only account that may use the remote.
    public var account = AccountName.global
    /// The start of the subjects of the remote's JetStream API, without a final dot.
    public var apiPrefix = "$JS.API"
    /// The start of the subjects to which this cluster may subscribe, without a final dot.
    public var inboxPrefix = "_INBOX"
    /// The treatment of the remote's stored users.
    public var storedUsers = Users.undecided

    /// Creates a route for the global account.
    public init(name: ByteString) { self.name = name }
}

extension [RemoteRoute] {
    /// Returns the remote that an origin of a topic in `account` names, if there is one.
    package func route(to origin: TopicConfiguration.Origin, in account: AccountName) -> Element? {
        first { $0.name == origin.remote && $0.account == account }
    }

    /// Returns whether a copy must leave an origin in another cluster unchanged.
    ///
    /// The mirror of a remote is a standby or a migration, so it does unless its settings differ.
    package func isPassive(
        _ origin: TopicConfiguration.Origin,
        isMirror: Bool,
        in account: AccountName
    ) -> Bool {
        origin.isPassive
            || origin.mode == .standard && isMirror && route(to: origin, in: account) != nil
    }
}

/// An action on a channel, which is one copy's use of the host's client connection to a remote.
///
/// The host performs the actions of a channel in order. It knows nothing about JetStream.
public enum RemoteOperation: Sendable {
    /// A message to publish.
    public struct Publish: Sendable {
        /// The subject, which may have wildcards if it ends with a consumer's filter.
        public var subject: String
        /// The subject for responses, if any.
        public var reply: String?
        /// The names and the values of the headers.
        public var headers: [(name: String, value: String)] = []
        /// The body.
        public var payload: [UInt8] = []

        /// Creates an empty message.
        public init(_ subject: String) { self.subject = subject }
    }

    /// Connects if necessary, and subscribes to the pattern of the channel's reply subjects.
    case open(RemoteRoute, replies: String)
    /// Subscribes to the deliver subject of a consumer.
    case listen(String)
    /// Publishes a message.
    case publish(Publish)
    /// Ends the subscriptions.
    case close
}

/// News about the remotes.
public enum RemoteEvent: Sendable {
    /// Messages have arrived on a channel's reply subjects, or on its deliver subject.
    case received(channel: UInt64, RemoteMessages, areReplies: Bool)
    /// Bytes of a message that is still incomplete have arrived from a remote.
    case progressed(RemoteRoute)
    /// A channel has lost its connection, or the remote has refused one of its actions.
    case failed(channel: UInt64, OriginStatus.Problem)
    /// The configuration file was reloaded.
    case reloaded([RemoteRoute])
}

/// Several messages in one buffer, each as its subject, reply subject, headers and payload.
public struct RemoteMessages: Sendable {
    private var bytes: [UInt8] = []

    /// Creates an empty list.
    public init() {}

    /// Adds a message, whose reply subject and headers may be empty.
    public mutating func append(subject: String, reply: String, headers: [UInt8], payload: [UInt8])
    {
        for text in [subject, reply] {
            bytes.appendInteger(UInt32(text.utf8.count))
            bytes += text.utf8
        }
        bytes.appendBlob(headers)
        bytes.appendBlob(payload)
    }

    /// Lends each message to `body`, in order.
    package func forEachMessage(_ body: (NATSPublish) -> Void) {
        bytes.withUnsafeBytes { bytes in
            var reader = ByteReader(bytes)
            func part() -> UnsafeRawBufferPointer? {
                try? reader.slice(Int(try reader.integer(UInt32.self)))
            }
            while let subject = part(), let reply = part(), let headers = part(),
                let payload = part()
            {
                var message = NATSPublish(subject: subject, payload: payload)
                message.reply = reply.isEmpty ? nil : reply
                message.headers = headers.isEmpty ? nil : headers
                body(message)
            }
        }
    }
}
