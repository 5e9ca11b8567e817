import NIOCore

/// The subscriptions and the open requests of a client, which outlive its connections.
struct Routes {
    struct Route {
        /// The subscription's subject, or the subject that a request was sent to.
        let subject: String
        let queue: String?
        let mailbox: Mailbox
        /// `false` once `UNSUB` has been sent, while messages may still be in transit.
        var isSubscribed = true
        /// For an inbox, tells whether it waits for a reply to a request on the given subject.
        var awaitsReply: (@Sendable (String) -> Bool)?

        init(_ subject: String, queue: String? = nil, _ mailbox: Mailbox) {
            self.subject = subject
            self.queue = queue
            self.mailbox = mailbox
        }

        func subscribeLine(id: UInt64) -> String {
            "SUB \(subject) \(queue.map { "\($0) " } ?? "")\(id)\r\n"
        }
    }

    /// The ID of the one subscription that receives the replies to all requests.
    static let replyID: UInt64 = 0

    /// The start of every reply subject, which a request's ID follows.
    let replyPrefix: String
    var subscriptions: [UInt64: Route] = [:]
    var requests: [UInt64: Route] = [:]
    /// Whether a request was ever made, since only then the client needs an inbox.
    var wantsReplies = false
    private var lastID = Self.replyID

    init(inboxPrefix: String) { replyPrefix = "\(inboxPrefix).\(UniqueID.make())." }

    var replySubscribeLine: String { "SUB \(replyPrefix)* \(Self.replyID)\r\n" }

    mutating func makeID() -> UInt64 {
        lastID += 1
        return lastID
    }

    /// Writes the operations that restore all subscriptions on a new connection.
    func restore(into buffer: inout ByteBuffer) {
        if wantsReplies { buffer.writeString(replySubscribeLine) }
        for (id, route) in subscriptions where route.isSubscribed {
            buffer.writeString(route.subscribeLine(id: id))
        }
    }

    /// Finds the request that a reply belongs to; `nil` if it is no longer waiting.
    func request(for reply: Message) -> Mailbox? {
        let id = Substring(reply.subject.utf8.dropFirst(replyPrefix.utf8.count))
        return UInt64(id).flatMap { requests[$0]?.mailbox }
    }

    /// Fails the subscriptions and requests that a denial concerns.
    ///
    /// It calls ``Route/awaitsReply``, so the caller must hold no lock.
    func fail(after denial: Denial, with error: WiberError) {
        switch denial {
        case .publish(let subject):
            // After a reload, an earlier request on the same subject may have been accepted.
            let denied = requests.values.filter { $0.subject.hasSameBytes(as: subject) }
            for route in denied {
                route.mailbox.finish(denied.count > 1 ? error.afterSending : error)
            }
            for route in subscriptions.values where route.awaitsReply?(subject) == true {
                route.mailbox.finish(error)
            }
        case .revoked(Self.replyID):
            for route in requests.values { route.mailbox.finish(error.afterSending) }
        case .subscription(let subject, let queue):
            for route in subscriptions.values
            where route.subject.hasSameBytes(as: subject)
                && (route.queue ?? "").hasSameBytes(as: queue ?? "")
            {
                route.mailbox.finish(error)
            }
        case .revoked(let id): subscriptions[id]?.mailbox.finish(error)
        }
    }
}

/// The operation that a `Permissions Violation` from the server names.
enum Denial: Equatable {
    case publish(String)
    case subscription(String, queue: String?)
    /// A subscription that is known by its ID, as after a reload of the permissions.
    case revoked(id: UInt64)

    init?(_ text: String, replyPrefix: String) {
        let parts = text.parts(between: "\"").filter { !$0.isEmpty }
        guard parts.count > 1 else { return nil }
        func value(after label: String) -> String? {
            zip(parts, parts.dropFirst()).first { $0.0.hasSuffix(label) }?.1
        }
        if let subject = value(after: "Publish to ") {
            self = .publish(subject)
        } else if let id = value(after: "(sid ").flatMap({ UInt64($0) }) {
            self = .revoked(id: id)
        } else if let subject = value(after: "Subscription to ") {
            self =
                subject == replyPrefix + "*"
                ? .revoked(id: Routes.replyID)
                : .subscription(subject, queue: value(after: " queue "))
        } else {
            return nil
        }
    }
}
