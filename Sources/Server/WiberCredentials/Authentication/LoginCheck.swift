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

    /// Whether ``user`` computes a bcrypt hash.
    var needsHash: Bool { candidates.contains { $0.expected.isHash } }

    /// The user, or `nil` if the credentials are wrong.
    ///
    /// Credentials that the client sent take precedence over its certificate.
    var user: User? {
        if let nkey = login.nkey {
            return login.isSigned(by: nkey) ? policy.users.first { $0.proof == .nkey(nkey) } : nil
        }
        if login.isAnonymous {
            return login.certificateNames.lazy.compactMap { name in
                policy.users.first { $0.proof == .certificate(name) }
            }.first
        }
        return candidates.first { PasswordHash.matches(secret, $0.expected) }?.user
    }

    /// The bytes that identify a login by password or token.
    var fingerprint: [UInt8] {
        let name = login.token == nil ? login.user ?? "" : nil
        return Array("\(login.port) \(name?.utf8.count ?? -1) ".utf8) + (name?.utf8 ?? [])
            + secret.revealed.utf8
    }

    private var secret: Secret { login.token ?? login.password ?? Secret("") }

    private var candidates: [(user: User?, expected: Secret)] {
        guard login.nkey == nil, !login.isAnonymous else { return [] }
        if login.token != nil {
            return policy.users.compactMap {
                if case .token(let expected) = $0.proof { ($0, expected) } else { nil }
            }
        }
        if let user = policy[login.user ?? ""], case .password(let expected) = user.proof {
            return [(user, expected)]
        }
        // An unknown name costs a hash too, so that timing does not reveal which names exist.
        for user in policy.users {
            if case .password(let decoy) = user.proof, decoy.isHash { return [(nil, decoy)] }
        }
        return []
    }
}

extension Login {
    /// Whether the user with this public key has signed the nonce.
    func isSigned(by key: String) -> Bool {
        guard let nonce, !nonce.isEmpty, let signature else { return false }
        return NKeyText.publicKey.verifies(signature.utf8, of: Array(nonce.utf8), by: key)
    }
}
