package import WiberAuth
package import WiberBase

/// A user as the HTTP API shows it, without any secret.
package struct UserEntry: Document {
    /// The way in which a user proves its identity.
    package enum Credential: String, NamedCases {
        case password, token, nkey, certificate, jwt, callout, oidc, none
        case accessKey = "access_key"
    }

    /// The place that defines a user.
    ///
    /// A `shadowed` user is stored, but the file keeps it out.
    package enum Source: String, NamedCases { case file, stored, shadowed }

    /// The subjects that a user may publish or subscribe to.
    package struct Rules: Document {
        /// `nil` permits all subjects.
        package let allow: [String]?
        package let deny: [String]

        init(_ rules: SubjectRules) {
            allow = rules.allow?.map(\.description)
            deny = rules.deny.map(\.description)
        }

        init(lists: UserRules.Lists) {
            allow = lists.allow
            deny = lists.deny
        }
    }

    /// A user's permissions.
    package struct Grants: Document {
        package let publish: Rules
        package let subscribe: Rules
        /// Whether the user may also answer the requests that it receives.
        package let responses: Bool
    }

    /// Empty for the clients of a port without authentication.
    package let name: String
    /// The name in a JWT, whose user is known by its key.
    package let label: String?
    package let account: String
    @OneOf<Credential> package var credential: String
    package let role: OneOf<RoleName>?
    /// `nil` if everything is permitted.
    package private(set) var permissions: Grants?
    package var connections: Int
    /// `nil` for a user that is known only from its connections, such as one with a JWT.
    package var source: OneOf<Source>?
    /// The revision of a stored user, which each change raises.
    package var revision: UInt64?
    /// Whether a stored user has two valid passwords.
    package var rotating: Bool?
    /// The IDs of the user's access keys, with the older one first; `nil` if there are none.
    package var accessKeys: [String]?

    package init(_ user: User?, in account: AccountName, connections: Int = 0) {
        name = user?.name.text ?? ""
        label = user?.token.flatMap { $0.name.isEmpty || $0.calloutAccount != nil ? nil : $0.name }
        self.account = account.description
        _credential = OneOf(wrappedValue: user.map(Self.credential) ?? "none")
        role = user?.role.map { OneOf(wrappedValue: $0.name) }
        permissions = user.map(\.permissions).flatMap { given in
            given.isUnrestricted
                ? nil
                : Grants(
                    publish: Rules(given.publish),
                    subscribe: Rules(given.subscribe),
                    responses: given.responses != nil
                )
        }
        self.connections = connections
        if user?.storedSince != nil { source = OneOf(wrappedValue: Source.stored.rawValue) }
    }

    /// Describes a user of the configuration file.
    package init(configured user: User) {
        self.init(user, in: user.account)
        source = OneOf(wrappedValue: Source.file.rawValue)
        note(accessKeys: user.accessKey.map { [$0.id] } ?? [])
    }

    /// Describes a stored user, whose rules keep their placeholders.
    package init(stored user: StoredUser, under policy: AccessPolicy) {
        var plain = user
        plain.rules = nil  // Parsing them would take most of a listing's time.
        self.init(plain.user, in: user.account)
        if policy.conflict(with: user) != nil {
            source = OneOf(wrappedValue: Source.shadowed.rawValue)
        }
        revision = user.revision
        rotating = user.passwords.count > 1
        note(accessKeys: user.accessKeys.map(\.id))
        guard var rules = user.rules else { return }
        if rules.responses != nil, rules.publish.allow == nil { rules.publish.allow = [] }
        let grants = Grants(
            publish: Rules(lists: rules.publish),
            subscribe: Rules(lists: rules.subscribe),
            responses: rules.responses != nil
        )
        permissions = rules == UserRules() ? nil : grants
    }

    private mutating func note(accessKeys ids: [ByteString]) {
        guard !ids.isEmpty else { return }
        accessKeys = ids.map(\.text)
        if credential == "none" { _credential = OneOf(wrappedValue: Credential.accessKey.rawValue) }
    }

    private static func credential(of user: User) -> String {
        if let token = user.token {
            return token.claims != nil ? "oidc" : token.calloutAccount == nil ? "jwt" : "callout"
        }
        return switch user.proof {
        case .password: "password"
        case .token: "token"
        case .nkey: "nkey"
        case .certificate: "certificate"
        case .accessKey: "access_key"
        case .none: "none"
        }
    }
}

/// The document at `/api/users`.
package struct UserListing: Document {
    /// The source of a node's users.
    package enum Authentication: String, NamedCases { case none, users, `operator` }

    @OneOf<Authentication> package var authentication = ""
    package var callout = false
    package var users: [UserEntry] = []
    /// The nodes whose connections are missing.
    package var unreachable: [String] = []
    /// `true` if the node cannot confirm that it has the latest changes to stored users.
    package var stale: Bool?

    package init() {}
}
