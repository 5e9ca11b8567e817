import WiberAuth
import WiberBase
import WiberNATSProtocol

/// Finds the user whose credentials a client has presented.
struct LoginCheck: Sendable {
    let login: Login
    /// The users of the client's port.
    let policy: AccessPolicy

    init(login: Login, policy: AccessPolicy) {
        self.login = login
        self.policy = policy.on(login.port)
    }

    /// Whether ``user`` computes the hash of a password or token.
    var needsHash: Bool {
        guard let first = candidates.first else { return decoy != nil }
        return Self.expectedSecret(of: first)?.isHash == true
    }

    /// The user, or `nil` if the credentials are wrong.
    ///
    /// Credentials that the client sent take precedence over its certificate.
    var user: User? {
        if let nkey = login.nkey {
            return login.isSigned(by: nkey) ? policy.user(withNKey: nkey) : nil
        }
        if login.isAnonymous {
            for name in login.certificateNames {
                if let found = policy.user(withCertificate: name) { return found }
            }
            return nil
        }
        let possible = candidates
        if possible.isEmpty, let hash = decoy { _ = PasswordHash.matches(secret, hash) }
        for candidate in possible {
            guard let expected = Self.expectedSecret(of: candidate) else { continue }
            if PasswordHash.matches(secret, expected) { return candidate }
        }
        return nil
    }

    /// The bytes that identify a login by password or token.
    var fingerprint: [UInt8] {
        let name = login.token == nil ? login.user ?? "" : nil
        return Array("\(login.port) \(name?.utf8.count ?? -1) ".utf8) + (name?.utf8 ?? [])
            + secret.revealed.utf8
    }

    private var secret: Secret { login.token ?? login.password ?? Secret("") }

    /// The users with whose password or token the client's must be compared.
    private var candidates: [User] {
        guard login.nkey == nil, !login.isAnonymous else { return [] }
        if let token = login.token { return policy.candidates(forToken: token) }
        guard let named = policy[login.user ?? ""], case .password = named.proof else { return [] }
        return [named]
    }

    /// An unknown name costs a hash too, so that timing does not reveal which names exist.
    private var decoy: Secret? {
        guard login.nkey == nil, login.token == nil, !login.isAnonymous else { return nil }
        return policy.typicalHash
    }

    private static func expectedSecret(of user: User) -> Secret? {
        switch user.proof {
        case .password(let secret), .token(let secret): secret
        case .nkey, .certificate, .none: nil
        }
    }
}

extension Login {
    /// Whether the user with this public key has signed the nonce.
    func isSigned(by key: String) -> Bool {
        guard let nonce, !nonce.isEmpty, let signature else { return false }
        return NKeyText.publicKey.verifies(signature.utf8, of: Array(nonce.utf8), by: key)
    }
}
