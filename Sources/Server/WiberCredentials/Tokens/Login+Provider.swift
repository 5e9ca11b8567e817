import WiberAuth
import WiberBase
import WiberIdentity

extension Login {
    /// The text that may be the token of an identity provider; `nil` if the login has none.
    ///
    /// MQTT has only a password for it.
    func providerToken(under policy: AccessPolicy) -> Secret? {
        guard !policy.tokens.providers.isEmpty, nkey == nil, calloutReply == nil else { return nil }
        let isConfigured = user.flatMap { policy.on(port)[$0] } != nil
        let secret = token ?? (isConfigured ? nil : password)
        // A stored name must not hide a token, so the token's three parts tell it from a password.
        let dotCount = secret?.revealed.utf8.count(where: { $0 == UInt8(ascii: ".") })
        if let name = passwordUser, policy.stored[name] != nil, dotCount != 2 { return nil }
        // This is the start of a JSON object in base64.
        return secret?.revealed.starts(with: "ey") == true ? secret : nil
    }
}

extension LoginDecision {
    /// Applies the provider's rules to a token, and returns `nil` if no provider has issued it.
    init?(_ outcome: IdentityProviders.Outcome, on port: ClientPort, _ policy: AccessPolicy) {
        switch outcome {
        case .foreign: return nil
        case .refused(let reason): self = .refused(reason)
        case .unavailable: self = .verdict(.busy)
        case .verified where port.isLeaf:
            self = .refused("a leaf node cannot log in with the token of an identity provider")
        case .verified(let token):
            do {
                let user = try policy.on(port).user(
                    with: token.claims,
                    from: token.issuer,
                    until: token.expiry
                )
                self = .verdict(.accepted(user))
            } catch {
                let subject = token.claims["sub"].first?.text.prefix(100) ?? ""
                let audiences = token.claims["aud"].prefix(4).map { String($0.text.prefix(100)) }
                var facts = "sub \(subject.debugDescription), aud \(audiences)"
                if let client = token.claims["client_id"].first {
                    facts += ", client_id \(client.text.prefix(100).debugDescription)"
                }
                self = .refused("\(error.rawValue) (\(facts))")
            }
        }
    }
}
