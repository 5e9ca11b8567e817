public import WiberBase

/// An OpenID provider whose tokens log in, and the rules that turn claims into users
/// (docs/design/security.md#identity-providers).
public struct IdentityProvider: Equatable, Sendable {
    /// The access of the users whose tokens have certain claims.
    public struct Rule: Equatable, Sendable {
        /// The accepted values of each claim; a final `*` in a value stands for any text.
        public var conditions: [ByteString: [ByteString]] = [:]
        /// The users' account.
        public var account = AccountName.global
        /// The access to the management API and the console; `nil` for none.
        public var role: Role?
        /// The permissions, which may have placeholders; `nil` for those of the role.
        public var permissions: Permissions?

        /// Creates a rule that gives every token the whole global account.
        public init() {}
    }

    /// The client as which the console signs its users in.
    public struct Console: Equatable, Sendable {
        /// The client ID at the provider.
        public var clientID: String
        /// The client's secret; `nil` for a public client.
        public var clientSecret: Secret?
        /// The scopes to request.
        public var scopes = ["openid"]
        /// The provider's name on the login page; `nil` for its host.
        public var label: String?
        /// The console's public address; `nil` for the one that the browser has used.
        public var address: String?
        /// The length of a session; `nil` if it ends when the ID token expires.
        public var sessionLifetime: Instant.Span?

        /// Creates the settings of a public client.
        public init(clientID: String) { self.clientID = clientID }
    }

    /// Where the provider's public keys come from.
    public struct KeySource: Hashable, Sendable {
        /// The address of the key set; `nil` if the discovery document gives it.
        public var url: String?
        /// A file with the key set, which replaces all requests for it.
        public var file: String?
        /// The PEM file with the authorities that sign the provider's certificate.
        public var authorityFile: String?
        /// A file with a bearer token for the requests, as Kubernetes requires.
        public var tokenFile: String?

        /// Creates the source that uses discovery, and trusts the system's authorities.
        public init() {}
    }

    /// The longest user name, in bytes.
    public static let nameLengthMax = 255

    /// The exact value of the claim `iss`.
    public var issuer: String
    /// The values of which ``audienceClaim`` must have one.
    public var audiences: [ByteString] = []
    /// The claim that names an access token's audience; `client_id` for Amazon Cognito.
    public var audienceClaim: ByteString = "aud"
    /// The claim with the user's name.
    public var nameClaim: ByteString = "sub"
    /// The text that precedes each name, and keeps it apart from those of other providers.
    public var namePrefix: ByteString = ""
    /// The rules, of which the first that matches applies.
    public var rules: [Rule] = []
    /// The source of the keys.
    public var keys = KeySource()
    /// `nil` if the console does not offer this provider.
    public var console: Console?

    /// Creates a provider that admits no token yet.
    public init(issuer: String) { self.issuer = issuer }

    /// Whether nothing on the network can change the reply from a URL: it uses TLS, or loopback.
    public static func isSecure(_ url: String) -> Bool {
        let bytes = Array(url.utf8)
        guard bytes.allSatisfy({ $0 > 0x20 && $0 < 0x7f && !"#\\".utf8.contains($0) }) else {
            return false
        }
        if bytes.starts(with: "https://".utf8) { return bytes.count > 8 }
        return ["localhost", "127.0.0.1", "[::1]"].contains { host in
            let start = "http://\(host)".utf8
            let port = bytes.dropFirst(start.count).prefix { $0 != UInt8(ascii: "/") }
            return bytes.starts(with: start) && port.first ?? 0x3a == 0x3a
                && port.dropFirst().allSatisfy { (0x30...0x39).contains($0) }
        }
    }

    /// Whether a token with these claims was issued for Wiber.
    func isAudience(of claims: ProviderClaims) -> Bool {
        let accepted = claims.isForConsole ? console.map { [ByteString($0.clientID)] } : audiences
        func isAccepted(_ name: ByteString) -> Bool {
            claims[name].contains { accepted?.contains($0) == true }
        }
        // The right application may also hold tokens for other APIs (RFC 7519 §4.1.3).
        guard claims["aud"].isEmpty || isAccepted("aud") else { return false }
        return isAccepted(claims.isForConsole ? "aud" : audienceClaim)
    }

    /// The name of the user with these claims.
    func name(in claims: ProviderClaims) throws(TokenRefusal) -> ByteString {
        let values = claims[nameClaim]
        guard values.count == 1, case let name = namePrefix.utf8 + values[0].utf8,
            !values[0].utf8.isEmpty, name.count <= Self.nameLengthMax,
            name.allSatisfy({ $0 >= 0x20 && $0 != 0x7f })
        else { throw .name }
        guard !claims.verifiedValues(of: nameClaim).isEmpty else { throw .email }
        return ByteString(bytes: name)
    }
}

extension AccessPolicy {
    /// Returns the user for a verified token, which ends at `expiry` in seconds since 1970.
    public func user(
        with claims: ProviderClaims,
        from issuer: String,
        until expiry: Int64
    ) throws(TokenRefusal) -> User {
        let (provider, rule) = try rule(for: claims, from: issuer)
        let name = try provider.name(in: claims).text
        var token = UserToken(key: name, issuer: issuer, account: rule.account)
        (token.claims, token.expiresAt) = (claims, expiry)
        return try user(for: token)
    }

    /// Returns the part of a provider's token from which ``user(for:)`` finds the same rule.
    ///
    /// Other tokens are returned unchanged.
    public func essentials(of token: UserToken) -> UserToken {
        guard let claims = token.claims,
            let (provider, rule) = try? rule(for: claims, from: token.issuer)
        else { return token }
        var token = token
        // Only the objects that met the conditions remain, so none need to be told apart.
        var kept = ProviderClaims(claims.values(meeting: rule.conditions) ?? [:])
        for name in ["aud", provider.audienceClaim, provider.nameClaim] {
            kept.values[name] = claims.values[name]
        }
        kept.isForConsole = claims.isForConsole
        token.claims = kept
        return token
    }

    /// Applies this policy's rules to a token that has logged in, possibly under another policy.
    func user(for token: UserToken, _ claims: ProviderClaims) throws(TokenRefusal) -> User {
        let (provider, rule) = try rule(for: claims, from: token.issuer)
        let name = try provider.name(in: claims)
        // A connection keeps its account and its name.
        guard rule.account == token.account, name == token.key else { throw .claims }
        var user = User(
            name: name,
            proof: .none,
            role: rule.role,
            permissions: rule.permissions,
            account: rule.account
        )
        user.token = token
        // The name selects subjects, an inbox and MQTT sessions, so it can have only one owner.
        guard !isConfigured(name), !isNameStored(of: user) else { throw .nameTaken }
        return user
    }

    private func rule(
        for claims: ProviderClaims,
        from issuer: String
    ) throws(TokenRefusal) -> (IdentityProvider, IdentityProvider.Rule) {
        guard let provider = tokens.provider(of: issuer), provider.isAudience(of: claims) else {
            throw .audience
        }
        let rule = provider.rules.first { claims.values(meeting: $0.conditions) != nil }
        guard let rule else { throw .claims }
        return (provider, rule)
    }
}
