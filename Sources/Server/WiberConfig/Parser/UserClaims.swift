package import WiberAuth
import WiberBase
import WiberNATSProtocol

/// Finds malformed credentials, and names or credentials that two users share.
///
/// No message contains a credential.
package struct UserClaims {
    private enum Claim: Hashable {
        case token(ByteString)
        case nkey(String)
        case certificate(CertificateName)
    }

    private var names: Set<ByteString> = []
    private var claims: Set<Claim> = []

    /// Creates a record without users.
    package init() {}

    /// Records a user, and returns the reason to refuse it, without a final period.
    package mutating func add(_ user: User) -> String? {
        // The name may be an NKey, so it is shown only once it is known not to be a seed.
        if let problem = problem(with: user.proof) { return problem }
        return names.insert(user.name).inserted
            ? nil : "Duplicate user '\(ConfigurationReader.shown(user.name.text))'. Keep only one"
    }

    private mutating func problem(with proof: User.Proof) -> String? {
        switch proof {
        case .none: nil
        case .password(let secret): Self.problem(withHash: secret)
        case .token(let secret):
            Self.problem(withHash: secret) ?? claim(.token(secret.revealed), "token")
        case .certificate(let name): claim(.certificate(name), "certificate name")
        case .nkey(let text) where NKeyText.seed.decode(text) != nil:
            "The nkey is a seed, which only the client may know. Use the public key, which"
                + " `wiber nkey show` prints"
        case .nkey(let text) where NKeyText.publicKey.decode(text) == nil:
            "Invalid nkey: expected a user's public key, which has 56 characters, starts with U"
                + " and ends with a checksum"
        case .nkey(let text): claim(.nkey(text), "nkey")
        }
    }

    private mutating func claim(_ claim: Claim, _ what: String) -> String? {
        claims.insert(claim).inserted
            ? nil : "An earlier user has the same \(what). Give each user its own"
    }

    /// A hash is `$2a$`, a cost of two digits, `$`, and 53 characters of salt and digest.
    private static func problem(withHash secret: Secret) -> String? {
        guard secret.isHash else { return nil }
        let parts = secret.revealed.text.split(separator: "$", omittingEmptySubsequences: false)
        if parts.count == 4, parts[2].count == 2, parts[2].allSatisfy(\.isNumber),
            4...31 ~= Int(parts[2]) ?? 0, parts[3].count == 53,
            parts[3].allSatisfy({ $0.isASCII && ($0.isLetter || $0.isNumber || "./".contains($0)) })
        {
            return nil
        }
        return "Invalid bcrypt hash: copy all 60 characters that `wiber passwd` prints"
    }
}
