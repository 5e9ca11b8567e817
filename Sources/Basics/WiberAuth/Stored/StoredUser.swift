public import WiberBase

/// A user that the cluster keeps in its metadata.
///
/// A value from a client, a peer or a backup may be invalid. Check ``problem`` before storing it.
public struct StoredUser: Equatable, Sendable {
    /// How a client proves that it is this user.
    public enum Credentials: Equatable, Sendable {
        /// The hashes of one password, or of two during a rotation, with the older one first.
        ///
        /// The list is empty for a user who has only access keys.
        case passwords([Secret])
        /// A public NKey, which is unique in the cluster.
        case nkey(String)
    }

    /// The longest name, in bytes.
    public static let nameLengthMax = 128
    /// The most passwords that are valid at the same time.
    public static let passwordsMax = 2
    /// The most access keys that are valid at the same time.
    public static let accessKeysMax = 2
    /// The longest encoding of a user, in bytes.
    public static let bytesMax = 8 << 10
    /// The longest hash, in bytes.
    static let hashLengthMax = 256
    // Each login computes the hash, and these limits keep that to about a quarter of a second.
    private static let bcryptCostMax = 12
    private static let iterationsMax = 250_000

    /// The name, which is unique in the cluster because a login names no account.
    public var name: ByteString
    /// The account whose subjects and topics the user has.
    public var account: AccountName
    /// How a client logs in.
    public var credentials: Credentials
    /// The keys for the SQS API, with the older one first.
    public var accessKeys: [StoredAccessKey] = []
    /// The access to the HTTP API and the console; `nil` for none.
    public var role: Role?
    /// The permissions; `nil` for those of the role.
    ///
    /// `default_permissions` never apply.
    public var rules: UserRules?
    /// The number of the user's last change; 0 until the user is stored.
    public var revision: UInt64 = 0
    /// The revision that added the user, which tells it from a removed user of the same name.
    public var firstRevision: UInt64 = 0
    /// A random number that ties MQTT sessions to the user, also after a restore or a failover.
    public var id: UInt64 = 0

    /// Creates a user that is not stored yet.
    public init(
        name: some UTF8Text,
        account: AccountName = .global,
        credentials: Credentials,
        role: Role? = nil,
        rules: UserRules? = nil
    ) {
        self.name = ByteString(name)
        self.account = account
        self.credentials = credentials
        self.role = role
        self.rules = rules
    }

    /// The hashes of the passwords; empty for a user with an NKey.
    public var passwords: [Secret] {
        if case .passwords(let hashes) = credentials { hashes } else { [] }
    }

    /// The public NKey; `nil` for a user with passwords.
    public var nkey: String? {
        if case .nkey(let key) = credentials { key } else { nil }
    }

    /// The user as the ports check it, with its newest password.
    public var user: User {
        var made = User(
            name: name,
            proof: loginProofs.last ?? User.Proof.none,
            role: role,
            permissions: rules?.permissions,
            account: account
        )
        made.storedSince = firstRevision
        return made
    }

    /// Each way to log in.
    public var proofs: [User.Proof] { loginProofs + accessKeys.map { .accessKey(.stored($0)) } }

    /// The proofs of ``credentials``, with the oldest first.
    private var loginProofs: [User.Proof] {
        switch credentials {
        case .passwords(let hashes): hashes.map { User.Proof.password($0) }
        case .nkey(let key): [User.Proof.nkey(key)]
        }
    }

    /// Whether two users differ at most in their revisions.
    public func hasSameSettings(as other: StoredUser) -> Bool {
        var same = other
        (same.revision, same.firstRevision) = (revision, firstRevision)
        return same == self
    }

    /// The reason why no cluster can store the user, as sentences that contain no hash.
    public var problem: String? {
        if let text = Self.problem(withName: name) ?? credentialsProblem { return text }
        if let accessKeysProblem { return accessKeysProblem }
        guard byteCount <= Self.bytesMax else {
            return "The user is larger than \(Self.bytesMax) bytes. Combine rules with wildcards."
        }
        return rules?.problem
    }

    /// The reason to refuse a name; `nil` if it fits every protocol, URL and placeholder.
    public static func problem(withName name: ByteString) -> String? {
        if let first = name.utf8.first, Secret.isAlphanumeric(first, or: ""),
            name.utf8.count <= nameLengthMax,
            name.utf8.allSatisfy({ Secret.isAlphanumeric($0, or: "-_.@") })
        {
            return nil
        }
        return "Invalid user name: use 1 to \(nameLengthMax) letters, digits, `-`, `_`, `.` or `@`,"
            + " and start with a letter or a digit."
    }

    private var accessKeysProblem: String? {
        guard accessKeys.count <= Self.accessKeysMax else {
            return "A user can have at most two access keys. Drop one first."
        }
        for key in accessKeys {
            if let text = AccessKey.problem(withID: key.id) { return text + "." }
            guard key.salt.count == StoredAccessKey.saltLength,
                accessKeys.count(where: { $0.id == key.id }) == 1
            else { return "The access key \(key.id) is malformed. Create a new key." }
        }
        return nil
    }

    private var credentialsProblem: String? {
        switch credentials {
        case .nkey(let key):
            let isKey =
                key.utf8.count == 56 && key.utf8.first == UInt8(ascii: "U")
                && key.utf8.allSatisfy { Secret.isAlphanumeric($0, or: "") }
            return isKey ? nil : "Invalid NKey: give the user's public key, which starts with U."
        case .passwords(let hashes):
            guard !hashes.isEmpty || !accessKeys.isEmpty else {
                return "A user needs a password, an NKey or an access key."
            }
            guard hashes.count <= Self.passwordsMax else {
                return "A user can have at most two passwords. Retire the old one first."
            }
            return hashes.compactMap { Self.problem(withHash: $0) }.first
        }
    }

    private static func problem(withHash hash: Secret) -> String? {
        guard hash.revealed.utf8.count <= hashLengthMax, let format = HashFormat(hash) else {
            return "Invalid password hash: use one from `wiber passwd` or `mosquitto_passwd`."
        }
        switch format {
        case .sha512: return nil
        case .bcrypt:
            let digits = String(decoding: hash.revealed.utf8[4..<6], as: UTF8.self)
            if let cost = Int(digits), cost <= bcryptCostMax { return nil }
            return "The hash takes too long to check. Use a cost of at most \(bcryptCostMax)."
        case .pbkdf2(let iterations, _, _):
            if iterations <= iterationsMax { return nil }
            return "The hash takes too long to check. Use at most \(iterationsMax) iterations."
        }
    }
}
