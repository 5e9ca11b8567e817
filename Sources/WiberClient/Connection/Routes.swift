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

    /// Finds the subscriptions and requests that a `Permissions Violation` from the server names.
    func denied(by text: String) -> [Mailbox] {
        let parts = text.split(separator: "\"")
        guard parts.count > 1 else { return [] }
        let (subject, queue) = (parts[1], parts.count > 3 ? String(parts[3]) : nil)
        let routes: [Route] =
            if parts[0].hasSuffix("Publish to ") {
                requests.values.filter { $0.subject == subject }
            } else if subject == replyPrefix + "*" {
                Array(requests.values)
            } else if parts[0].hasSuffix("Subscription to ") {
                subscriptions.values.filter { $0.subject == subject && $0.queue == queue }
            } else {
                []
            }
        return routes.map(\.mailbox)
    }
}
