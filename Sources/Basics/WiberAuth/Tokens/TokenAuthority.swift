public import WiberBase

/// The part of an ``AccessPolicy`` that decides about users who have a JWT
/// (docs/design/security.md#operator-mode).
public struct TokenAuthority: Equatable, Sendable {
    /// How far a node knows the account JWTs that were pushed to the cluster.
    public enum Freshness: Sendable {
        /// The node has just started, and admits no user.
        case syncing
        /// The node reaches no meta leader, and admits only users of the system account.
        case unconfirmed
        /// The node has applied every JWT that was stored before it started.
        case current
    }

    /// The settings of operator mode; `nil` if it is off.
    public var operatorMode: OperatorSettings?
    /// The auth callout of the configuration file; `nil` for none, and in operator mode.
    public var callout: CalloutSettings?
    /// The accounts whose users may log in, in operator mode.
    public var issuers: [AccountName: AccountIssuer] = [:]
    /// The identity providers whose tokens log in.
    public var providers: [IdentityProvider] = []
    /// Whether ``issuers`` may be outdated.
    public var freshness = Freshness.current

    /// Creates an authority that accepts no JWT.
    public init() {}

    /// Whether any user can have a JWT of NATS.
    public var isUsed: Bool { operatorMode != nil || callout != nil }

    /// Whether any user can have a JWT, of NATS or of an identity provider.
    public var hasIssuers: Bool { isUsed || !providers.isEmpty }

    /// The identity provider whose issuer is exactly this text.
    public func provider(of issuer: String) -> IdentityProvider? {
        providers.first { $0.issuer.utf8.elementsEqual(issuer.utf8) }
    }

    /// The settings of the auth callout that subscribes in an account; `nil` if there is none.
    public func callout(in account: AccountName) -> CalloutSettings? {
        callout?.account == account ? callout : issuers[account]?.callout
    }

    /// The accounts in which an auth callout subscribes, in order.
    public var calloutAccounts: [AccountName] {
        (callout.map { [$0.account] } ?? issuers.values.compactMap(\.callout?.account)).sorted()
    }
}

extension AccessPolicy {
    /// The longest first operation of a client, in bytes, which a JWT can make longer than usual.
    public var greetingBytesMax: Int { tokens.hasIssuers ? 32 << 10 : Self.unauthenticatedBytesMax }

    /// The ``anonymousUser``, unless an auth callout must decide about it.
    public var guest: User? {
        anonymousUser.flatMap { tokens.callout?.exempts($0) == false ? nil : $0 }
    }

    /// Returns the user that a verified JWT stands for under this policy, whatever the time is.
    public func user(for token: UserToken) throws(TokenRefusal) -> User {
        if let claims = token.claims { return try user(for: token, claims) }
        var token = token
        var permissions =
            try tokens.operatorMode == nil
            ? configuredPermissions(token) : issuedPermissions(&token)
        guard token.checkedConditions ?? token.rights.conditions == token.rights.conditions else {
            throw .conditions
        }
        var (name, role) = (token.key, Role?.none)
        if let origin = token.calloutAccount {
            guard let callout = tokens.callout(in: origin), mayPlace(token, by: callout) else {
                throw .callout
            }
            if !token.name.isEmpty, token.name.utf8.allSatisfy({ $0 >= 0x20 }) { name = token.name }
            // The requests have the credentials of other clients.
            if tokens.callout(in: token.account) != nil,
                let rule = SubjectRule(String(decoding: CalloutSettings.subject, as: UTF8.self))
            {
                permissions.subscribe.deny.append(rule)
            }
        } else if token.account == accounts.system {
            // Any role would show all accounts, whatever the user's subjects are.
            role = permissions.isUnrestricted ? .admin : nil
        } else {
            role = .operator
        }
        var user = User(
            name: name,
            proof: .none,
            role: role,
            permissions: permissions,
            account: token.account
        )
        user.token = token
        user.leafAccess = .natsServer
        // Outside the callout's accounts, stored users are clients, and own their names.
        if tokens.callout?.exempts(account: user.account) == true, isNameStored(of: user) {
            throw .nameTaken
        }
        return user
    }

    /// Whether ``user(for:)`` gives the same result as under `old`, which is cheap to find out.
    public func treats(_ token: UserToken, as old: AccessPolicy) -> Bool {
        tokens.operatorMode != nil && accounts.system == old.accounts.system
            && [token.account, token.calloutAccount ?? token.account].allSatisfy {
                tokens.issuers[$0] == old.tokens.issuers[$0]
            }
    }

    private func mayPlace(_ token: UserToken, by callout: CalloutSettings) -> Bool {
        guard tokens.operatorMode != nil else { return token.issuer == callout.issuer }
        return token.account == callout.account || callout.allowedAccounts == ["*"]
            || callout.allowedAccounts.contains(ByteString(token.account))
    }

    private func configuredPermissions(_ token: UserToken) throws(TokenRefusal) -> Permissions {
        guard token.calloutAccount != nil else { throw .issuer }
        guard accounts[token.account] != nil else { throw .account }
        return try ownPermissions(token, or: tokens.callout?.defaultPermissions[token.account])
    }

    /// Also gives the token the rights of its signing key's scope.
    private func issuedPermissions(_ token: inout UserToken) throws(TokenRefusal) -> Permissions {
        guard let issuer = tokens.issuers[token.account] else { throw .account }
        guard !issuer.revocations.covers(token.key, issuedAt: token.issuedAt) else {
            throw .revoked
        }
        let scope = issuer.scopes[ByteString(token.issuer)]
        if let scope {
            guard token.isBare else { throw .scope }
            token.rights = scope
        } else {
            guard
                token.issuer == token.account.description
                    || issuer.signingKeys.contains(ByteString(token.issuer))
            else { throw .issuer }
            // A key that loses its scope must not leave its live users without restrictions.
            guard !token.isScoped else { throw .conditions }
        }
        token.isScoped = scope != nil
        guard issuer.allowsBearer || !token.rights.conditions.isBearer else { throw .bearer }
        guard let scope, scope.hasPermissions else {
            return try ownPermissions(token, or: issuer.defaultPermissions)
        }
        var template = PermissionTemplate(for: token, of: issuer)
        guard let permissions = scope.permissions(expanding: { template.expand($0) }) else {
            throw .rule
        }
        return permissions
    }

    private func ownPermissions(
        _ token: UserToken,
        or standard: Permissions?
    ) throws(TokenRefusal) -> Permissions {
        guard token.rights.hasPermissions else { return standard ?? Permissions() }
        guard let permissions = token.rights.permissions else { throw .rule }
        return permissions
    }
}
