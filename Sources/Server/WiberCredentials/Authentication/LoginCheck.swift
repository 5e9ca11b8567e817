import WiberAuth
import WiberBase
import WiberNATSProtocol

/// Finds the user whose credentials a client has presented.
struct LoginCheck: Sendable {
    let login: Login
    /// The users of the client's port.
    let policy: AccessPolicy
    /// The stored user whose password the client may have sent.
    let stored: StoredUser?

    init(login: Login, policy: AccessPolicy) {
        self.login = login
        let own = policy.on(login.port)
        self.policy = own
        // A client of an auth callout may send no password, which a tenant could guess.
        let hasSecret = (login.token ?? login.password)?.revealed.isEmpty == false
        stored = hasSecret ? login.passwordUser.flatMap { own.storedUser(named: $0) } : nil
    }

    /// Whether ``user`` computes the hash of a password or token.
    var needsHash: Bool {
        guard let first = candidates.first else { return stored != nil || decoy != nil }
        return Self.expectedSecret(of: first)?.isHash == true
    }

    /// The stored user, if the client has sent a password whose hash takes no time.
    var quickUser: User? { storedUser(among: (stored?.passwords ?? []).filter(Self.isQuick)) }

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
        for candidate in possible {
            guard let expected = Self.expectedSecret(of: candidate) else { continue }
            if PasswordHash.matches(secret, expected) { return candidate }
        }
        let hashes = stored?.passwords ?? []
        if let found = storedUser(among: hashes) { return found }
        if possible.isEmpty, hashes.allSatisfy(Self.isQuick), let hash = decoy {
            _ = PasswordHash.matches(secret, hash)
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

    /// The configured users with whose password or token the client's must be compared.
    private var candidates: [User] {
        guard login.nkey == nil, !login.isAnonymous else { return [] }
        if let token = login.token { return policy.candidates(forToken: token) }
        guard let named = policy[login.user ?? ""], case .password = named.proof else { return [] }
        return [named]
    }

    /// An unknown name costs a hash too, so that timing does not reveal which names exist.
    private var decoy: Secret? {
        guard login.nkey == nil, login.token == nil, !login.isAnonymous else { return nil }
        if let hash = policy.typicalHash { return hash }
        // Neighboring names usually have the same kind of hash.
        let next = policy.stored.page(after: login.user, limit: 1).first
        return (next ?? policy.stored.page(limit: 1).first)?.passwords.last
    }

    /// Tries the newest hash first, so that a password that was added again survives a rotation.
    private func storedUser(among hashes: [Secret]) -> User? {
        guard let hash = hashes.last(where: { PasswordHash.matches(secret, $0) }) else {
            return nil
        }
        var found = stored?.user
        found?.proof = .password(hash)
        return found
    }

    private static func isQuick(_ hash: Secret) -> Bool {
        switch HashFormat(hash) {
        case .sha512: true
        // Mosquitto's default hashes take less than a millisecond.
        case .pbkdf2(let iterations, _, _): iterations <= 1_000
        case .bcrypt, nil: false
        }
    }

    private static func expectedSecret(of user: User) -> Secret? {
        switch user.proof {
        case .password(let secret), .token(let secret): secret
        case .nkey, .certificate, .accessKey, .none: nil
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
