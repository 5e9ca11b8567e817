public import WiberAuth
import WiberBase
import WiberNATSProtocol

/// The result of checking a login on a port whose clients an auth callout may decide about.
public enum LoginDecision: Sendable {
    /// The login is decided.
    case verdict(Verdict)
    /// The login is rejected, for a reason that only the log may show.
    case refused(String)
    /// An auth callout must decide.
    case callOut(Callout)
}

/// Checks a login by JWT, or passes it on to an auth callout.
struct TokenCheck: Sendable {
    let login: Login
    /// The client's IP address.
    let source: String
    /// The policy of the client's port.
    let policy: AccessPolicy
    let signer: CalloutSigner
    /// The time, in seconds since 1970.
    let time: Int64

    /// Decides about a login that no user of the configuration file has settled.
    var decision: LoginDecision {
        do throws(TokenProblem) {
            if let reply = login.calloutReply { return try decide(reply) }
            if let service = policy.tokens.callout { return try callOut(service, login, nil) }
            return try decideByToken()
        } catch {
            return .refused(error.description)
        }
    }

    private func decideByToken() throws(TokenProblem) -> LoginDecision {
        var login = login
        // The HTTP port has no sentinel, and takes a JWT as a bearer token.
        let fallback =
            login.client == nil ? login.token : policy.tokens.operatorMode?.defaultSentinel
        login.jwt = login.jwt ?? fallback
        guard let text = login.jwt else {
            throw TokenProblem("operator mode requires a user's JWT")
        }
        let jwt = try SignedToken(text.revealed.utf8, kind: "user", signedBy: .accountKey)
        guard let user = try admit(try UserToken(jwt), jwt), let token = user.token else {
            return .verdict(.busy)
        }
        guard token.rights.conditions.isBearer || login.isSigned(by: token.key) else {
            throw TokenProblem("the signature of the nonce is missing or wrong")
        }
        guard let service = policy.tokens.callout(in: token.account),
            !service.exemptUsers.contains(ByteString(token.key))
        else { return .verdict(.accepted(user)) }
        return try callOut(service, login, token)
    }

    private func callOut(
        _ service: CalloutSettings,
        _ login: Login,
        _ token: UserToken?
    ) throws(TokenProblem) -> LoginDecision {
        guard login.client != nil else {
            throw TokenProblem("the HTTP port does not ask an auth callout")
        }
        let expiry = time + Int64(policy.timeout.nanoseconds / 1_000_000_000) + 1
        return .callOut(
            try signer.request(
                for: login,
                token: token,
                from: source,
                to: service,
                validUntil: expiry,
                at: time
            )
        )
    }

    private func decide(_ reply: Callout) throws(TokenProblem) -> LoginDecision {
        guard let service = policy.tokens.callout(in: reply.account) else {
            throw TokenProblem(TokenRefusal.callout.rawValue)
        }
        let jwt = try signer.user(
            in: reply,
            from: service,
            policy.tokens.issuers[reply.account],
            at: time
        )
        let hasOperator = policy.tokens.operatorMode != nil
        guard hasOperator || jwt.issuerAccount == nil else {
            throw TokenProblem(
                "the auth callout's user has an issuer_account, which needs operator mode"
            )
        }
        let account = hasOperator ? nil : jwt.claims.aud ?? ""
        let user = try admit(try UserToken(jwt, in: account, fromCallout: reply.account), jwt)
        return .verdict(user.map { .accepted($0) } ?? .busy)
    }

    /// Returns a JWT's user; `nil` if this node cannot be sure yet that it knows the account.
    private func admit(_ token: UserToken, _ jwt: SignedToken) throws(TokenProblem) -> User? {
        guard jwt.isValid(at: time) else {
            throw TokenProblem("the JWT has expired, or is not valid yet")
        }
        switch policy.tokens.freshness {
        case .syncing: return nil
        case .unconfirmed: guard token.account == policy.accounts.system else { return nil }
        case .current: break
        }
        var user: User
        do { user = try policy.user(for: token) } catch { throw TokenProblem(error.rawValue) }
        let conditions = (user.token ?? token).rights.conditions
        let end = try conditions.check(port: login.port, source: source, at: time)
        user.token?.expiresAt = [token.expiresAt, end].compactMap { $0 }.min()
        user.token?.checkedConditions = conditions
        return user
    }
}
