import Foundation
import Synchronization
public import WiberAuth
import WiberBase

/// Verifies the tokens of a node's identity providers (docs/design/security.md#identity-providers).
///
/// Without a provider, it has no thread and no connection.
public final class IdentityProviders: Sendable {
    /// Writes a line to the node's log.
    public typealias Log =
        @Sendable (_ isWarning: Bool, _ message: String, _ facts: [String: String]) -> Void

    /// A token whose signature and times are valid.
    public struct Token: Sendable {
        /// The provider.
        public let issuer: String
        /// The claims, of which the audience is not checked yet.
        public internal(set) var claims: ProviderClaims
        /// The end of its validity, in seconds since 1970.
        public let expiry: Int64
    }

    /// The result of checking a text.
    public enum Outcome: Sendable {
        /// The text is no JWT of a configured provider.
        case foreign
        /// The provider has signed the token.
        case verified(Token)
        /// The token is invalid, for a reason that only the log may show.
        case refused(String)
        /// The token's key is unknown, and the provider cannot be asked now.
        case unavailable
    }

    /// A provider whose last fetch has failed.
    public struct Problem: Sendable {
        /// The provider.
        public let issuer: String
        /// The cause, as a clause.
        public let reason: String
        /// Whether earlier keys are in use.
        public let hasKeys: Bool
    }

    /// The time by which the provider's clock may be ahead, in seconds.
    private static let clockSkew = 60.0

    private let cacheDirectory: String?
    private let log: Log
    private let rings = Mutex<[KeyRing.Identity: KeyRing]>([:])
    private let nextNote = Mutex(ContinuousClock.now)

    /// Creates the verifier, which saves the providers' keys in `cacheDirectory` if there is one.
    public init(cacheDirectory: String? = nil, log: @escaping Log = { _, _, _ in }) {
        (self.cacheDirectory, self.log) = (cacheDirectory, log)
    }

    /// Starts to follow the keys of new providers, and stops for those that are gone.
    public func reload(_ providers: [IdentityProvider]) {
        let wanted = Set(providers.map(KeyRing.Identity.init))
        let removed = rings.withLock { rings in
            for identity in wanted where rings[identity] == nil {
                rings[identity] = KeyRing(identity, cacheDirectory: cacheDirectory, log: log)
            }
            return rings.keys.filter { !wanted.contains($0) }.compactMap {
                rings.removeValue(forKey: $0)
            }
        }
        for ring in removed { ring.stop() }
    }

    /// The providers that cannot be reached, by issuer.
    public var problems: [Problem] {
        rings.withLock { $0 }.compactMap { identity, ring in
            ring.problem.map {
                Problem(issuer: identity.issuer, reason: $0, hasKeys: !ring.keys.isEmpty)
            }
        }.sorted { $0.issuer < $1.issuer }
    }

    /// Checks a token, and returns `nil` if its key is being fetched.
    ///
    /// In that case, `retry` is called later on any thread, and should check the token again without
    /// a `retry`.
    public func check(_ secret: Secret, retry: (@Sendable () -> Void)?) -> Outcome? {
        guard let token = SignedClaims(secret.revealed.utf8) else { return .foreign }
        guard let ring = ring(of: token.issuer) else { return .foreign }
        guard KeySet.algorithms.contains(token.algorithm), !token.hasCriticalExtensions else {
            return .refused(
                "the token is not signed with a public key algorithm such as RS256 or ES256"
            )
        }
        switch ring.keys.check(token) {
        case .valid: return Self.checkTimes(of: token)
        case .invalid: return .refused("the token's signature is wrong")
        case .unknownKey:
            if let retry, ring.refresh(then: retry) { return nil }
            guard ring.problem == nil, !ring.keys.isEmpty else { return .unavailable }
            return .refused("the provider has no key that has signed the token")
        }
    }

    /// Logs why a login has failed, at most once a second.
    public func note(refusal reason: String) {
        let isDue = nextNote.withLock { next in
            guard next <= .now else { return false }
            next = .now + .seconds(1)
            return true
        }
        if isDue { log(true, "token refused", ["why": reason]) }
    }

    /// Logs that a text is the token of an issuer that is not configured, if it is a token.
    public func note(foreign secret: Secret) {
        guard let issuer = SignedClaims(secret.revealed.utf8)?.issuer else { return }
        note(
            refusal:
                "no entry of authorization.oidc has the issuer \(String(issuer.prefix(200)).debugDescription)"
        )
    }

    func ring(of issuer: String) -> KeyRing? {
        rings.withLock { $0.first { $0.key.issuer.utf8.elementsEqual(issuer.utf8) }?.value }
    }

    private static func checkTimes(of token: SignedClaims) -> Outcome {
        let (claims, now) = (token.claims, Date.now.timeIntervalSince1970)
        guard claims["exp"].count == 1, let expiry = Double(claims["exp"][0].text), expiry.isFinite
        else { return .refused("the token has no time of expiry") }
        guard expiry.rounded(.down) > now else { return .refused("the token has expired") }
        guard claims["nbf"].allSatisfy({ Double($0.text).map { $0 <= now + clockSkew } == true })
        else { return .refused("the token is not valid yet") }
        // Later times would overflow when they are converted to nanoseconds.
        return .verified(
            Token(issuer: token.issuer, claims: claims, expiry: Int64(min(expiry, 9e9)))
        )
    }
}
