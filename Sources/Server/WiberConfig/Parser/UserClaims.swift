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
        case accessKey(ByteString)
        case certificate(CertificateName)
    }

    /// The most users of a configuration.
    static let usersMax = 500_000

    private var names: Set<ByteString> = []
    private var claims: Set<Claim> = []

    /// Creates a record without users.
    package init() {}

    /// Records a user, and returns the reason to refuse it, without a final period.
    package mutating func add(_ user: User) -> String? {
        guard names.count < Self.usersMax else {
            return "There are more than \(Self.usersMax) users. Use JWTs or an auth callout"
        }
        // The name may be an NKey, so it is shown only once it is known not to be a seed.
        if let problem = problem(with: user.proof) { return problem }
        if let key = user.accessKey, let problem = problem(with: .accessKey(key)) { return problem }
        return names.insert(user.name).inserted
            ? nil : "Duplicate user '\(ConfigurationReader.shown(user.name.text))'. Keep only one"
    }

    private mutating func problem(with proof: User.Proof) -> String? {
        switch proof {
        case .none: nil
        case .password(let secret): HashFormat.problem(with: secret)
        case .token(let secret):
            HashFormat.problem(with: secret) ?? claim(.token(secret.revealed), "token")
        case .accessKey(let key):
            AccessKey.problem(withID: key.id) ?? claim(.accessKey(key.id), "access key ID")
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
}
