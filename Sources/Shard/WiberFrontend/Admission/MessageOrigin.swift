import WiberAuth
import WiberBase
import WiberShardContext

/// Where a message comes from, which decides what the ``MessageGate`` checks.
///
/// Each way into an account has one function here, and the gate handles every ``Kind``.
struct MessageOrigin {
    /// The last step of the message's way.
    enum Kind {
        /// A client has published the message with NATS, MQTT or HTTP.
        case client
        /// A leaf node or a hub has sent it.
        case server
        /// A client has published it with the text protocol.
        case text
        /// It is the will of a client that may have been connected to another node.
        case will
        /// The gate has mapped and checked its subject earlier, and has issued a ``Clearance``.
        case cleared
        /// It has crossed ``MessageOrigin/link`` from another account.
        case imported
        /// A service in another account has sent it as a reply.
        case reply
        /// This node has created it.
        case node
    }

    /// The party that learns whether a topic has stored the message.
    enum Waiter {
        /// The sender, which gets an acknowledgement on its reply subject.
        case sender
        /// A text client, which has given these fields of the message.
        case text(ConnectionID, id: UnsafeRawBufferPointer?, eventTime: Timestamp?)
        /// An adapter, which writes the message itself.
        case adapter((TopicWrite) -> Void)
        /// Only the log, if the message is not stored.
        case nobody
    }

    private(set) var kind: Kind
    /// The account that the message enters.
    private(set) var space: AccountSpace
    /// The client that a slow subscriber pauses, and that gets no echo.
    private(set) var sender: NATSClient?
    /// The publisher's permissions; `nil` if it has none, or they name another account's subjects.
    private(set) var permit: Permit?
    private(set) var waiter = Waiter.nobody
    /// The import that the message has crossed last.
    private(set) var link: NATSSubscription.Link?
    /// The account from which it has come, if that is another one.
    private(set) var source: AccountName?
    /// The reply subject that the publisher has chosen, if an import has replaced it.
    private(set) var senderReply: UnsafeRawBufferPointer?
    /// The number of times that topics have republished the message; `nil` if no topic stores it.
    var hops: UInt8?
    var followsImports = true
    /// Whether the message is a repetition for topics, which subscribers have already got.
    private(set) var skipsSubscribers = false
    /// Whether another server has sent more than `max_payload`, which only subscribers accept.
    var isOversized = false
    /// Whether this node has set the header `Nats-Request-Info`.
    var hasRequestInfo = false
    /// Whether the client's adapter has chosen the reply subject, which then needs no permission.
    private(set) var hasOwnReply = false
    /// Whether a message of a run may be stored only behind the previous one with its subject.
    var keepsOrder: Bool = false

    private init(_ kind: Kind, _ space: AccountSpace, hops: UInt8?) {
        (self.kind, self.space, self.hops) = (kind, space, hops)
    }

    @inline(__always)
    static func client(_ client: NATSClient) -> Self {
        var origin = Self(client.leaf == nil ? .client : .server, client.space, hops: 0)
        (origin.sender, origin.permit, origin.waiter) = (client, client.session.permit, .sender)
        return origin
    }

    static func request(of client: NATSClient) -> Self {
        var origin = Self.client(client)
        origin.hasOwnReply = true
        return origin
    }

    /// A client's message that is no request, and whose sender does not learn whether it is stored.
    @inline(__always)
    static func unanswered(of client: NATSClient) -> Self {
        var origin = Self.client(client)
        origin.waiter = .nobody
        return origin
    }

    static func text(_ session: Session, in space: AccountSpace, waiter: Waiter) -> Self {
        var origin = Self(.text, space, hops: 0)
        (origin.permit, origin.waiter) = (session.permit, waiter)
        return origin
    }

    static func will(in space: AccountSpace) -> Self { Self(.will, space, hops: 0) }

    static func cleared(
        _ clearance: Clearance,
        from sender: NATSClient?,
        waiter: Waiter,
        isRepetition: Bool
    ) -> Self {
        var origin = Self(.cleared, clearance.space, hops: 0)
        (origin.sender, origin.waiter, origin.skipsSubscribers) = (sender, waiter, isRepetition)
        return origin
    }

    /// A message of this node, which a topic stores only if it has a count of `hops`.
    @inline(__always)
    static func node(
        in space: AccountSpace,
        hops: UInt8? = nil,
        followsImports: Bool = true
    )
        -> Self
    {
        var origin = Self(.node, space, hops: hops)
        origin.followsImports = followsImports
        return origin
    }

    static func reply(from responder: AccountName, to space: AccountSpace) -> Self {
        var origin = Self(.reply, space, hops: nil)
        (origin.source, origin.followsImports) = (responder, false)
        return origin
    }

    /// The origin of a message with the reply subject `reply`, after it has crossed an import.
    func crossing(_ link: NATSSubscription.Link, reply: UnsafeRawBufferPointer?) -> Self {
        var next = self
        (next.kind, next.space, next.source) = (.imported, link.destination, space.name)
        (next.link, next.permit) = (link, nil)
        if kind != .imported { next.senderReply = reply }
        // A text client gets exactly one reply, from the topic of its own account.
        if case .text = waiter { next.waiter = .nobody }
        // Without a sender, a slow subscriber cannot pause the exporter's publisher.
        if link.value.rule.kind == .stream {
            (next.sender, next.waiter, next.followsImports) = (nil, .nobody, false)
        }
        return next
    }
}
