/// The permissions, limits and conditions in a user's JWT, or in a signing key's template.
public struct UserRights: Equatable, Sendable {
    /// The subjects for publishing or for subscribing, which in a template may have placeholders.
    public struct Rules: Equatable, Sendable {
        /// The permitted subjects; empty for all.
        public var allow: [String]
        /// The forbidden subjects.
        public var deny: [String]

        /// Creates the lists.
        public init(allow: [String] = [], deny: [String] = []) {
            self.allow = allow
            self.deny = deny
        }
    }

    /// The conditions that the host checks when a client logs in.
    public struct Conditions: Equatable, Sendable {
        /// Whether the JWT alone is enough, without a signature of the nonce.
        public var isBearer = false
        /// The ports that the client may use.
        public var ports = ClientPort.allCases
        /// The networks from which the client may connect, in CIDR notation; empty for all.
        public var networks: [String] = []
        /// The daily periods in which the client may be connected; empty for the whole day.
        public var periods: [Period] = []
        /// The IANA time zone of ``periods``; `nil` for that of the machine.
        public var timeZone: String?

        /// Creates conditions that every signed login meets.
        public init() {}
    }

    /// A part of each day, which spans midnight if it ends before it starts.
    public struct Period: Equatable, Sendable {
        /// The start, in seconds after midnight.
        public let start: Int
        /// The end, in seconds after midnight.
        public let end: Int

        /// Creates a period.
        public init(start: Int, end: Int) {
            self.start = start
            self.end = end
        }
    }

    /// The rules for publishing.
    public var publish = Rules()
    /// The rules for subscribing.
    public var subscribe = Rules()
    /// Permits replies to received requests.
    public var responses: Permissions.Responses?
    /// The subscriptions of each connection; `nil` for no limit.
    public var subscriptions: Int?
    /// The size of one message with its headers, in bytes; `nil` for no limit.
    public var payloadBytes: Int?
    /// The conditions of a login.
    public var conditions = Conditions()

    /// Creates rights without any restriction.
    public init() {}

    /// Whether any subjects are stated, so that the account's default permissions do not apply.
    public var hasPermissions: Bool {
        publish != Rules() || subscribe != Rules() || responses != nil
    }

    /// The permissions of rights that are no template; `nil` if a rule is invalid.
    public var permissions: Permissions? { permissions { SubjectRule($0).map { [$0] } } }

    /// Builds the permissions with `expand`, which returns `nil` for a rule that it cannot use.
    ///
    /// Such an `allow` rule permits nothing. Such a `deny` rule makes the result `nil`.
    func permissions(expanding expand: (String) -> [SubjectRule]?) -> Permissions? {
        func resolve(_ rules: Rules) -> SubjectRules? {
            let deny = rules.deny.compactMap(expand)
            guard deny.count == rules.deny.count else { return nil }
            let allow = rules.allow.isEmpty ? nil : rules.allow.flatMap { expand($0) ?? [] }
            return SubjectRules(allow: allow, deny: deny.flatMap { $0 })
        }
        guard let publish = resolve(publish), let subscribe = resolve(subscribe) else { return nil }
        return Permissions(publish: publish, subscribe: subscribe, responses: responses)
    }
}
