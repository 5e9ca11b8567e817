public import WiberAuth
public import WiberMeta

/// The work that a shard passes to the host's account resolver
/// (docs/design/security.md#operator-mode).
public enum ResolverWork: Sendable {
    /// The meta log has stored or deleted an account's JWT.
    case stored(AccountRecord)
    /// The node has learned how current its copy of the meta log is.
    case freshness(TokenAuthority.Freshness)
    /// A client of the system account has sent a request about account JWTs.
    case request(ResolverMessage)
}

/// A message in the system account, to or from the account resolver.
public struct ResolverMessage: Sendable {
    /// The subject.
    public var subject: [UInt8]
    /// The reply subject; `nil` for none.
    public var reply: [UInt8]?
    /// The payload.
    public var payload: [UInt8]
    /// The key under which the payload goes into a JSON reply with `server`; `nil` to send it bare.
    public var field: String?

    /// Creates a message.
    public init(subject: [UInt8], reply: [UInt8]? = nil, payload: [UInt8], field: String? = nil) {
        self.subject = subject
        self.reply = reply
        self.payload = payload
        self.field = field
    }
}

/// The results of the host's work on JWTs, which the shard must act on.
public enum TokenEvent: Sendable {
    /// An `.authenticate` needs the decision of an auth callout.
    ///
    /// The shard checks the login again with the reply, or else refuses the client.
    case callOut(ConnectionID, Callout)
    /// An `.authenticate` has failed, for a reason that only the log may show.
    case refused(ConnectionID, reason: String)
    /// A verified JWT must be stored; the shard answers with `.adminDone` and the same token.
    case store(UInt64, AccountRecord)
    /// The resolver sends a message.
    case publish(ResolverMessage)
}
