import WiberBase

/// The positions of users in their list, by each credential that can select one.
///
/// If two users have the same name, NKey, access key or certificate name, the first one counts.
struct UserIndex: Equatable, Sendable {
    private(set) var names: [ByteString: Int] = [:]
    private(set) var nkeys: [ByteString: Int] = [:]
    private(set) var accessKeys: [ByteString: Int] = [:]
    private(set) var certificates: [CertificateName: Int] = [:]
    /// The users who accept a subject in any order, by its parts.
    private(set) var unorderedSubjects: [[Set<CertificateName.Attribute>: Int]: [Int]] = [:]
    /// The users with a plain token, by its hash value, which has a random seed in each process.
    ///
    /// With the tokens as keys, the time of a lookup would depend on their bytes.
    private(set) var plainTokens: [Int: [Int]] = [:]
    private(set) var hashedTokenUsers: [User] = []
    /// The middle one of the hashed passwords, which usually has the cost of most others.
    private(set) var typicalHash: Secret?

    init(_ users: [User]) {
        var hashes: [Secret] = []
        names.reserveCapacity(users.count)
        for position in users.indices {
            let name = users[position].name
            if names[name] == nil { names[name] = position }
            if let id = users[position].accessKey?.id, accessKeys[id] == nil {
                accessKeys[id] = position
            }
            switch users[position].proof {
            case .password(let secret):
                if secret.isHash { hashes.append(secret) }
            case .token(let secret):
                if secret.isHash {
                    hashedTokenUsers.append(users[position])
                } else {
                    plainTokens[secret.revealed.hashValue, default: []].append(position)
                }
            case .nkey(let text):
                let key = ByteString(text)
                if nkeys[key] == nil { nkeys[key] = position }
            case .certificate(let subject):
                if certificates[subject] == nil { certificates[subject] = position }
                if users[position].acceptsReorderedSubject, let parts = subject.unorderedParts {
                    unorderedSubjects[parts, default: []].append(position)
                }
            case .accessKey, .none: break
            }
        }
        if !hashes.isEmpty { typicalHash = hashes[hashes.count / 2] }
    }
}
